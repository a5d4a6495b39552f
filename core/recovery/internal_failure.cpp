#include "core/recovery/internal_failure.hpp"

#include "core/plans/plan_changes.hpp"
#include "core/records/record_reader.hpp"
#include "core/state/plan_record.hpp"
#include "core/sub_plans/sub_plans.hpp"
#include "core/tasks/array_task.hpp"
#include "core/tasks/stopping.hpp"
#include "core/tasks/sub_plan_task.hpp"

namespace hive::core {
namespace {

ending internal_ending() {
  return {v1::TASK_STATE_FAILED, v1::REASON_INTERNAL_ERROR,
          hive_text("hive hit an internal error; the leader's log has the details"), /*is_revoked=*/true};
}

bool is_running_array(const v1::TaskStatus& status) { return status.is_array() && is_held(status.state()); }

plan_id running_sub_plan(const context& on, const v1::TaskStatus& status) {
  if (status.reason() != v1::REASON_SUB_PLAN) return {};
  const plan_id id{status.sub_plan().plan_id()};
  const auto plan = views::read_plan_status(on.tables, id.value);
  return plan && !is_final(plan->state()) && plan->state() != v1::PLAN_STATE_STAGED ? id : plan_id{};
}

void fail_plan_in_order(context& on, plan_id id, const ending& how) {
  auto plan = load_plan(on, id);
  if (!plan || is_final(plan->status.state())) return;
  if (plan->status.is_finishing()) plan->status.set_is_cut_short(true);
  begin_canceling(on, *plan, how.reason, how.text);
  settle(on, *plan);
  store_plan(on, *plan);
}

/// Ends the plan's own record. Its spec is not required, because that may be the row that is missing.
void fail_plan_record(context& on, plan_id id, const ending& how) {
  auto status = views::read_plan_status(on.tables, id.value);
  if (!status || is_final(status->state())) return;
  plan_record plan{id, views::read_plan(on.tables, id.value).value_or(v1::PlanSpec{}), *std::move(status),
                   on.state.undo.mark()};
  set_plan_state(on, plan, v1::PLAN_STATE_FAILED);
  plan.status.set_reason(how.reason);
  set_reason_text(plan.status, how.text);
  plan.status.set_finished_unix_ms(on.now);
  plan.status.set_is_cut_short(true);
  plan.status.clear_deadline_unix_ms();
  plan.status.clear_sweep();
  plan.status.clear_sweep_next();
  plan.status.clear_releases_open();
  emit_plan(on, event_name::plan_failed, plan, how.text);
  store_plan(on, plan);
}

}  // namespace

bool is_failing_internally(const context& on, task_id id) {
  const auto status = load_status(on, id);
  if (!status || is_final(status->state())) return true;
  v1::Reason reason = status->sub_plan().stop_reason();
  if (status->is_plan_parent())
    reason = views::read_plan_status(on.tables, id.value).value_or(v1::PlanStatus{}).reason();
  if (is_running_array(*status)) reason = read_array(on.tables, status->array_id()).ending().reason();
  return reason == v1::REASON_INTERNAL_ERROR;
}

bool fail_in_order(context& on, task_id id) {
  auto status = load_status(on, id);
  if (!status || is_final(status->state())) return true;
  const ending how = internal_ending();
  if (status->is_plan_parent()) {
    fail_plan_in_order(on, id, how);
  } else if (is_running_array(*status)) {
    cancel_array(on, id, *status, {how, /*is_canceling=*/true});
  } else if (running_sub_plan(on, *status).is_set()) {
    stop_sub_plan(on, id, *status, how.reason, how.text);
  } else {
    abandon_sub_plan(on, id, *status);
    finish_task(on, id, *status, how);
  }
  return is_failing_internally(on, id);
}

plan_id fail_alone(context& on, task_id id) {
  auto status = load_status(on, id);
  if (!status || is_final(status->state())) return {};
  const ending how = internal_ending();
  const plan_id sub_plan = running_sub_plan(on, *status);
  abandon_sub_plan(on, id, *status);
  if (status->is_plan_parent()) fail_plan_record(on, id, how);
  if (is_running_array(*status)) stop_array(on, *status, {how, /*is_canceling=*/true});
  auto plan = is_item(*status) || status->plan_id() == 0 ? std::nullopt : load_plan(on, plan_id{status->plan_id()});
  if (!plan) {
    end_task(on, id, *status, how);
    return sub_plan;
  }
  on.tables.erase(table::plan_parked, step_key(plan->id, status->step_index()));
  on.tables.erase(table::plan_waiting, step_key(plan->id, status->step_index()));
  end_step(on, *plan, status->step_index(), *status, how);
  store_plan(on, *plan);
  return sub_plan;
}

task_id fail_status_only(context& on, task_id id) {
  auto status = load_status(on, id);
  if (!status || is_final(status->state())) return {};
  const ending how = internal_ending();
  if (status->is_plan_parent()) fail_plan_record(on, id, how);
  if (is_held(status->state())) revoke(on, id, *status, how.reason);
  transition(on, id, *status, how.state, how.reason, how.text);
  status->set_finished_unix_ms(on.now);
  emit_task(on, event_name::task_failed, id, *status, {.message = how.text});
  store_status(on, id, *status);
  // The timer finds the real end of the retention, and ignores steps and items.
  if (!status->is_sub_plan()) arm_timer(on, on.now, timer_kind::retention, id.value);
  return status->parent().is_detached() ? task_id{} : task_id{status->parent().task_id()};
}

}  // namespace hive::core
