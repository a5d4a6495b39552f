#include "core/explain/explain_sub_plans.hpp"

#include <string>
#include <utility>

#include "base/time_text.hpp"
#include "core/records/record_reader.hpp"

namespace hive::core::views {
namespace {

void replace_explanation(v1::ExplainTaskResponse& answer, std::string summary) {
  answer.set_summary(std::move(summary));
  answer.clear_details();
}

void explain_running_sub_plan(const table_reader& tables, const v1::TaskStatus& status,
                              v1::ExplainTaskResponse& answer) {
  const plan_id id{status.sub_plan().plan_id()};
  const auto plan = read_plan_status(tables, id.value);
  const auto spec = read_plan(tables, id.value);
  if (!plan || !spec || status.sub_plan().attempt() != status.attempt()) {
    const auto outer = read_plan_status(tables, status.plan_id());
    return replace_explanation(answer, outer && outer->state() == v1::PLAN_STATE_PAUSED
                                           ? "The step starts its sub-plan when its own plan is resumed."
                                           : "The step is starting its sub-plan.");
  }
  replace_explanation(answer, "Running the sub-plan '" + spec->name() + "', which is " + name_of(plan->state()) + ": " +
                                  std::to_string(plan->steps_final()) + " of " + std::to_string(spec->step_count()) +
                                  " steps have ended.");
  if (status.sub_plan().stop_reason() != v1::REASON_UNSPECIFIED)
    answer.add_details("The step ends (" + name_of(status.sub_plan().stop_reason()) +
                       ") when the sub-plan has stopped.");
}

void explain_signal_wait(const table_reader& tables, const v1::TaskStatus& status, std::int64_t now_unix_ms,
                         v1::ExplainTaskResponse& answer) {
  const auto step = read_step(tables, status.plan_id(), status.step_index());
  const std::string name = step ? step->wait().signal() : std::string{};
  replace_explanation(answer, "Waiting for the signal '" + name + "'.");
  answer.add_details("Send it with hivectl task signal " + to_string(plan_id{status.plan_id()}) + " " + name + ".");
  if (const auto due = status.due_unix_ms(); due != 0)
    answer.add_details("The wait times out at " + format_time(due) + " (" + format_wait(due, now_unix_ms) + ").");
}

void explain_plan_origin(const table_reader& tables, task_id id, const v1::TaskStatus& status,
                         v1::ExplainTaskResponse& answer) {
  const auto spec = read_plan(tables, id.value);
  if (!spec) return;
  if (spec->rerun_of_plan_id() != 0)
    answer.add_details("The plan is a rerun of " + to_string(plan_id{spec->rerun_of_plan_id()}) + ".");
  if (spec->parent_step_id() == 0) return;
  if (is_final_state(status.state())) answer.clear_details();  // they advise a retry
  answer.add_details("This is the sub-plan of step " + to_string(task_id{spec->parent_step_id()}) + " in plan " +
                     to_string(plan_id{spec->parent_plan_id()}) + ", and is canceled and retried through that plan.");
}

/// For a step that has failed more than once in a plan whose `finally` steps have run.
void explain_removed_set_up(const table_reader& tables, const v1::TaskStatus& status, v1::ExplainTaskResponse& answer) {
  const auto plan = read_plan_status(tables, status.plan_id());
  if (!plan || plan->finally_steps() == 0 || !is_final_state(plan->state())) return;
  const auto step = read_step(tables, status.plan_id(), status.step_index());
  if (!step || step->is_finally() || step->needs().empty()) return;
  answer.add_details(
      "If a `finally` step removed what an earlier step set up, a retry cannot help: use hivectl plan rerun " +
      to_string(plan_id{status.plan_id()}) + " --from STEP with that earlier step.");
}

}  // namespace

void explain_sub_plans(const table_reader& tables, task_id id, const v1::TaskStatus& status, std::int64_t now_unix_ms,
                       v1::ExplainTaskResponse& answer) {
  if (status.is_plan_parent()) explain_plan_origin(tables, id, status, answer);
  if (status.state() == v1::TASK_STATE_FAILED && status.plan_id() != 0 && status.attempt() > 1)
    explain_removed_set_up(tables, status, answer);
  if (status.reason() == v1::REASON_WAITS_FOR_SIGNAL) explain_signal_wait(tables, status, now_unix_ms, answer);
  if (status.reason() == v1::REASON_SUB_PLAN) explain_running_sub_plan(tables, status, answer);
  if (status.sub_plan().plan_id() != 0)
    answer.add_details("See its sub-plan with hivectl plan explain " + to_string(plan_id{status.sub_plan().plan_id()}) +
                       ".");
  if (status.reused_task_id() != 0) {
    replace_explanation(answer, "Reused from " + to_string(task_id{status.reused_task_id()}) + ", which is " +
                                    name_of(status.state()) + "; it did not run again.");
  }
}

}  // namespace hive::core::views
