#include "core/sub_plans/sub_plans.hpp"

#include <algorithm>
#include <vector>

#include "core/admission/family_load.hpp"
#include "core/attempts/repetition.hpp"
#include "core/families/throttling.hpp"
#include "core/plans/plan_changes.hpp"
#include "core/plans/plan_rules.hpp"
#include "core/records/record_reader.hpp"
#include "core/scope/array_rows.hpp"
#include "core/state/row_budget.hpp"
#include "core/state/task_at_work.hpp"
#include "core/sub_plans/sub_plan_record.hpp"
#include "core/tasks/sub_plan_task.hpp"

namespace hive::core {
namespace {

/// Whether the step's plan, which may be on its way to its end, still lets it run.
bool is_still_wanted(const context& on, const plan_record& outer, const v1::TaskStatus& status) {
  return may_still_run(outer, is_item(status) ? require_step(on, step_task(outer, status.step_index())) : status);
}

/// The step is about to leave the state `running`. Returns why it was being stopped, if it was.
v1::Reason leave_running(context& on, task_id id, v1::TaskStatus& status) {
  on.tables.erase(table::sub_plan, running_key(status, id));
  count_sub_plan_start(on, id, status, false);
  const v1::Reason reason = status.sub_plan().stop_reason();
  status.mutable_sub_plan()->clear_stop_reason();
  return reason;
}

void end_stopped(context& on, task_id id, v1::TaskStatus& status, v1::Reason reason) {
  const stored_text text = reason_text_of(status);
  if (reason == v1::REASON_RUN_TIMEOUT)
    return fail_attempt(on, id, status, {reason, text, may_retry_out_of_time(on, id, status), false});
  const bool is_failure = is_timeout(reason) || reason == v1::REASON_INTERNAL_ERROR;
  finish_task(on, id, status, {is_failure ? v1::TASK_STATE_FAILED : v1::TASK_STATE_CANCELED, reason, text});
}

void end_attempt_with(context& on, task_id id, v1::TaskStatus& status, const plan_record& plan) {
  const v1::Reason stop = leave_running(on, id, status);
  const bool is_completed = plan.status.state() == v1::PLAN_STATE_COMPLETED;
  if (const result<void> taken = take_sub_plan_result(on, plan.id, id, status); !taken)
    return fail_attempt(on, id, status, {v1::REASON_SUB_PLAN_FAILED, hive_text(taken.failure()), false, false});
  // Work that was finished in time counts, but no further round may follow it.
  const bool is_done_in_time =
      is_completed && !require_plan_step(on, plan_id{status.plan_id()}, status.step_index()).has_repeat();
  if (stop != v1::REASON_UNSPECIFIED && !is_done_in_time) return end_stopped(on, id, status, stop);
  if (is_completed) {
    if (!end_round(on, id, status)) finish_task(on, id, status, {v1::TASK_STATE_COMPLETED, v1::REASON_UNSPECIFIED});
    return;
  }
  const stored_text text = hive_text("its sub-plan " + to_string(plan.status.state()), "sub_plan")
                               .followed_by(": ", reason_text_of(plan.status));
  fail_attempt(on, id, status, {v1::REASON_SUB_PLAN_FAILED, text, may_retry(on, id, status, true), false});
}

/// Whether a cancel or a pause that has not reached the step yet keeps it from creating its sub-plan.
bool meets_early_stop(context& on, task_id id, v1::TaskStatus& status, const plan_record& outer, bool is_staged) {
  if (const v1::Array array = is_item(status) ? read_array(on.tables, status.array_id()) : v1::Array{};
      array.sweep() == v1::Array::SWEEP_CANCEL) {
    stop_sub_plan(on, id, status, array.ending().reason(), {});  // as the sweep is about to
    return true;
  }
  const ancestor_stop stop = stop_above(on, outer, status);
  if (stop == ancestor_stop::none || (stop == ancestor_stop::pause && is_staged)) return false;
  arm_ancestor_check(on, outer.id);
  return true;
}

/// The attempt has no running sub-plan yet. `has_turn`: its family has throttled it, and now lets it go on.
void begin_or_give_up(context& on, task_id id, v1::TaskStatus& status, const plan_record& outer, bool is_staged,
                      bool has_turn) {
  if (status.sub_plan().stop_reason() != v1::REASON_UNSPECIFIED || !is_still_wanted(on, outer, status)) {
    if (is_staged) drop_sub_plan(on, status);
    const v1::Reason stop = leave_running(on, id, status);
    if (stop != v1::REASON_UNSPECIFIED) return end_stopped(on, id, status, stop);
    const bool is_canceled = outer.status.state() == v1::PLAN_STATE_CANCELING;
    return end_stopped(on, id, status, is_canceled ? cancel_reason_of(outer) : v1::REASON_PLAN_FAILED);
  }
  if (outer.status.state() == v1::PLAN_STATE_PAUSED && !is_staged) return;
  if (meets_early_stop(on, id, status, outer, is_staged)) return;
  if (must_postpone_copy(on)) return arm_timer(on, postponed_until(on), timer_kind::sub_plan, id.value);
  if (!is_staged && !has_turn && throttle_sub_plan(on, id, status)) return;
  const result<void> started = start_sub_plan(on, outer, id, status);
  if (started) return;
  leave_running(on, id, status);
  const error& why = started.failure();
  const stored_text text =
      hive_text("its sub-plan could not start: " + why.message, "start," + hive::to_string(why.code));
  fail_attempt(on, id, status, {v1::REASON_SUB_PLAN_FAILED, text, false, false});
}

void cancel_sub_plan(context& on, plan_record& plan, v1::Reason why, const stored_text& text, bool is_whole) {
  const bool cuts_short = is_whole && can_cut_short(plan);
  if (plan.status.state() == v1::PLAN_STATE_CANCELING && !cuts_short) return;
  if (cuts_short) plan.status.set_is_cut_short(true);
  const bool is_late = is_timeout(why) || why == v1::REASON_PLAN_DEADLINE;
  begin_canceling(on, plan, is_late ? v1::REASON_PLAN_DEADLINE : v1::REASON_CANCELED_BY_CLIENT, text);
  settle(on, plan);
  store_plan(on, plan);
}

/// Passes on to a sub-plan that has not ended what has happened to its step and to the plan above.
void steer(context& on, const v1::TaskStatus& status, const plan_record& outer, plan_record& plan) {
  const v1::PlanState state = plan.status.state();
  if (const v1::Reason stop = status.sub_plan().stop_reason(); stop != v1::REASON_UNSPECIFIED)
    return cancel_sub_plan(on, plan, stop, reason_text_of(status), outer.status.is_cut_short());
  if (outer.status.state() == v1::PLAN_STATE_FAILING && !is_still_wanted(on, outer, status)) {
    const stored_text text = hive_text("the plan above it is failing", "outer");
    if (state == v1::PLAN_STATE_WAITING) return cancel_sub_plan(on, plan, v1::REASON_PLAN_FAILED, text, false);
    if (is_releasing(state) && !plan.status.is_finishing()) {
      begin_failing(on, plan, v1::REASON_PLAN_FAILED, text);
      settle(on, plan);
      return store_plan(on, plan);
    }
  }
  if (outer.status.state() != v1::PLAN_STATE_PAUSED) {
    if (plan.status.is_paused_by_parent()) control_plan(on, plan, v1::ControlPlan::ACTION_RESUME, {});
  } else if (state == v1::PLAN_STATE_RUNNING) {
    control_plan(on, plan, v1::ControlPlan::ACTION_PAUSE, hive_text("the plan above it is paused", "outer"));
    plan.status.set_is_paused_by_parent(true);
    store_plan(on, plan);
  }
}

/// Compares a step with its sub-plan and with the plan above, and does what is due. Harmless at any time.
void reconcile(context& on, task_id id, bool has_turn = false) {
  auto status = load_status(on, id);
  if (!status || status->reason() != v1::REASON_SUB_PLAN) return;
  const working_on step{on, id};
  const plan_record outer = load_plan(on, plan_id{status->plan_id()}).value();
  auto plan = load_plan(on, plan_id{status->sub_plan().plan_id()});
  if (!plan || status->sub_plan().attempt() != status->attempt())
    return begin_or_give_up(on, id, *status, outer, plan && plan->status.state() == v1::PLAN_STATE_STAGED, has_turn);
  if (!is_final(plan->status.state())) return steer(on, *status, outer, *plan);
  // The step gets a copy of the result. One that is being stopped must end all the same.
  if (on.is_space_short && status->sub_plan().stop_reason() == v1::REASON_UNSPECIFIED &&
      on.tables.get(table::task_result, plan_key(plan->id)).value_or("").size() > small_result_bytes)
    return arm_timer(on, postponed_until(on), timer_kind::sub_plan, id.value);
  end_attempt_with(on, id, *status, *plan);
}

void sweep_running(context& on, plan_id plan, std::uint64_t from) {
  const std::size_t count_max = std::max<std::uint32_t>(1, on.state.limits.sweep_steps_max);
  const std::vector<task_id> steps = read_running_sub_plans(on, plan, from, count_max + 1);
  std::size_t done = 0;
  while (done < std::min(steps.size(), count_max) && (done == 0 || !is_budget_spent(on))) reconcile(on, steps[done++]);
  if (done < steps.size()) arm_timer(on, on.now, timer_kind::sub_plan_sweep, steps[done].value, plan_key(plan));
}

}  // namespace

void abandon_sub_plan(context& on, task_id id, v1::TaskStatus& status) {
  if (status.reason() != v1::REASON_SUB_PLAN) return;
  const auto plan = views::read_plan_status(on.tables, status.sub_plan().plan_id());
  if (plan && plan->state() == v1::PLAN_STATE_STAGED) drop_sub_plan(on, status);
  leave_running(on, id, status);
}

void on_sub_plan_ended(context& on, task_id step) { reconcile(on, step); }

void resume_sub_plan(context& on, task_id step) { reconcile(on, step, /*has_turn=*/true); }

void on_sub_plan_timer(context& on, timer_kind kind, std::uint64_t id, std::string_view value) {
  if (kind == timer_kind::sub_plan_sweep) return sweep_running(on, plan_id{read_u64(value, 0)}, id);
  auto dropped = load_plan(on, plan_id{id});
  if (!dropped) return reconcile(on, task_id{id});
  if (dropped->status.state() != v1::PLAN_STATE_STAGED) return purge_plan(on, dropped->id);
  if (dropped->status.sweep() == v1::PlanStatus::SWEEP_UNSPECIFIED) drop_staged(on, *dropped);
}

}  // namespace hive::core
