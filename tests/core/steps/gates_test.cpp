// Approvals and other gates that must hold back the steps behind them, and a plan's result.
#include "core/machine/commands.hpp"
#include "core/plan_validation/gate_rules.hpp"
#include "tests/core/plans/current_plan_fixture.hpp"

using namespace hive;
using namespace hive::core;

namespace {

/// "ship" needs "build" and the approval "ask", which is skipped after a second. "tell" needs "build" and "ship".
v1::PlanDocument gated_plan() {
  v1::PlanDocument made =
      plan_fixture::document({{"build"}, {"ask"}, {"ship", {"build", "ask"}}, {"tell", {"build", "ship"}}});
  v1::PlanStepSpec& ask = *made.mutable_steps(1);
  ask.clear_task();
  ask.mutable_wait()->set_is_approval(true);
  ask.mutable_wait()->set_timeout_ms(1'000);
  ask.mutable_wait()->set_on_timeout(v1::ON_LIMIT_SKIP);
  return made;
}

/// Makes "ask" an array of approvals. Validation refuses that gate, but stored plans can have it.
v1::Command with_array_as_gate(v1::PlanDocument document) {
  current_plan_fixture::fan_out(*document.mutable_steps(1)->mutable_task(), 2, 0);
  for (const int behind : {2, 3}) document.mutable_steps(behind)->set_trigger(v1::STEP_TRIGGER_COMPLETED);
  v1::Command command = plan_fixture::create_command(document);
  for (v1::PlannedStep& planned : *command.mutable_create_plan()->mutable_steps())
    planned.mutable_step()->clear_trigger();
  return command;
}

step_names run_past_timeout(current_plan_fixture& on, const v1::Command& creation) {
  on.adopt(on.applied(creation));
  on.tick_all();
  on.now += 1'000;
  step_names ran = on.run_all();
  CHECK(on.plan_state() == v1::PLAN_STATE_COMPLETED);
  return ran;
}

/// Empty if there is none.
std::string open_gate_of(const v1::PlanDocument& document) {
  const auto step_at = [&](std::size_t i) -> const v1::PlanStepSpec& { return document.steps(static_cast<int>(i)); };
  return find_open_gate(static_cast<std::size_t>(document.steps_size()), step_at).value_or("");
}

}  // namespace

TEST_CASE("an unanswered approval holds back every step behind it, whatever else they need") {
  current_plan_fixture on;
  const v1::Command creation =
      GENERATE(false, true) ? with_array_as_gate(gated_plan()) : on.create_command(gated_plan());
  CHECK(run_past_timeout(on, creation) == step_names{"build"});
  CHECK(on.status("ship").reason() == v1::REASON_NOT_APPROVED);
  CHECK(on.status("tell").reason() == v1::REASON_NOT_APPROVED);
}

TEST_CASE("a step with a 'when' of its own runs past an unanswered approval") {
  current_plan_fixture on;
  v1::PlanDocument document = gated_plan();
  document.mutable_steps(2)->set_trigger(GENERATE(v1::STEP_TRIGGER_COMPLETED, v1::STEP_TRIGGER_NONE_FAILED,
                                                  v1::STEP_TRIGGER_ANY_COMPLETED, v1::STEP_TRIGGER_ENDED));
  CHECK(run_past_timeout(on, on.create_command(document)) == step_names{"build", "ship", "tell"});
}

TEST_CASE("all_completed runs a step only if no need was passed over") {
  current_plan_fixture on;
  v1::PlanDocument document = on.document({{"a"}, {"b"}, {"c", {"a", "b"}}});
  const bool runs = GENERATE(true, false);
  document.mutable_steps(1)->set_condition(runs ? "true" : "false");
  document.mutable_steps(2)->set_trigger(v1::STEP_TRIGGER_ALL_COMPLETED);
  CHECK(run_past_timeout(on, on.create_command(document)) == (runs ? step_names{"a", "b", "c"} : step_names{"a"}));
}

TEST_CASE("a gate that would not hold a step back is found") {
  v1::PlanDocument document = gated_plan();
  CHECK(open_gate_of(document).empty());
  v1::PlanStepSpec& gate = *document.mutable_steps(1);
  v1::PlanStepSpec& ship = *document.mutable_steps(2);
  const auto expect_open_gate = [&](const std::string& part) {
    CHECK_THAT(open_gate_of(document), Catch::StartsWith("step ship: ") && Catch::Contains(part));
  };
  SECTION("an approval with a condition") {
    gate.set_condition("params.careful");
    expect_open_gate("the approval ask is skipped by its 'if'; set 'when: all_completed'");
    ship.set_trigger(v1::STEP_TRIGGER_ALL_COMPLETED);
  }
  SECTION("an approval that may fail") {
    gate.set_allow_failure(true);
    ship.set_trigger(GENERATE(v1::STEP_TRIGGER_UNSPECIFIED, v1::STEP_TRIGGER_ALL_COMPLETED));
    expect_open_gate("allow_failure");
    ship.set_condition("steps.ask.json.approved");
  }
  SECTION("a poll that may give up") {
    gate.clear_wait();
    gate.mutable_repeat()->set_on_max(v1::ON_LIMIT_SKIP);
    expect_open_gate("on_max");
    ship.mutable_needs()->DeleteSubrange(0, 1);  // as the only need, it holds the step back
  }
  CHECK(open_gate_of(document).empty());
}

TEST_CASE("a result that cannot be evaluated fails the plan") {
  current_plan_fixture on;
  v1::PlanDocument document = on.document({{"a"}});
  document.set_result("steps.a.json.total");
  on.create(document);
  on.lease();
  on.complete("a", "not json");
  CHECK(on.plan_state() == v1::PLAN_STATE_FAILED);
  CHECK(on.task(on.plan).state() == v1::TASK_STATE_FAILED);
  CHECK(on.task(on.plan).reason() == v1::REASON_BAD_EXPRESSION);
  CHECK(on.plan_events().back() == "plan.failed");
}
