#include <string>

#include "core/admission/admission.hpp"
#include "core/admission/kept_units.hpp"
#include "core/journal/journal.hpp"
#include "core/plans/plan_changes.hpp"
#include "core/plans/plan_line.hpp"
#include "core/plans/plan_rules.hpp"
#include "core/state/plan_record.hpp"
#include "core/tasks/array_task.hpp"
#include "core/tasks/task_creation.hpp"
#include "core/tasks/task_rows.hpp"
#include "core/tasks/uniqueness.hpp"

namespace hive::core {
namespace {

v1::Outcome refuse_action(const plan_record& plan, const std::string& action) {
  return refuse(errc::failed_precondition, "the plan is " + to_string(plan.status.state()) + " and cannot be " + action,
                "action");
}

v1::Outcome pause(context& on, plan_record& plan, const stored_text& message) {
  // A pause that came from the plan above becomes the sub-plan's own, so that it outlasts a resume of that plan.
  const bool takes_over = plan.status.is_paused_by_parent();
  if (plan.status.state() == v1::PLAN_STATE_PAUSED && !takes_over) return accept_plan(plan, true);
  if (!is_releasing(plan.status.state())) return refuse_action(plan, "paused");
  set_plan_state(on, plan, v1::PLAN_STATE_PAUSED);
  plan.status.clear_is_paused_by_parent();
  set_reason_text(plan.status, message.cut(on.state.limits.reason_text_bytes_max));
  if (plan.status.sweep() == v1::PlanStatus::SWEEP_RESUME) plan.status.set_sweep(v1::PlanStatus::SWEEP_UNSPECIFIED);
  emit_plan(on, event_name::plan_paused, plan, reason_text_of(plan.status));
  store_plan(on, plan);
  return accept_plan(plan);
}

v1::Outcome unpause(context& on, plan_record& plan, const stored_text& message) {
  if (plan.status.state() == v1::PLAN_STATE_RUNNING) return accept_plan(plan, true);
  if (plan.status.state() != v1::PLAN_STATE_PAUSED) {
    if (!plan.status.is_paused()) return refuse_action(plan, "resumed");
    plan.status.clear_is_paused();  // a sub-plan that would have been paused again at its retry
    store_plan(on, plan);
    return accept_plan(plan);
  }
  set_plan_state(on, plan, v1::PLAN_STATE_RUNNING);
  set_reason_text(plan.status, {});
  emit_plan(on, event_name::plan_resumed, plan, message.cut(on.state.limits.reason_text_bytes_max));
  // A walk that is under way (start, retry) goes on and leads to the resuming of what is parked.
  if (plan.status.sweep() == v1::PlanStatus::SWEEP_UNSPECIFIED) {
    start_sweep(on, plan, v1::PlanStatus::SWEEP_RESUME);
  }
  // `finally` steps, or places, may have waited for this.
  if (plan.status.has_rules() || plan.spec.max_parallel() != 0) settle(on, plan);
  store_plan(on, plan);
  return accept_plan(plan);
}

/// `with_all`: nothing runs on, neither what runs after a cancel nor `finally` steps.
v1::Outcome cancel(context& on, plan_record& plan, const stored_text& message, bool with_all) {
  const v1::PlanState state = plan.status.state();
  const bool cuts_short = with_all && can_cut_short(plan);
  const bool is_known = state == v1::PLAN_STATE_CANCELED || (state == v1::PLAN_STATE_CANCELING && !cuts_short);
  if (is_known) return accept_plan(plan, true);
  if (is_final(state)) return refuse_action(plan, "canceled");
  plan.status.set_is_cut_short(cuts_short);
  begin_canceling(on, plan, v1::REASON_CANCELED_BY_CLIENT, message);
  settle(on, plan);
  store_plan(on, plan);
  return accept_plan(plan);
}

/// Whether a completed plan may have an array with failed items. Looking is bounded: for a very large plan, the retry's
/// sweep finds out.
bool may_have_failed_items(const context& on, const plan_record& plan) {
  constexpr std::uint32_t steps_read_max = 10'000;
  if (!plan.status.has_rules()) return false;
  if (plan.spec.step_count() > steps_read_max) return true;
  for (std::uint32_t index = 0; index < plan.spec.step_count(); ++index) {
    if (has_completed_with_failures(on, require_step(on, step_task(plan, index)))) return true;
  }
  return false;
}

bool has_work_to_retry(const context& on, const plan_record& plan) {
  const v1::PlanState state = plan.status.state();
  return is_final(state) && (state != v1::PLAN_STATE_COMPLETED || may_have_failed_items(on, plan));
}

v1::Outcome retry(context& on, plan_record& plan, const stored_text& message) {
  if (!has_work_to_retry(on, plan)) return refuse_action(plan, "retried");
  auto parent = load_status(on, plan.id);
  if (!parent) return refuse(no_such_plan(plan.id));
  if (const auto replaced = check_journal_retry(on, plan.id, *parent)) return refuse(*replaced);
  if (const auto taken = retake_unique_key(on, plan.id, *parent)) return refuse(*taken);
  if (reopen_plan(on, plan, *parent, message)) {
    start_sweep(on, plan, v1::PlanStatus::SWEEP_RETRY);
    settle(on, plan);
  }
  store_plan(on, plan);
  return accept_plan(plan);
}

void on_deadline(context& on, plan_record& plan) {
  const v1::PlanState state = plan.status.state();
  const bool is_open = is_releasing(state) || state == v1::PLAN_STATE_FAILING || state == v1::PLAN_STATE_WAITING;
  // A timer of before a retry comes too early for the deadline of now.
  if (!is_open || plan.status.deadline_unix_ms() == 0 || on.now < plan.status.deadline_unix_ms()) return;
  if (plan.status.is_finishing()) return;  // it is for the work, not for what comes behind
  begin_canceling(on, plan, v1::REASON_PLAN_DEADLINE,
                  hive_text("the plan's deadline of " + std::to_string(plan.spec.deadline_ms()) + " ms passed"));
  settle(on, plan);
  store_plan(on, plan);
}

void on_upload_timer(context& on, plan_record& plan) {
  if (plan.status.state() != v1::PLAN_STATE_STAGED || plan.status.sweep() != v1::PlanStatus::SWEEP_UNSPECIFIED) return;
  // No client can abandon a sub-plan: its step commits or drops it, however long it has to wait for space.
  const bool is_kept = plan.spec.parent_step_id() != 0;
  const std::int64_t due = due_after(is_kept ? on.now : plan.status.created_unix_ms(), on.state.limits.plan_upload_ms);
  if (on.now < due) return arm_timer(on, due, timer_kind::plan_upload, plan.id.value);  // or the limit was raised
  drop_staged(on, plan);
}

void on_sweep_timer(context& on, plan_record& plan) {
  switch (plan.status.sweep()) {
    case v1::PlanStatus::SWEEP_UNSPECIFIED:  // places may be left to fill
      if (plan.spec.max_parallel() == 0 || plan.status.state() == v1::PLAN_STATE_STAGED) return;
      settle(on, plan);
      return store_plan(on, plan);
    case v1::PlanStatus::SWEEP_DROP:
    case v1::PlanStatus::SWEEP_PURGE:
      return run_erasure(on, plan);
    default:
      break;
  }
  run_sweep(on, plan);
  settle(on, plan);
  store_plan(on, plan);
}

void on_release_timer(context& on, task_id id, std::string_view value) {
  const auto status = load_status(on, id);
  if (!status || status->plan_id() == 0) return;
  auto plan = load_plan(on, plan_id{status->plan_id()});
  if (!plan || plan->status.releases_open() == 0) return;
  plan->status.set_releases_open(plan->status.releases_open() - 1);
  if (is_releasing(plan->status.state()) || plan->status.has_rules()) {
    ended_step ended = ended_from(*status);
    ended.next_dependent = read_u32(value, 0);
    release_dependents(on, *plan, {ended});
  }
  settle(on, *plan);
  store_plan(on, *plan);
}

void start_ending(context& on, plan_record& plan, v1::PlanStatus::Sweep sweep) {
  // Some steps run all the same, and a retry under way counts what they wait for: it leads to this sweep.
  if (plan.status.has_rules() && plan.status.sweep() == v1::PlanStatus::SWEEP_RETRY) return;
  start_sweep(on, plan, sweep);
}

/// Whatever was to end the plan comes too late: only `finally` steps are left, which go on, also after a pause.
void go_on_finishing(context& on, plan_record& plan) {
  if (plan.status.state() != v1::PLAN_STATE_PAUSED) return;
  set_plan_state(on, plan, v1::PLAN_STATE_RUNNING);
  if (plan.status.sweep() == v1::PlanStatus::SWEEP_UNSPECIFIED) {
    start_sweep(on, plan, v1::PlanStatus::SWEEP_RESUME);
  }
}

}  // namespace

bool reopen_plan(context& on, plan_record& plan, v1::TaskStatus& parent, const stored_text& message) {
  const bool has_completed = plan.status.state() == v1::PLAN_STATE_COMPLETED;
  ask_for_limits(on, plan.id, parent, nullptr);
  const v1::Reason obstacle = find_plan_obstacle(on, parent);
  const bool runs = obstacle == v1::REASON_UNSPECIFIED;
  const v1::PlanState open_state = plan.status.is_paused() ? v1::PLAN_STATE_PAUSED : v1::PLAN_STATE_RUNNING;
  set_plan_state(on, plan, runs ? open_state : v1::PLAN_STATE_WAITING);
  plan.status.set_retries_items_only(has_completed);
  // A completed plan keeps its early end, because the steps that this skipped do not run.
  if (!has_completed || plan.status.early_end() == v1::PLAN_END_UNSPECIFIED) {
    plan.status.clear_reason();
    set_reason_text(plan.status, {});
    if (runs) plan.status.clear_early_end();  // else it stands until the plan begins
  }
  plan.status.clear_finished_unix_ms();
  plan.status.clear_is_finishing();
  plan.status.clear_finally_due_unix_ms();
  plan.status.clear_is_cut_short();
  arm_deadline(on, plan);
  emit_plan(on, event_name::plan_retried, plan, message.cut(on.state.limits.reason_text_bytes_max));
  if (parent.has_timeouts()) arm_total_timeout(on, plan.id, parent, require_spec_without_payload(on, plan.id));
  put_result(on, plan.id, parent, {}, {});
  if (has_completed) parent.set_progress_ppm(0);
  // A completed task can only go back to blocked.
  if (!runs || has_completed)
    transition(on, plan.id, parent, v1::TASK_STATE_BLOCKED, runs ? v1::REASON_DEPENDENCIES : obstacle);
  if (runs) {
    adopt_parent(on, plan.id, parent);
  } else {
    parent.set_finished_unix_ms(0);
    store_status(on, plan.id, parent);
  }
  return runs;
}

void begin_failing(context& on, plan_record& plan, v1::Reason reason, const stored_text& text) {
  set_plan_state(on, plan, v1::PLAN_STATE_FAILING);
  plan.status.set_reason(reason);
  set_reason_text(plan.status, text.cut(on.state.limits.reason_text_bytes_max));
  emit_plan(on, event_name::plan_failing, plan, reason_text_of(plan.status));
  start_ending(on, plan, v1::PlanStatus::SWEEP_FAIL);
}

void begin_canceling(context& on, plan_record& plan, v1::Reason reason, const stored_text& text) {
  if (plan.status.is_finishing() && !plan.status.is_cut_short()) return go_on_finishing(on, plan);
  // Nothing has run that `finally` steps could clean up after.
  if (plan.status.state() == v1::PLAN_STATE_WAITING) {
    plan.status.set_is_cut_short(true);
    leave_plan_line(on, plan.id);
  }
  set_plan_state(on, plan, v1::PLAN_STATE_CANCELING);
  if (reason == v1::REASON_CANCELED_BY_CLIENT) plan.status.clear_is_paused();
  plan.status.set_reason(reason);
  set_reason_text(plan.status, text.cut(on.state.limits.reason_text_bytes_max));
  emit_plan(on, event_name::plan_canceling, plan, reason_text_of(plan.status));
  start_ending(on, plan, v1::PlanStatus::SWEEP_CANCEL);
}

void arm_deadline(context& on, plan_record& plan) {
  plan.status.clear_deadline_unix_ms();
  if (plan.spec.deadline_ms() == 0) return;
  plan.status.set_deadline_unix_ms(due_after(on.now, plan.spec.deadline_ms()));
  arm_timer(on, plan.status.deadline_unix_ms(), timer_kind::plan_deadline, plan.id.value);
}

std::optional<error> check_parent(const context& on, task_id id) {
  const auto status = load_status(on, id);
  if (!status || is_staged_step(on, *status)) {
    return error{errc::not_found, "no task " + hive::to_string(id), "parent_task_id"};
  }
  const auto unfit = [&](const std::string& why) {
    return error{errc::failed_precondition, "task " + hive::to_string(id) + " cannot be the parent of a plan: " + why,
                 "parent_task_id"};
  };
  if (status->is_plan_parent()) return unfit("it already has a plan");
  if (status->has_delayed_message()) return unfit("it is a delayed message");
  if (status->is_array() || status->array_id() != 0) return unfit("it is an array or an item of one");
  if (status->plan_id() != 0) return unfit("it is a step of plan " + hive::to_string(task_id{status->plan_id()}));
  if (is_final(status->state())) return unfit("it is " + to_string(status->state()));
  if (status->reason() == v1::REASON_RESTARTING || status->reason() == v1::REASON_BACKFILL)
    return unfit("it is waiting for another task to end");
  if (is_held(status->state()) && status->worker_id() != 0) return unfit("a worker is executing it");
  const v1::JournalStatus& journal = status->journal();
  if (journal.is_active() || journal.has_copy() || journal.is_reopening())
    return unfit("it is a durable function that has begun");
  return std::nullopt;
}

void adopt_parent(context& on, task_id id, v1::TaskStatus& status) {
  // A task that was made for itself holds no limits as a parent.
  const bool has_limits = status.is_plan_parent() && status.has_limits();
  if (is_held(status.state())) free_units(on, status);
  status.set_is_plan_parent(true);
  if (status.state() == v1::TASK_STATE_RUNNING) {  // driven by hand so far
    status.set_reason(v1::REASON_PLAN);
    status.set_has_limits(false);
    release_kept_units(on, id, status);
    return store_status(on, id, status);
  }
  transition(on, id, status, v1::TASK_STATE_RUNNING, v1::REASON_PLAN);
  release_kept_units(on, id, status);
  status.set_has_limits(has_limits);
  if (has_limits) take_units(on, status);
  status.set_attempt(status.attempt() + 1);
  status.set_leased_unix_ms(on.now);
  status.set_started_unix_ms(on.now);
  status.set_finished_unix_ms(0);
  status.set_cancel_requested(false);
  store_status(on, id, status);
  emit_task(on, event_name::task_started, id, status);
}

v1::Outcome control_plan(context& on, plan_record& plan, v1::ControlPlan::Action action, const stored_text& message) {
  switch (action) {
    case v1::ControlPlan::ACTION_PAUSE:
      return pause(on, plan, message);
    case v1::ControlPlan::ACTION_RESUME:
      return unpause(on, plan, message);
    case v1::ControlPlan::ACTION_CANCEL:
      return cancel(on, plan, message, false);
    case v1::ControlPlan::ACTION_CANCEL_ALL:
      return cancel(on, plan, message, true);
    case v1::ControlPlan::ACTION_RETRY:
      return retry(on, plan, message);
    default:
      break;
  }
  return refuse(errc::invalid_argument, "unknown action " + std::to_string(static_cast<int>(action)), "action");
}

std::optional<error> check_plan_retry(const context& on, plan_id id, const v1::TaskStatus& parent) {
  const auto plan = load_plan(on, id);
  if (!plan || is_hidden(*plan)) return no_such_plan(id);
  if (plan->spec.parent_step_id() != 0) return belongs_to_step(on, id, "retried");
  if (!has_work_to_retry(on, *plan)) return to_error(refuse_action(*plan, "retried").status());
  return check_journal_retry(on, id, parent);
}

v1::Outcome apply_control_plan(context& on, const v1::ControlPlan& command) {
  auto plan = load_plan(on, plan_id{command.plan_id()});
  if (!plan || is_hidden(*plan)) return refuse(no_such_plan(plan_id{command.plan_id()}));
  const v1::ControlPlan::Action action = command.action();
  const bool is_cancel = action == v1::ControlPlan::ACTION_CANCEL || action == v1::ControlPlan::ACTION_CANCEL_ALL;
  if (plan->spec.parent_step_id() != 0 && (is_cancel || action == v1::ControlPlan::ACTION_RETRY))
    return refuse(belongs_to_step(on, plan->id, is_cancel ? "canceled" : "retried"));
  // Below a paused plan, it goes on only with that one.
  if (plan->spec.parent_step_id() != 0 && action == v1::ControlPlan::ACTION_RESUME &&
      plan->status.state() == v1::PLAN_STATE_PAUSED)
    arm_timer(on, on.now, timer_kind::sub_plan, plan->spec.parent_step_id());
  return control_plan(on, *plan, action, user_text(command.message()));
}

void cancel_plan_of_parent(context& on, plan_id id, v1::Reason reason, const stored_text& text) {
  auto plan = load_plan(on, id);
  if (!plan || is_hidden(*plan)) return;
  const v1::PlanState state = plan->status.state();
  if (is_final(state) || state == v1::PLAN_STATE_CANCELING) return;
  begin_canceling(on, *plan, reason, text);
  settle(on, *plan);
  store_plan(on, *plan);
}

bool is_finally_overdue(const context& on, const v1::TaskStatus& step) {
  const auto plan = step.plan_id() == 0 ? std::nullopt : load_plan(on, plan_id{step.plan_id()});
  return plan && plan->status.finally_due_unix_ms() != 0 && plan->status.finally_due_unix_ms() <= on.now;
}

void on_plan_timer(context& on, timer_kind kind, std::uint64_t id, std::string_view value) {
  if (kind == timer_kind::release) return on_release_timer(on, task_id{id}, value);
  auto plan = load_plan(on, plan_id{id});
  if (!plan) return;
  switch (kind) {
    case timer_kind::plan_deadline:
      return on_deadline(on, *plan);
    case timer_kind::plan_sweep:
      return on_sweep_timer(on, *plan);
    case timer_kind::plan_upload:
      return on_upload_timer(on, *plan);
    default:
      return;
  }
}

}  // namespace hive::core
