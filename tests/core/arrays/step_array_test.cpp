// Steps with items, where they meet the end of their plan. Found by step_rules_random_test.
#include "core/scope/array_rows.hpp"
#include "tests/core/plans/plan_fixture.hpp"

using namespace hive;
using namespace hive::core;

namespace {

using names = std::vector<std::string>;

struct array_fixture : plan_fixture {
  using plan_fixture::plan_fixture;

  void exit_with(const std::string& name, int code) {
    auto said = report(name);
    said.mutable_failed()->set_result("{\"exit_code\":" + std::to_string(code) + "}");
    said.mutable_failed()->set_is_retryable(true);
    say(said);
  }
  [[nodiscard]] v1::ItemCounts items_of(const std::string& name) const {
    return counts_of(read_array(tables.inner, status(name).array_id()));
  }
};

/// Steps that need nothing, each with so many items (0: it is none).
v1::PlanDocument document_of(const std::vector<std::pair<std::string, int>>& steps,
                             v1::FailurePolicy policy = v1::FAILURE_POLICY_FAIL_FAST) {
  v1::PlanDocument made = test::new_plan();
  made.set_name("p");
  made.set_failure_policy(policy);
  for (const auto& [name, items] : steps) {
    v1::PlanStepSpec& step = *made.add_steps();
    step.set_name(name);
    step.mutable_task()->set_type("process");
    step.mutable_task()->set_payload(R"({"argv": ["true"]})");
    step.mutable_task()->mutable_retry()->set_max_attempts(1);
    if (items == 0) continue;
    step.mutable_task()->mutable_fan_out()->set_range_first(1);
    step.mutable_task()->mutable_fan_out()->set_range_last(items);
  }
  return made;
}

void add_exit_rule(v1::PlanStepSpec& step, std::uint32_t code, v1::ExitRule::Action action) {
  v1::ExitRule& rule = *step.add_on_exit();
  rule.set_exit_code(code);
  rule.set_action(action);
}

}  // namespace

TEST_CASE("an item that waits for its next attempt does not get it when fail_fast ends the plan") {
  array_fixture on;
  auto document = document_of({{"array", 2}, {"other", 0}});
  document.mutable_steps(0)->mutable_task()->mutable_retry()->set_max_attempts(2);
  document.mutable_steps(0)->mutable_task()->mutable_fan_out()->set_max_failures(1);
  on.create(document);
  REQUIRE(on.lease().size() == 3);
  on.exit_with("array[0]", 1);
  on.exit_with("other", 1);
  on.now += 10'000;
  on.tick_all();
  CHECK(on.lease().empty());
  on.complete("array[1]");
  // Nothing was left to start, so that its items say how it ends: one may fail.
  CHECK(on.state("array") == v1::TASK_STATE_COMPLETED);
  CHECK(on.items_of("array").failed() == 1);
  CHECK(on.plan_state() == v1::PLAN_STATE_FAILED);
}

TEST_CASE("an array whose items complete after it was canceled has completed") {
  array_fixture on;
  on.create(document_of({{"array", 2}}));
  REQUIRE(on.lease().size() == 2);
  on.cancel();
  on.tick_all();
  on.complete("array[0]");
  on.complete("array[1]");
  CHECK(on.state("array") == v1::TASK_STATE_COMPLETED);
  CHECK(on.plan_state() == v1::PLAN_STATE_COMPLETED);
}

TEST_CASE("an item that comes back after its plan was canceled is not given to another worker") {
  core_limits limits;
  limits.sweep_steps_max = 1;
  array_fixture on{limits};
  on.create(document_of({{"first", 0}, {"second", 0}, {"array", 2}}));
  on.tick_all();
  on.lease();
  on.lease();
  REQUIRE(on.state("array") == v1::TASK_STATE_RUNNING);
  on.cancel();
  REQUIRE_FALSE(on.status("array[0]").cancel_requested());  // the sweep has only begun
  auto said = on.report("array[0]");
  said.mutable_returned()->set_is_untouched(true);
  on.say(said);
  CHECK(on.lease().empty());
  on.tick_all();
  CHECK(on.state("array[0]") == v1::TASK_STATE_CANCELED);
}

TEST_CASE("when an item ends the plan nothing else starts, although other items are still being stopped") {
  array_fixture on;
  auto document = document_of({{"array", 2}, {"next", 0}});
  add_exit_rule(*document.mutable_steps(0), 5, v1::ExitRule::ACTION_COMPLETE_PLAN);
  on.create(document);
  REQUIRE(on.lease(2) == names{"array[0]", "array[1]"});
  on.exit_with("array[0]", 5);
  CHECK(on.state("next") == v1::TASK_STATE_SKIPPED);
  on.tick_all();
  CHECK(on.lease().empty());
  SECTION("the other item confirms") {}
  SECTION("somebody cancels the plan, too") { on.control(v1::ControlPlan::ACTION_CANCEL_ALL); }
  on.tick_all();
  on.confirm_cancel("array[1]");
  CHECK(on.state("array") == v1::TASK_STATE_COMPLETED);
  CHECK(on.plan_state() == v1::PLAN_STATE_COMPLETED);
}

TEST_CASE("an exit rule of a `finally` array stops no other items after another `finally` step has failed the plan") {
  array_fixture on;
  auto document = document_of({{"work", 0}, {"check", 0}, {"array", 2}});
  for (const int last : {1, 2}) test::make_finally(*document.mutable_steps(last));
  document.mutable_steps(1)->set_fails_plan(true);
  add_exit_rule(*document.mutable_steps(2), 5, v1::ExitRule::ACTION_COMPLETE);
  on.create(document);
  on.lease();
  on.complete("work");
  REQUIRE(on.lease().size() == 3);
  on.exit_with("check", 1);
  on.exit_with("array[0]", 5);
  on.tick_all();
  CHECK_FALSE(on.status("array[1]").cancel_requested());
  on.complete("array[1]");
  CHECK(on.state("array") == v1::TASK_STATE_COMPLETED);
  CHECK(on.plan_state() == v1::PLAN_STATE_FAILED);
}

TEST_CASE("a retry runs all items of a `finally` array again, and of others those that did not end well") {
  array_fixture on;
  auto document = document_of({{"array", 2}, {"last", 2}}, v1::FAILURE_POLICY_CONTINUE);
  test::make_finally(*document.mutable_steps(1));
  on.create(document);
  for (const char* const name : {"array", "last"}) {
    REQUIRE(on.lease().size() == 2);
    on.complete(std::string{name} + "[0]");
    on.exit_with(std::string{name} + "[1]", 1);
  }
  REQUIRE(on.plan_state() == v1::PLAN_STATE_FAILED);
  REQUIRE(is_ok(on.retry().status()));
  on.tick_all();
  CHECK(on.lease() == names{"array[1]"});
  on.complete("array[1]");
  CHECK(on.lease() == names{"last[0]", "last[1]"});
}

TEST_CASE("a retry keeps a step that was allowed to fail, also if an exit rule said so") {
  array_fixture on;
  auto document = document_of({{"allowed", 0}, {"other", 0}}, v1::FAILURE_POLICY_CONTINUE);
  document.mutable_steps(0)->set_allow_failure(true);
  add_exit_rule(*document.mutable_steps(0), 5, v1::ExitRule::ACTION_FAIL);
  on.create(document);
  on.lease();
  on.exit_with("allowed", 5);
  on.exit_with("other", 1);
  REQUIRE(is_ok(on.retry().status()));
  on.tick_all();
  CHECK(on.lease() == names{"other"});
}

TEST_CASE("an array that completes while its plan is paused is not parked any more") {
  array_fixture on;
  auto document = document_of({{"array", 2}, {"other", 0}});
  document.mutable_steps(0)->mutable_task()->mutable_fan_out()->set_max_failures(1);
  on.create(document);
  REQUIRE(on.lease().size() == 3);
  on.complete("array[0]");
  auto said = on.report("array[1]");
  said.mutable_returned()->set_is_untouched(true);
  on.say(said);
  on.pause();
  REQUIRE(on.lease().empty());
  REQUIRE(on.tables.size(table::plan_parked) == 1);
  on.cancel_step("array[1]");
  CHECK(on.state("array") == v1::TASK_STATE_COMPLETED);
  CHECK(on.tables.size(table::plan_parked) == 0);
}
