#include <string>

#include "core/records/file_rows.hpp"
#include "tests/core/machine/old_rows.hpp"
#include "tests/plan_files/sub_plans/nested_plans.hpp"

using namespace hive;
using namespace hive::core;
using Catch::Contains;

namespace {

constexpr const char* pipeline = R"(
params: {size: 1, word: hi}
defaults: {type: t, retry: {max_attempts: 1}}
steps:
- {name: setup}
- {name: build, needs: setup, payload: "${{ params.size }}"}
- {name: docs, needs: setup, payload: "${{ params.word }}"}
- {name: test, needs: build, payload: "${{ steps.build.json + 1 }}"}
finally: [{name: tidy}]
result: steps.test.json
)";

v1::RerunPlanRequest rerun_from(const std::string& step) {
  v1::RerunPlanRequest request;
  request.add_from_steps(step);
  return request;
}

v1::RerunPlanRequest rerun_only(const std::string& step) {
  v1::RerunPlanRequest request;
  request.add_only_steps(step);
  return request;
}

v1::RerunPlanRequest rerun_failed(const std::string& arguments = {}) {
  v1::RerunPlanRequest request;
  request.set_failed(true);
  request.set_arguments(arguments);
  return request;
}

std::string reason_for(const result<v1::RerunPlanResponse>& response, const std::string& name) {
  INFO((response ? "" : response.failure().message));
  REQUIRE(response);
  for (const auto& step : response->steps()) {
    if (step.name() == name) return step.reason();
  }
  return {};
}

std::string with_text_replaced(std::string text, const std::string& old, const std::string& now) {
  return text.replace(text.find(old), old.size(), now);
}

}  // namespace

TEST_CASE_METHOD(nested_plans, "a rerun from a step runs it and all behind it, in a new plan") {
  const std::uint64_t first = submit(pipeline);
  run();
  const std::uint64_t old_docs = id_of("docs");
  const auto response = rerun(rerun_from("build"));
  CHECK(reason_for(response, "test") == R"(it needs "build", which runs)");
  CHECK(response->reused_count() == 2);
  CHECK(spec().rerun_of_plan_id() == first);
  CHECK(run() == step_paths{"build", "test", "tidy"});
  CHECK(at("docs").reason() == v1::REASON_REUSED);
  CHECK(at("docs").reused_task_id() == old_docs);
  CHECK(result_of(id_of("docs")) == R"("hi")");
  CHECK_THAT(explain(id_of("docs")), Contains("Reused from " + to_string(task_id{old_docs})));
  CHECK(result_of(plan) == "2");
  CHECK(state_of(first) == v1::PLAN_STATE_COMPLETED);
}

TEST_CASE_METHOD(nested_plans, "an old plan is rerun only from its file, and then repeats its commands and arrays") {
  const std::string yaml =
      "steps: [{name: call, type: t}, {name: command, run: x}, {name: each, type: t, array: 1-1}, {name: last, type: "
      "t}]";
  submit(yaml);
  run();
  test::make_plan_old(tables, plan);
  const auto refused = rerun(rerun_from("last"));
  REQUIRE_FALSE(refused);
  CHECK(refused.failure().code == errc::failed_precondition);
  CHECK_THAT(refused.failure().message, Contains("hivectl plan retry") && Contains("--file"));

  CHECK_THAT(reason_for(rerun(rerun_from("last"), yaml), "command"), Contains("stored before release 2.0"));
  CHECK(run() == step_paths{"command", "each[0]", "last"});
  CHECK(rerun(rerun_from("last")));  // the new plan is not old
}

TEST_CASE_METHOD(nested_plans, "a plan with an old sub-plan is not rerun without its file") {
  v1::Command command = prepare("steps: [{name: outer, plan: {steps: [{name: inner, type: t}]}}]").value();
  for (v1::PreparedPlan& inner : *command.mutable_create_plan()->mutable_begin()->mutable_documents()->mutable_plans())
    test::clear_plan_flags(*inner.mutable_head());
  adopt(applied(command));
  CHECK(run() == step_paths{"outer/inner"});
  const auto refused = rerun(rerun_from("outer"));
  REQUIRE_FALSE(refused);
  CHECK(refused.failure().code == errc::failed_precondition);
}

TEST_CASE_METHOD(nested_plans, "a rerun of the failed steps keeps the rest, and one from the set-up brings that back") {
  submit(pipeline);
  failing = {"test"};
  run();
  CHECK(reason_for(rerun(rerun_failed()), "test") == "it failed");
  CHECK(run() == step_paths{"test", "tidy"});
  failing.clear();
  REQUIRE(rerun(rerun_from("setup")));
  CHECK(run() == step_paths{"build", "docs", "setup", "test", "tidy"});
  CHECK(plan_state() == v1::PLAN_STATE_COMPLETED);
}

TEST_CASE_METHOD(nested_plans, "a rerun of only one step gives it the old inputs and runs nothing else") {
  submit(pipeline, R"({"size":7})");
  run();
  REQUIRE(rerun(rerun_only("test")));
  CHECK(run() == step_paths{"test"});
  CHECK(result_of(id_of("test")) == "8");
  REQUIRE(rerun(rerun_only("build")));
  CHECK(run() == step_paths{"build"});
  CHECK(at("test").reason() == v1::REASON_NOT_TARGETED);
  CHECK(plan_state() == v1::PLAN_STATE_COMPLETED);
  CHECK(reason_for(rerun(rerun_failed()), "test") == "it did not run");
  run();
  CHECK(result_of(plan) == "8");
}

TEST_CASE_METHOD(nested_plans, "a rerun is refused for a running plan, an unknown step and missing inputs") {
  submit(pipeline);
  CHECK_THAT(rerun(rerun_failed()).failure().message, Contains("the plan is running"));
  failing = {"build"};
  run();
  CHECK_THAT(rerun(rerun_from("biuld")).failure().message, Contains("'build'"));
  CHECK_THAT(rerun(rerun_only("test")).failure().message, Contains("cannot be reused because it failed"));
  CHECK_THAT(rerun(rerun_failed(R"({"size":"x"})")).failure().message, Contains("must be an integer"));
  CHECK_FALSE(check_rerun_request({}));
}

TEST_CASE_METHOD(nested_plans, "a changed parameter runs only the steps that name it and those behind them") {
  submit(pipeline, R"({"word":"ho"})");
  run();
  CHECK(reason_for(rerun(rerun_failed(R"({"size":5})")), "build") == R"(parameter "size" has changed)");
  CHECK(run() == step_paths{"build", "test", "tidy"});
  CHECK(spec().arguments() == R"({"size":5,"word":"ho"})");
}

TEST_CASE_METHOD(nested_plans, "a new file runs the steps whose work has changed") {
  submit(pipeline, R"({"size":3})");
  run();
  v1::RerunPlanRequest dry = rerun_failed();
  dry.set_dry_run(true);
  const auto after = [&](const std::string& old, const std::string& now, const std::string& step) {
    return reason_for(rerun(dry, with_text_replaced(pipeline, old, now)), step);
  };
  CHECK(after("- {name: setup}", "# a comment\n- {name: setup, priority: 4, title: x}", "setup") == "it is unchanged");
  CHECK(after("\"${{ params.size }}\"", "3", "build") == "it is unchanged");
  CHECK(after("size: 1", "size: 2", "build") == "it is unchanged");
  CHECK(after("word: hi", "word: ho", "docs") == R"(parameter "word" has changed)");
  CHECK(after("+ 1", "+ 2", "test") == "its definition has changed");
  CHECK(after("name: docs,", "name: docs, if: 'false',", "docs") == "its definition has changed");
  CHECK(after("needs: build", "needs: [build, docs]", "test") == "its needs have changed");
  CHECK(after("name: docs", "name: manual", "manual") == "it is new");
  CHECK(tables.inner.size(table::plan) == 1);
}

TEST_CASE_METHOD(nested_plans, "ids and times are no change, and of a secret the reference is") {
  submit(R"(
params: {key: {secret: true, default: "env:A"}}
steps:
- {name: stamp, type: t, payload: "${{ plan.id }} ${{ plan.now_ms }}"}
- {name: use, run: x, env: {K: "${{ params.key }}"}}
)");
  run();
  advance(5000);
  REQUIRE(rerun(rerun_failed()));
  CHECK(run().empty());
  REQUIRE(rerun(rerun_failed(R"({"key":"env:B"})")));
  CHECK(run() == step_paths{"use"});
}

TEST_CASE_METHOD(nested_plans, "waits, skipped steps and sub-plans are reused like any step") {
  files["c.yaml"] = "steps: [{name: a, type: t, payload: 4}]";
  const std::string yaml = R"(
steps:
- {name: cool, wait: 1h}
- {name: never, if: "false", type: t}
- {name: child, plan: c.yaml}
- {name: last, needs: [cool, never, child], when: completed, type: t, payload: "${{ steps.child.json.a }}"}
)";
  submit(yaml);
  advance(3'600'000);
  run();
  REQUIRE(rerun(rerun_from("last")));
  CHECK(run() == step_paths{"last"});
  CHECK(result_of(id_of("last")) == R"("4")");
  CHECK(at("never").reason() == v1::REASON_CONDITION_FALSE);
  files["c.yaml"] = "steps: [{name: a, type: t, payload: 5}]";
  CHECK(reason_for(rerun(rerun_failed(), yaml), "child") == "its sub-plan has changed");
  CHECK(run() == step_paths{"child/a", "last"});
}

namespace {

constexpr const char* nested_pipeline = R"(
steps:
- name: child
  plan:
    defaults: {type: t, retry: {max_attempts: 1}, timeouts: {run: 4s}}
    max_parallel: 5
    steps:
    - {name: a, title: First, payload: 1}
    - {name: b, needs: a, queue: staging, priority: 1}
    - {name: inner, plan: {steps: [{name: c, type: t, payload: 3, timeouts: {total: 1h}}]}}
    finally: [{name: tidy, fails_plan: false}]
- {name: last, needs: child, type: t, retry: {max_attempts: 1}}
)";

}  // namespace

TEST_CASE("a rerun repeats a sub-plan only if the work of one of its steps has changed") {
  const auto [old, now, is_work] = GENERATE(Catch::Generators::table<std::string, std::string, bool>({
      {"run: 4s", "run: 1m", false},
      {"max_attempts: 1", "max_attempts: 2", false},
      {"max_parallel: 5", "max_parallel: 6", false},
      {"First", "Second", false},
      {"priority: 1", "priority: 2", false},
      {"timeouts: {total: 1h}", "labels: {team: web}", false},
      {"payload: 1", "payload: 2", true},
      {"payload: 3", "payload: 4", true},
      {"needs: a", "needs: inner", true},
      {"name: c,", "name: d,", true},
      {"fails_plan: false", "fails_plan: true", true},
  }));
  INFO(now);
  nested_plans plans;
  plans.failing = {"last"};
  plans.submit(nested_pipeline);
  REQUIRE(plans.run().size() == 5);
  v1::RerunPlanRequest request = rerun_failed();
  request.set_dry_run(true);
  const auto response = plans.rerun(request, with_text_replaced(nested_pipeline, old, now));
  CHECK((reason_for(response, "child") == "its sub-plan has changed") == is_work);
  CHECK(response->reused_count() == (is_work ? 0 : 1));
}

TEST_CASE_METHOD(nested_plans, "a rerun asks again for an approval if a step of a sub-plan goes to another queue") {
  const std::string yaml = R"(
steps:
- {name: gate, wait: {approval: {prompt: Deploy}}}
- name: deploy
  needs: gate
  plan: {steps: [{name: push, type: t, queue: staging, priority: 1, retry: {max_attempts: 1}}]}
)";
  failing = {"deploy/push"};
  submit(yaml);
  REQUIRE(run().empty());
  v1::Command approve;
  approve.mutable_update_task_status()->set_task_id(id_of("gate"));
  approve.mutable_update_task_status()->set_state(v1::TASK_STATE_COMPLETED);
  REQUIRE(is_ok(apply(approve).status()));
  REQUIRE(run() == step_paths{"deploy/push"});
  v1::RerunPlanRequest request = rerun_failed();
  request.set_dry_run(true);
  CHECK(rerun(request, with_text_replaced(yaml, "priority: 1", "priority: 2"))->reused_count() == 1);
  CHECK_THAT(reason_for(rerun(request, with_text_replaced(yaml, "staging", "production")), "gate"),
             Contains(R"(it guards "deploy", which has changed)"));
}

TEST_CASE("items are copied in portions before the rerun starts, so the earlier plan can be purged") {
  core_limits limits;
  limits.sweep_steps_max = 2;
  nested_plans plans{limits};
  const std::uint64_t before = plans.rows();
  const std::uint64_t first = plans.submit(R"(
defaults: {type: t, retry: {max_attempts: 1}}
steps:
- {name: each, foreach: [1, 2, 3, 4, 5], max_failures: 1, payload: "${{ item * 2 }}"}
- {name: join, needs: each, payload: "${{ steps.each.results.map(r, r.json) + steps.each.failed_items }}"}
)");
  plans.failing = {"each[3]"};
  plans.run();
  REQUIRE(plans.rerun(rerun_from("join")));
  const std::uint64_t second = std::exchange(plans.plan, first);
  REQUIRE(is_ok(plans.purge().status()));
  plans.plan = second;
  CHECK(plans.run() == step_paths{"join"});
  CHECK(plans.result_of(plans.id_of("join")) == "[2,4,6,null,10,4]");
  plans.purge();
  plans.tick_all();
  CHECK(plans.rows() == before);
}

TEST_CASE_METHOD(nested_plans, "a rerun is refused if the earlier plan is retried while its results are copied") {
  submit(pipeline);
  failing = {"test"};
  run();
  const auto earlier = read_stored_plan(tables.inner, plan_id{plan});
  auto draft = draft_again(*earlier, rerun_failed(), {});
  REQUIRE(choose_reuse(tables.inner, *earlier, rerun_failed(), *draft, {}));
  v1::Command create;
  *create.mutable_create_plan()->mutable_begin() = draft->begin;
  create.mutable_create_plan()->mutable_steps()->Assign(draft->steps.begin(), draft->steps.end());
  const std::uint64_t staged = begin(create).id();
  append(create, staged, 0, 5);
  CHECK_THAT(commit(staged).status().message(), Contains("0 of 5 reused results"));
  retry();
  v1::Command reuse;
  reuse.mutable_reuse_steps()->set_plan_id(staged);
  reuse.mutable_reuse_steps()->set_source_revision(earlier->revision);
  CHECK_THAT(apply(reuse).status().message(), Contains("retried or purged"));
}

TEST_CASE_METHOD(nested_plans, "a rerun that is dropped before its start releases the files of the items it copied") {
  v1::Command upload;
  upload.mutable_change_files()->set_hold_ms(1000);
  upload.mutable_change_files()->mutable_add_tree()->add_entries();  // an empty file needs no piece
  const std::string file = R"({"$file":")" + applied(upload).files().file().tree() + R"("})";
  const std::string yaml =
      "steps: [{name: each, type: t, foreach: [" + file + "]}, {name: last, needs: each, type: t}]";
  submit(yaml);
  run();
  const std::uint64_t owners = tables.size(table::file_owner);
  const auto earlier = read_stored_plan(tables.inner, plan_id{plan});
  v1::Command create = *prepare(yaml);  // as for a rerun from a file
  v1::CreatePlan& body = *create.mutable_create_plan();
  plan_draft draft{body.begin(), {body.steps().begin(), body.steps().end()}};
  REQUIRE(choose_reuse(tables.inner, *earlier, rerun_from("last"), draft, {}));
  REQUIRE_FALSE(draft.begin.has_documents());
  *body.mutable_begin() = draft.begin;
  body.mutable_steps()->Assign(draft.steps.begin(), draft.steps.end());
  const std::uint64_t staged = begin(create).id();
  append(create, staged, 0, 2);
  v1::Command reuse;
  reuse.mutable_reuse_steps()->set_plan_id(staged);
  reuse.mutable_reuse_steps()->set_source_revision(earlier->revision);
  applied(reuse);
  REQUIRE(tables.size(table::file_owner) > owners);
  drop(staged);
  tick_all();
  CHECK(tables.size(table::file_owner) == owners);
}
