#include "core/requests/item_retry.hpp"

#include <string>
#include <utility>
#include <vector>

#include "core/admission/request_advice.hpp"
#include "core/arrays/arrays.hpp"
#include "core/attempts/parking.hpp"
#include "core/journal/journal.hpp"
#include "core/plans/plan_changes.hpp"
#include "core/plans/plan_rules.hpp"
#include "core/records/resolvable_steps.hpp"
#include "core/requests/task_rules.hpp"
#include "core/state/plan_record.hpp"
#include "core/tasks/array_task.hpp"
#include "core/tasks/task_rows.hpp"
#include "core/tasks/uniqueness.hpp"

namespace hive::core {
namespace {

error cannot_retry(std::string why) { return {errc::failed_precondition, std::move(why), {}}; }

bool is_retryable_item(const v1::TaskStatus& status) {
  return is_item(status) && (status.state() == v1::TASK_STATE_FAILED || status.state() == v1::TASK_STATE_CANCELED);
}

/// Whether an earlier retry of the array, or of its plan, is going to start this failed item.
bool is_about_to_rerun(const v1::Array& row, const v1::TaskStatus& head, std::uint32_t index) {
  if (is_final(head.state()) || (head.state() == v1::TASK_STATE_RUNNING && row.has_ending())) return false;
  return head.state() != v1::TASK_STATE_RUNNING || (row.again_left() != 0 && index >= row.again_next());
}

std::optional<error> check_step_may_reopen(const context& on, task_id id, const v1::TaskStatus& step) {
  const auto plan = load_plan(on, plan_id{step.plan_id()});
  if (!plan || is_hidden(*plan)) return no_such_task(id);
  const v1::PlanState state = plan->status.state();
  if (state == v1::PLAN_STATE_COMPLETED) {
    // Its step has taken the result, so nothing would wait for the sub-plan or cancel it.
    if (plan->spec.parent_step_id() != 0) {
      return cannot_retry("its sub-plan has completed: use hivectl plan rerun " +
                          to_string(plan_id{plan->spec.root_plan_id()}) + " --from STEP");
    }
    const v1::TaskStatus parent = require_step(on, plan->id);
    if (auto replaced = check_journal_retry(on, plan->id, parent)) return replaced;
    if (!parent.has_limits()) return std::nullopt;
    return cannot_retry("its plan has completed and must take its limits again: retry the plan");
  }
  if (!is_releasing(state)) {
    return cannot_retry("its plan is " + to_string(state) + ": retry the plan" +
                        (is_final(state) ? "" : " when it has ended"));
  }
  // The dependents that still wait must count this step again, in this command.
  std::vector<std::uint32_t> dependents;
  const bool is_busy = plan->status.sweep() != v1::PlanStatus::SWEEP_UNSPECIFIED || plan->status.releases_open() != 0 ||
                       (plan->status.is_finishing() && !is_finally(*plan, step.step_index())) ||
                       read_dependents(on, *plan, {step.step_index()}, on.state.limits.release_steps_max, dependents);
  if (is_busy) return cannot_retry("its plan is busy with other steps: retry the plan when it has ended");
  return std::nullopt;
}

/// Takes back the completion of a step. Dependents that have not begun wait for it again; all others are untouched.
std::optional<error> reopen_step(context& on, const v1::TaskStatus& step) {
  plan_record plan = load_plan(on, plan_id{step.plan_id()}).value();
  std::vector<std::uint32_t> dependents;
  if (is_final(plan.status.state())) {
    v1::TaskStatus parent = require_step(on, plan.id);
    if (auto taken = retake_unique_key(on, plan.id, parent)) return taken;
    reopen_plan(on, plan, parent, {});  // without limits, it has nothing to wait for
  } else {
    read_dependents(on, plan, {step.step_index()}, on.state.limits.release_steps_max, dependents);
  }
  for (const std::uint32_t index : dependents) {
    v1::TaskStatus dependent = require_step(on, step_task(plan, index));
    if (dependent.state() != v1::TASK_STATE_BLOCKED || dependent.reason() != v1::REASON_DEPENDENCIES) continue;
    dependent.set_unmet_needs(dependent.unmet_needs() + 1);
    store_status(on, step_task(plan, index), dependent);
  }
  count_final_step(on, plan, step, /*is_revived=*/true);
  store_plan(on, plan);
  mark_reopened(on, step);
  return std::nullopt;
}

/// Prepares a final array for open_again(). A refusal has changed nothing.
std::optional<error> readmit_array(context& on, task_id id, v1::TaskStatus& head) {
  if (head.plan_id() == 0) return retake_unique_key(on, id, head);
  if (head.state() == v1::TASK_STATE_COMPLETED) return reopen_step(on, head);
  if (const auto refusal = readmit_step(on, id, head)) return to_error(refusal->status());
  return std::nullopt;
}

void open_again(context& on, task_id id, v1::TaskStatus& head) {
  // A completed task can only go back to blocked.
  if (head.state() == v1::TASK_STATE_COMPLETED)
    transition(on, id, head, v1::TASK_STATE_BLOCKED, v1::REASON_DEPENDENCIES);
  begin_anew(on, id, head);
  make_ready(on, id, head, v1::REASON_RETRIED_BY_CLIENT);
}

/// The item becomes the next one that its array starts. It waits there, so that max_parallel and pauses apply.
void put_item_back(context& on, task_id id, v1::TaskStatus& item, bool is_array_open) {
  array_record array = require_array(on, item.array_id());
  v1::Array& row = array.row;
  const auto index = static_cast<std::uint32_t>(id.value - array.id);
  on.tables.erase(table::array_item, item_key(array.id, item_kind::bad, index));
  on.tables.put(table::array_item, item_key(array.id, item_kind::set_aside, index), {});
  row.set_set_aside(row.set_aside() + 1);
  if (item.state() == v1::TASK_STATE_CANCELED) {
    row.set_canceled(one_less(row.canceled()));
  } else {
    row.set_failed(one_less(row.failed()));
    if (item.allows_failure()) row.set_failures_allowed(one_less(row.failures_allowed()));
  }
  if (!is_array_open) row.set_is_held_up(true);
  store_array(on, array);
  keep_last_attempt(on, item);
  transition(on, id, item, v1::TASK_STATE_BLOCKED, v1::REASON_RETRIED_BY_CLIENT);
  item.set_finished_unix_ms(0);
  forget_attempts(on, id, item);
  store_status(on, id, item);
  emit_task(on, event_name::task_blocked, id, item);
}

v1::Outcome retry_item(context& on, task_id id, v1::TaskStatus& item) {
  const v1::Array row = read_array(on.tables, item.array_id());
  const task_id head_id{row.task_id()};
  v1::TaskStatus head = require_step(on, head_id);
  if (is_about_to_rerun(row, head, static_cast<std::uint32_t>(id.value - item.array_id()))) {
    v1::Outcome outcome = accept(id, item);
    outcome.set_is_replay(true);
    return outcome;
  }
  const bool is_open = !is_final(head.state());
  if (const auto refused = is_open ? std::nullopt : readmit_array(on, head_id, head)) return refuse(*refused);
  put_item_back(on, id, item, is_open);
  if (!is_open) open_again(on, head_id, head);
  return accept(id, item);
}

}  // namespace

std::optional<error> check_item_retry(const context& on, task_id id, const v1::TaskStatus& status) {
  if (!is_item(status)) return status.plan_id() == 0 ? std::nullopt : check_step_may_reopen(on, id, status);
  const v1::Array row = read_array(on.tables, status.array_id());
  if (row.sweep() == v1::Array::SWEEP_PURGE) return no_such_task(id);
  const task_id head_id{row.task_id()};
  const v1::TaskStatus head = require_step(on, head_id);
  if (head.state() == v1::TASK_STATE_RUNNING && row.has_ending())
    return cannot_retry("the item's array is stopping: retry the array when it has ended");
  if (!is_final(head.state())) return std::nullopt;
  const bool is_completed = head.state() == v1::TASK_STATE_COMPLETED;
  if (is_completed && was_stopped(row)) return cannot_retry("another item of its array has ended the plan");
  if (head.plan_id() != 0) {
    auto refused = is_completed ? check_step_may_reopen(on, head_id, head) : check_step_may_return(on, head_id, head);
    if (refused) return refused;
  }
  if (was_stopped(row) || head.state() == v1::TASK_STATE_SKIPPED || head.not_before_unix_ms() > on.now)
    return cannot_retry("the item's array stopped before all its items had run: retry the array");
  return std::nullopt;
}

std::optional<error> check_any_retry(const context& on, task_id id, const v1::TaskStatus& status) {
  if (is_retryable_item(status) || has_completed_with_failures(on, status)) {
    if (auto refused = check_item_retry(on, id, status)) return refused;
    return check_journal_retry(on, id, status);
  }
  if (auto refused = check_task_retry(on, id, status)) return refused;
  return status.plan_id() == 0 ? std::nullopt : check_step_may_return(on, id, status);
}

v1::Outcome apply_retry(context& on, const v1::RetryTask& command) {
  const task_id id{command.task_id()};
  auto status = load_visible_status(on, id);
  if (status && status->journal().has_parking()) return retry_parked(on, id, *status);
  const std::string warning = status ? warn_of_repeated_step(on.tables, id, *status) : "";
  const auto warned = [&](v1::Outcome outcome) {
    if (is_ok(outcome.status())) add_warning(outcome, warning);
    return outcome;
  };
  if (!status || (!is_retryable_item(*status) && !has_completed_with_failures(on, *status)))
    return warned(apply_retry_task(on, command));
  if (const auto refused = check_any_retry(on, id, *status)) return refuse(*refused);
  if (is_item(*status)) return warned(retry_item(on, id, *status));
  if (const auto refused = readmit_array(on, id, *status)) return refuse(*refused);
  open_again(on, id, *status);
  return accept(id, *status);
}

}  // namespace hive::core
