#include <string>

#include "core/machine/commands.hpp"
#include "core/plan_documents/document_rows.hpp"
#include "core/records/record_reader.hpp"
#include "tests/core/plans/flagged_plans.hpp"
#include "tests/plan_files/sub_plans/nested_plans.hpp"

using namespace hive;
using namespace hive::core;
using Catch::Contains;

namespace {

/// A plan with a step that is `levels` sub-plans deep.
std::string nested_in_place(int levels) {
  std::string yaml = "{steps: [{name: a, type: t}]}";
  for (int i = 0; i < levels; ++i) yaml = "{steps: [{name: a, plan: " + yaml + "}]}";
  return yaml;
}

}  // namespace

TEST_CASE_METHOD(nested_plans, "a sub-plan gets parameters, and its result is the result of its step") {
  submit(R"(
steps:
- {name: first, type: t, payload: 20}
- name: child
  needs: first
  params: {n: "${{ steps.first.json + 1 }}"}
  plan:
    params: {n: 0, word: hi}
    steps: [{name: double, type: t, payload: "${{ params.n * 2 }}"}]
    result: "{'n': steps.double.json, 'word': params.word}"
- {name: last, needs: child, type: t, payload: "${{ steps.child.json.n }}"}
)");
  CHECK(run() == step_paths{"child/double", "first", "last"});
  CHECK(plan_state() == v1::PLAN_STATE_COMPLETED);
  CHECK(result_of(id_of("child")) == R"({"n":42,"word":"hi"})");
  CHECK(result_of(id_of("last")) == "42");
}

TEST_CASE_METHOD(nested_plans, "a sub-plan and its step are linked both ways, and the step holds no slot") {
  submit("steps: [{name: child, plan: {steps: [{name: a, type: t}]}}]");
  CHECK(at("child").state() == v1::TASK_STATE_RUNNING);
  CHECK(at("child").worker_id() == 0);
  const v1::PlanSpec child = views::read_plan(tables.inner, child_of("child")).value();
  CHECK(child.parent_step_id() == id_of("child"));
  CHECK(child.parent_plan_id() == plan);
  CHECK(child.depth() == 1);
  CHECK_THAT(explain(id_of("child")), Contains("Running the sub-plan 'child', which is running: 0 of 1"));
  CHECK_THAT(explain(child_of("child")), Contains("sub-plan of step " + to_string(task_id{id_of("child")})));
  CHECK(lease(1) == step_paths{"a"});
}

TEST_CASE_METHOD(nested_plans, "without a result, a sub-plan gives the outputs of the steps that nobody needs") {
  submit(R"(
steps:
- name: child
  plan:
    steps:
    - {name: a, type: t, payload: 1}
    - {name: b, needs: a, type: t, payload: 2}
    - {name: c, foreach: [3, 4], type: t, payload: "${{ item }}"}
    finally: [{name: d, type: t, payload: 5}]
)");
  run();
  CHECK(result_of(id_of("child")) == R"({"b":"2","c":["3","4"]})");
}

TEST_CASE_METHOD(nested_plans, "outputs beyond 1 MiB give a result that cannot be read") {
  submit(R"(
steps:
- {name: child, plan: {steps: [{name: a, type: t}, {name: b, type: t}]}}
- {name: ignores, needs: child, type: t}
- {name: reads, needs: child, type: t, payload: "${{ steps.child.json }}", allow_failure: true}
)");
  for (const std::string& path : take()) complete(path, std::string(600'000, '1'));
  CHECK(run() == step_paths{"ignores"});
  CHECK(result_of(id_of("child")) == "null");
  CHECK_THAT(at("reads").reason_text(), Contains("give the sub-plan a `result`"));
}

TEST_CASE_METHOD(nested_plans, "the steps of a sub-plan see the outer plan only through parameters") {
  CHECK_THAT(refusal_of(R"(
steps:
- {name: a, type: t}
- name: child
  needs: a
  plan:
    steps:
    - {name: b, type: t, payload: "${{ steps.a.output }}"}
)"),
             Contains("main.yaml:8: steps[1].plan.steps[0].payload") && Contains("there is no step 'a'"));
}

TEST_CASE_METHOD(nested_plans, "arguments are checked against the parameters of the sub-plan") {
  files["c.yaml"] = "{params: {size: {type: integer, required: true}}, steps: [{name: a, type: t}]}";
  CHECK_THAT(refusal_of("steps: [{name: c, plan: c.yaml}]"), Contains("main.yaml:1") && Contains("size: is required"));
  CHECK_THAT(refusal_of("steps: [{name: c, plan: c.yaml, params: {size: x}}]"), Contains("must be an integer"));
  CHECK_THAT(refusal_of("steps: [{name: c, plan: c.yaml, params: {sise: '${{ 1 }}'}}]"), Contains("'size'"));
  submit("steps: [{name: c, plan: c.yaml, params: {size: '${{ plan.id }}'}, retry: {max_attempts: 3}}]");
  CHECK(at("c").reason() == v1::REASON_SUB_PLAN_FAILED);
  CHECK_THAT(at("c").reason_text(), Contains("could not start") && Contains("must be an integer"));
  CHECK(plan_state() == v1::PLAN_STATE_FAILED);
}

TEST_CASE_METHOD(nested_plans, "a secret goes only to a secret parameter, which takes nothing that a step printed") {
  files["secret.yaml"] = "{params: {key: {secret: true}}, steps: [{name: a, run: x, env: {K: '${{ params.key }}'}}]}";
  files["plain.yaml"] = "{params: {key: x}, steps: [{name: a, type: t}]}";
  const auto passing = [](const std::string& file, const std::string& value) {
    return "{params: {token: {secret: true, default: 'env:T'}}, steps: [{name: p, type: t}, {name: c, needs: p, "
           "plan: " +
           file + ", params: {key: '" + value + "'}}]}";
  };
  CHECK_THAT(refusal_of(passing("plain.yaml", "${{ params.token }}")), Contains("must declare it secret"));
  CHECK_THAT(refusal_of(passing("plain.yaml", "x${{ params.token }}")), Contains("is a secret"));
  CHECK_THAT(refusal_of(passing("secret.yaml", "${{ steps.p.json }}")), Contains("must be a secret parameter"));
  submit(passing("secret.yaml", "${{ params.token }}"));
  run();
  CHECK_THAT(result_of(id_of("c/a")), Contains(R"("K":{"secret":"env:T"})"));
}

TEST_CASE_METHOD(nested_plans, "files are named relative to the including file, and each is stored once") {
  files["lib/a.yaml"] = "steps: [{name: x, plan: leaf.yaml}, {name: y, plan: ../lib/leaf.yaml}]";
  files["lib/leaf.yaml"] = "steps: [{name: t, type: t}]";
  submit(
      "steps: [{name: a, plan: lib/a.yaml}, {name: b, plan: ./lib/leaf.yaml}, "
      "{name: c, plan: {steps: [{name: t, type: t}]}}]");
  CHECK(read_documents(tables.inner, plan).plans_size() == 2);
  CHECK(run() == step_paths{"a/x/t", "a/y/t", "b/t", "c/t"});
  CHECK(read_documents(tables.inner, child_of("a")).plans_size() == 0);
}

TEST_CASE_METHOD(nested_plans, "a missing file, a mistake in one and a cycle are refused with their lines") {
  files["a.yaml"] = "steps:\n- {name: b, plan: b.yaml}";
  files["b.yaml"] = "steps:\n- {name: x, type: t}\n- {name: a, plan: a.yaml}";
  files["bad.yaml"] = "steps:\n- {name: x, needs: y, type: t}";
  CHECK_THAT(refusal_of("steps:\n- {name: s, plan: none.yaml}"), Contains("main.yaml:2: steps[0].plan: none.yaml"));
  CHECK_THAT(refusal_of("steps: [{name: s, plan: bad.yaml}]"), Contains("bad.yaml:2: steps[0].needs"));
  CHECK_THAT(refusal_of("steps: [{name: s, plan: a.yaml}]"),
             Contains("b.yaml:3") && Contains("includes itself: a.yaml -> b.yaml -> a.yaml"));
  CHECK_THAT(refusal_of("steps: [{name: s, plan: main.yaml}]"), Contains("includes itself"));
  CHECK_THAT(refusal_of("steps: [{name: s, plan: a.yaml, run: x}]"), Contains("cannot be combined with 'plan'"));
  CHECK_THAT(refusal_of("steps: [{name: s, type: t, params: {a: 1}}]"), Contains("needs 'plan'"));
}

TEST_CASE("documents that name each other in a cycle are refused by the node too") {
  v1::PlanDocument document = test::new_plan();
  v1::PlanStepSpec& step = *document.add_steps();
  step.set_name("a");
  step.mutable_sub_plan()->set_name("self");
  const v1::PlanDocument inner = document;
  document.add_sub_plans()->set_name("self");
  *document.mutable_sub_plans(0)->mutable_document() = inner;
  const auto checked = validate_plan(std::move(document), {});
  REQUIRE_FALSE(checked);
  CHECK_THAT(checked.failure().message, Contains(R"("self" includes itself)"));
}

TEST_CASE_METHOD(nested_plans, "sub-plans nest 16 deep, also through a shared file, and no deeper") {
  CHECK_THAT(refusal_of(nested_in_place(17)), Contains("at most 16 deep"));
  files["deep.yaml"] = nested_in_place(15);
  CHECK_THAT(
      refusal_of("{steps: [{name: a, plan: deep.yaml}, {name: b, plan: {steps: [{name: c, plan: deep.yaml}]}}]}"),
      Contains("at most 16 deep"));
  // The defaults follow the steps, so the reader loads the included file twice.
  CHECK_THAT(refusal_of("steps: [{name: a, plan: deep.yaml}, {name: b, plan: {steps: [{name: c, plan: deep.yaml}]}}]\n"
                        "defaults: {priority: 1}"),
             Contains("at most 16 deep"));
  submit(nested_in_place(16));
  CHECK(run().size() == 1);
  CHECK(plan_state() == v1::PLAN_STATE_COMPLETED);
}

TEST_CASE_METHOD(nested_plans, "a plan can use 1,000 different sub-plans") {
  v1::PlanDocument many = test::new_plan();
  for (int i = 0; i < 1001; ++i) {
    v1::PlanStepSpec& step = *many.add_steps();
    step.set_name("s" + std::to_string(i));
    step.mutable_sub_plan()->set_definition(step.name());
  }
  const auto checked = validate_plan(v1::PlanDocument{many}, {});
  REQUIRE_FALSE(checked);
  CHECK_THAT(checked.failure().message, Contains("at most 1000 different"));
  many.mutable_steps()->RemoveLast();
  CHECK(validate_plan(v1::PlanDocument{many}, {}));
}

TEST_CASE_METHOD(nested_plans, "each item runs its own sub-plan, and the results keep the order of the items") {
  submit(R"(
max_parallel: 2
steps:
- name: each
  foreach: [1, 2, 3]
  params: {n: "${{ item }}"}
  plan:
    params: {n: 0}
    steps: [{name: a, type: t}, {name: b, needs: a, type: t, payload: "${{ params.n * 10 }}"}]
    result: steps.b.json
result: steps.each.results.map(r, r.json)
)");
  CHECK(take() == step_paths{"each[0]/a", "each[1]/a"});
  finish("each[1]/a");
  finish("each[0]/a");
  CHECK(run().size() == 4);
  CHECK(result_of(plan) == "[10,20,30]");
}

TEST_CASE_METHOD(nested_plans, "at most 1,000 items run their sub-plans at a time") {
  is_checking = false;
  submit("steps: [{name: each, array: 1-1200, plan: {steps: [{name: a, type: t}]}}]");
  CHECK(tables.inner.size(table::plan) == 1001);
  expect_consistent();
}

TEST_CASE_METHOD(nested_plans,
                 "a large sub-plan is written over several ticks, and a cancel meanwhile leaves none of it") {
  is_checking = false;
  std::string steps;
  for (int i = 0; i < 1100; ++i) steps += "{name: s" + std::to_string(i) + "},";
  const v1::Command create = *prepare("steps: [{name: child, plan: {steps: [" + steps + "]}}]");
  adopt(applied(create));
  CHECK(tables.inner.size(table::plan_step) == 1);
  tick();
  CHECK(tables.inner.size(table::plan_step) == 501);
  expect_consistent();
  cancel();
  tick_all();
  CHECK(plan_state() == v1::PLAN_STATE_CANCELED);
  CHECK(tables.inner.size(table::plan_step) == 1);
  retry();
  tick_all();
  CHECK(plan_state() == v1::PLAN_STATE_COMPLETED);
  CHECK(tables.inner.size(table::plan_step) == 1101);
  expect_consistent();
}

TEST_CASE_METHOD(nested_plans, "each round is a new sub-plan, and the one before is purged") {
  submit(R"(
steps:
- name: poll
  repeat: {until: json == 2, every: 1s, max: 5}
  params: {n: "${{ round }}"}
  plan: {params: {n: 0}, steps: [{name: a, type: t, payload: "${{ params.n }}"}], result: steps.a.json}
)");
  run();
  const std::uint64_t first = child_of("poll");
  CHECK(at("poll").reason() == v1::REASON_REPEATING);
  advance(1000);
  CHECK(child_of("poll") != first);
  CHECK(state_of(first) == v1::PLAN_STATE_UNSPECIFIED);
  run();
  advance(1000);
  run();
  CHECK(result_of(id_of("poll")) == "2");
  CHECK(plan_state() == v1::PLAN_STATE_COMPLETED);
  CHECK(tables.inner.size(table::plan) == 2);
}

TEST_CASE_METHOD(nested_plans,
                 "the steps of a sub-plan take the queue and priority of its step unless they have their own") {
  submit(R"(
steps:
- name: child
  queue: slow
  priority: 5
  plan: {steps: [{name: a, type: t}, {name: b, type: t, queue: fast, priority: 1}]}
)");
  const auto spec_of = [this](const char* path) { return views::read_spec(tables.inner, id_of(path)).value(); };
  CHECK(spec_of("child/a").queue() == "slow");
  CHECK(spec_of("child/a").priority() == 5);
  CHECK(spec_of("child/b").queue() == "fast");
  CHECK(spec_of("child/b").priority() == 1);
}
