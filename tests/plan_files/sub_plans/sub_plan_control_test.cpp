#include <string>

#include "tests/plan_files/sub_plans/nested_plans.hpp"

using namespace hive;
using namespace hive::core;
using Catch::Contains;

namespace {

/// The sub-plan has a step that runs, one behind it, and a `finally` step.
struct guarded_sub_plan : nested_plans {
  void start(const std::string& of_plan = {}, const std::string& of_step = {}, const std::string& others = {}) {
    files["child.yaml"] = R"(
defaults: {type: t, retry: {max_attempts: 1}}
steps: [{name: a}, {name: b, needs: a}]
finally: [{name: tidy}]
)";
    submit(of_plan + "\nsteps: [{name: child, plan: child.yaml, " + of_step + "}, " + others + "]");
  }
  void set_limit(const std::string& name, std::uint32_t max_running) {
    v1::Command command;
    command.mutable_set_limit()->mutable_limit()->set_name(name);
    command.mutable_set_limit()->mutable_limit()->set_max_running(max_running);
    applied(std::move(command));
  }
  /// Lets the worker confirm that it has stopped the first step, and runs the rest.
  step_paths stop_and_run() {
    tick_all();
    REQUIRE(at("child/a").cancel_requested());
    CHECK(at("child").state() == v1::TASK_STATE_RUNNING);
    confirm_cancel("child/a");
    return run();
  }
};

}  // namespace

TEST_CASE_METHOD(guarded_sub_plan,
                 "a cancel goes down with the ticks, and the step ends after the sub-plan's finally") {
  start();
  take();
  cancel();
  CHECK(state_of(child_of("child")) == v1::PLAN_STATE_RUNNING);
  CHECK(stop_and_run() == step_paths{"child/tidy"});
  CHECK(state_of(child_of("child")) == v1::PLAN_STATE_CANCELED);
  CHECK(at("child").reason() == v1::REASON_PLAN_CANCELED);
  CHECK(plan_state() == v1::PLAN_STATE_CANCELED);
}

TEST_CASE_METHOD(guarded_sub_plan, "a cancel of everything also ends the finally steps of sub-plans") {
  start();
  take();
  cancel();
  tick_all();
  control(v1::ControlPlan::ACTION_CANCEL_ALL);
  CHECK(stop_and_run().empty());
  CHECK(plan_state() == v1::PLAN_STATE_CANCELED);
}

TEST_CASE_METHOD(guarded_sub_plan, "canceling the step cancels its sub-plan") {
  start();
  take();
  CHECK(is_ok(cancel_step("child").status()));
  stop_and_run();
  CHECK(at("child").reason() == v1::REASON_CANCELED_BY_CLIENT);
  CHECK(plan_state() == v1::PLAN_STATE_FAILED);
}

TEST_CASE_METHOD(guarded_sub_plan, "a sub-plan is bounded by what is left of the deadline above it") {
  start("deadline: 10s");
  take();
  advance(10'000);
  CHECK(stop_and_run() == step_paths{"child/tidy"});
  CHECK(at("child/b").reason() == v1::REASON_PLAN_DEADLINE);
  CHECK(at("child").reason() == v1::REASON_PLAN_DEADLINE);
  CHECK(plan_state() == v1::PLAN_STATE_FAILED);
}

TEST_CASE_METHOD(guarded_sub_plan,
                 "a run timeout stops the sub-plan and allows a retry, and a total timeout does not") {
  start("", "timeouts: {run: 5s, total: 8s}, retry: {max_attempts: 5, backoff: 1s}");
  take();
  advance(5000);
  stop_and_run();
  CHECK(at("child").failure_reason() == v1::REASON_RUN_TIMEOUT);
  advance(1000);
  CHECK(take() == step_paths{"child/a"});
  advance(2000);
  stop_and_run();
  CHECK(at("child").state() == v1::TASK_STATE_FAILED);
  CHECK(at("child").reason() == v1::REASON_TOTAL_TIMEOUT);
}

TEST_CASE_METHOD(guarded_sub_plan, "a pause and a resume go down") {
  start();
  take();
  pause();
  tick_all();
  finish("child/a");
  CHECK(state_of(child_of("child")) == v1::PLAN_STATE_PAUSED);
  CHECK(take().empty());
  resume();
  CHECK(run() == step_paths{"child/b", "child/tidy"});
}

TEST_CASE_METHOD(guarded_sub_plan, "a sub-plan can be paused and resumed alone, and a resume above leaves that pause") {
  start();
  CHECK(is_ok(control_other(child_of("child"), v1::ControlPlan::ACTION_PAUSE).status()));
  pause();
  tick_all();
  resume();
  CHECK(take().empty());
  CHECK(is_ok(control_other(child_of("child"), v1::ControlPlan::ACTION_RESUME).status()));
  CHECK(run().size() == 3);
}

TEST_CASE("a sub-plan that is paused after the plan above stays paused when that plan is resumed") {
  nested_plans hive;
  hive.submit("steps: [{name: child, plan: {steps: [{name: a, type: t}]}}]");
  const std::uint64_t child = hive.child_of("child");
  hive.pause();
  hive.tick_all();
  CHECK(is_ok(hive.control_other(child, v1::ControlPlan::ACTION_PAUSE).status()));
  hive.resume();
  CHECK(hive.take().empty());
  CHECK(hive.state_of(child) == v1::PLAN_STATE_PAUSED);
  CHECK(is_ok(hive.control_other(child, v1::ControlPlan::ACTION_RESUME).status()));
  CHECK(hive.run() == step_paths{"child/a"});
}

namespace {

/// A client has paused a sub-plan while its first step runs. The sub-plan's step has a second attempt.
struct paused_sub_plan : nested_plans {
  explicit paused_sub_plan(const std::string& of_step = {}) {
    files["child.yaml"] = "defaults: {type: t, retry: {max_attempts: 1}}\nsteps: [{name: a}, {name: b, needs: a}]";
    submit("steps: [{name: child, plan: child.yaml, retry: {max_attempts: 2, backoff: 1s}, " + of_step + "}]");
    child = child_of("child");
    REQUIRE(take() == step_paths{"child/a"});
    REQUIRE(is_ok(control_other(child, v1::ControlPlan::ACTION_PAUSE).status()));
  }
  void fail_first_step() {
    failing = {"child/a"};
    finish("child/a");
    failing.clear();
    tick_all();
    REQUIRE(state_of(child) == v1::PLAN_STATE_FAILED);
  }
  void check_paused_until_resumed(const step_paths& left) {
    CHECK(take().empty());
    CHECK(at("child").attempt() == 2);
    CHECK(state_of(child) == v1::PLAN_STATE_PAUSED);
    CHECK(is_ok(control_other(child, v1::ControlPlan::ACTION_RESUME).status()));
    CHECK(run() == left);
    CHECK(plan_state() == v1::PLAN_STATE_COMPLETED);
  }
  std::uint64_t child = 0;
};

}  // namespace

TEST_CASE("a sub-plan that fails while it is paused is still paused at its retry") {
  paused_sub_plan hive;
  hive.fail_first_step();
  hive.advance(2000);
  hive.check_paused_until_resumed({"child/a", "child/b"});
}

TEST_CASE("a sub-plan that times out while it is paused is still paused at its retry") {
  paused_sub_plan hive{"timeouts: {run: 10s}"};
  hive.finish("child/a");
  hive.advance(10'000);
  hive.advance(2000);
  hive.check_paused_until_resumed({"child/b"});
}

TEST_CASE("a paused sub-plan that has failed can be resumed before its retry") {
  paused_sub_plan hive;
  hive.fail_first_step();
  CHECK(is_ok(hive.control_other(hive.child, v1::ControlPlan::ACTION_RESUME).status()));
  hive.advance(2000);
  CHECK(hive.run() == step_paths{"child/a", "child/b"});
}

TEST_CASE("a cancel ends the pause of a sub-plan") {
  paused_sub_plan hive;
  hive.finish("child/a");
  hive.cancel();
  hive.tick_all();
  hive.retry();
  CHECK(hive.run() == step_paths{"child/b"});
}

TEST_CASE_METHOD(guarded_sub_plan, "a sub-plan is canceled, retried and purged only through its step") {
  start();
  ids["parent"] = child_of("child");
  CHECK_THAT(control_other(ids["parent"], v1::ControlPlan::ACTION_CANCEL).status().message(),
             Contains("canceled only through its step"));
  CHECK_THAT(cancel_step("parent").status().message(), Contains("canceled only through its step"));
  failing = {"child/a"};
  run();
  CHECK_THAT(control_other(ids["parent"], v1::ControlPlan::ACTION_RETRY).status().message(),
             Contains("retried only through its step"));
  plan = ids["parent"];
  CHECK_THAT(purge().status().message(), Contains("purged only through its step"));
}

TEST_CASE_METHOD(guarded_sub_plan, "fail_fast above lets what runs end, starts nothing new, and runs finally") {
  start("", "", "{name: other, type: t}");
  CHECK(take() == step_paths{"child/a", "other"});
  fail("other");
  tick_all();
  CHECK_FALSE(at("child/a").cancel_requested());
  finish("child/a");
  CHECK(run() == step_paths{"child/tidy"});
  CHECK(at("child/b").reason() == v1::REASON_PLAN_FAILED);
  CHECK(at("child").state() == v1::TASK_STATE_FAILED);
  CHECK(plan_state() == v1::PLAN_STATE_FAILED);
}

TEST_CASE_METHOD(guarded_sub_plan, "a plan's retry continues the same sub-plan") {
  start();
  failing = {"child/b"};
  run();
  const std::uint64_t child = child_of("child");
  CHECK(at("child").attempt() == 1);
  CHECK(at("child").reason_text() == "its sub-plan failed: step b failed: boom");
  failing.clear();
  retry();
  CHECK(run() == step_paths{"child/b", "child/tidy"});
  CHECK(child_of("child") == child);
  CHECK(plan_state() == v1::PLAN_STATE_COMPLETED);
}

TEST_CASE_METHOD(guarded_sub_plan, "a retry policy continues the same sub-plan, but not while the plan is paused") {
  start("", "retry: {max_attempts: 2, backoff: 1s}");
  failing = {"child/b"};
  run();
  const std::uint64_t child = child_of("child");
  failing.clear();
  pause();
  advance(1000);
  CHECK(take().empty());
  resume();
  CHECK(run() == step_paths{"child/b", "child/tidy"});
  CHECK(child_of("child") == child);
  CHECK(at("child").attempt() == 2);
}

TEST_CASE_METHOD(guarded_sub_plan, "a retry runs only the sub-plans of the items that failed") {
  start("failure_policy: continue", "foreach: [1, 2, 3]");
  failing = {"child[1]/b"};
  run();
  failing.clear();
  retry();
  CHECK(run() == step_paths{"child[1]/b", "child[1]/tidy"});
  CHECK(plan_state() == v1::PLAN_STATE_COMPLETED);
}

TEST_CASE_METHOD(nested_plans, "an early end in a sub-plan ends only the sub-plan") {
  submit(R"(
steps:
- {name: child, plan: {steps: [{name: stop, end_plan: completed}, {name: never, needs: stop, type: t}]}}
- {name: after, needs: child, type: t}
)");
  CHECK(run() == step_paths{"after"});
  CHECK(plan_state() == v1::PLAN_STATE_COMPLETED);
}

TEST_CASE_METHOD(guarded_sub_plan, "the limits of a step are held by its whole sub-plan") {
  set_limit("db", 1);
  start("", "foreach: [1, 2], limits: [db]");
  CHECK(take() == step_paths{"child[0]/a"});
  CHECK(state_of(child_of("child[1]")) == v1::PLAN_STATE_WAITING);
  finish("child[0]/a");
  CHECK(take() == step_paths{"child[0]/b"});
  finish("child[0]/b");
  CHECK(run().size() == 4);
}

TEST_CASE_METHOD(guarded_sub_plan, "a limit that a plan holds is not asked for again inside it") {
  set_limit("db", 1);
  submit(R"(
limits: [db]
steps:
- name: child
  limits: [db]
  plan: {limits: [db], steps: [{name: deeper, plan: {steps: [{name: a, type: t, limits: [db]}]}}]}
)");
  CHECK(run() == step_paths{"child/deeper/a"});
  CHECK(plan_state() == v1::PLAN_STATE_COMPLETED);
}

TEST_CASE_METHOD(guarded_sub_plan, "sub-plans stay as long as their plan, and are purged with it") {
  const std::uint64_t before = rows();
  start("", "foreach: [1, 2]", "{name: slow, wait: 720h}");
  run();
  advance(29LL * 24 * 3600 * 1000);
  CHECK(state_of(child_of("child[0]")) == v1::PLAN_STATE_COMPLETED);
  advance(24LL * 3600 * 1000);
  CHECK(is_ok(purge().status()));
  tick_all();
  CHECK(rows() == before);
}
