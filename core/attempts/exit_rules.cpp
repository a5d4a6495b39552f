#include "core/attempts/exit_rules.hpp"

#include <algorithm>

#include "core/scope/step_output.hpp"
#include "core/state/plan_record.hpp"
#include "core/tasks/task_transitions.hpp"

namespace hive::core {
namespace {

/// -1: it did not exit by itself, or was no process.
std::int64_t exit_code_of(const context& on, const v1::TaskStatus& status, const std::string& outcome) {
  v1::TaskResult left;
  left.set_payload(outcome);
  expr::budget cost;
  const auto code = read_output(left, type_of(on, status), "exit_code", cost);
  return code && code->is_int() ? code->as_int() : -1;
}

v1::TaskState state_after(v1::ExitRule::Action action) {
  switch (action) {
    case v1::ExitRule::ACTION_COMPLETE:
    case v1::ExitRule::ACTION_COMPLETE_PLAN:
      return v1::TASK_STATE_COMPLETED;
    case v1::ExitRule::ACTION_SKIP:
      return v1::TASK_STATE_SKIPPED;
    default:
      return v1::TASK_STATE_FAILED;
  }
}

v1::PlanEnd plan_end_of(v1::ExitRule::Action action) {
  if (action == v1::ExitRule::ACTION_COMPLETE_PLAN) return v1::PLAN_END_COMPLETED;
  return action == v1::ExitRule::ACTION_FAIL_PLAN ? v1::PLAN_END_FAILED : v1::PLAN_END_UNSPECIFIED;
}

/// The plan sees to it when it is told that the step has ended.
void mark_early_end(context& on, plan_id id, v1::PlanEnd end) {
  auto plan = load_plan(on, id);
  if (!plan || plan->status.early_end() != v1::PLAN_END_UNSPECIFIED || plan->status.is_finishing()) return;
  if (!is_releasing(plan->status.state()) && plan->status.state() != v1::PLAN_STATE_FAILING) return;
  plan->status.set_early_end(end);
  store_plan(on, *plan);
}

}  // namespace

bool end_by_exit_rule(context& on, task_id id, v1::TaskStatus& status, const std::string& outcome) {
  if (!status.has_rules() || status.cancel_requested()) return false;
  const v1::PlanStep step = require_plan_step(on, plan_id{status.plan_id()}, status.step_index());
  if (step.on_exit().empty()) return false;
  const std::int64_t code = exit_code_of(on, status, outcome);
  const auto rule = std::find_if(step.on_exit().begin(), step.on_exit().end(),
                                 [code](const v1::ExitRule& candidate) { return candidate.exit_code() == code; });
  if (rule == step.on_exit().end()) return false;
  const v1::PlanEnd end = plan_end_of(rule->action());
  if (end != v1::PLAN_END_UNSPECIFIED) mark_early_end(on, plan_id{status.plan_id()}, end);
  const stored_text text = hive_text("exit code " + std::to_string(code), "exit=" + std::to_string(code));
  finish_task(on, id, status, {state_after(rule->action()), v1::REASON_EXIT_RULE, text});
  return true;
}

}  // namespace hive::core
