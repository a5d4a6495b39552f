#include "core/families/ancestor_holds.hpp"

#include "core/plans/item_places.hpp"
#include "core/plans/plan_changes.hpp"
#include "core/tasks/array_task.hpp"

namespace hive::core {
namespace {

/// A child whose parent is being canceled is canceled too. Should it still wait after this long, it is queued again.
constexpr std::int64_t doomed_child_pause_ms = 10'000;

void park_array(context& on, const plan_record& plan, array_record& array, std::uint32_t step) {
  array.row.set_is_held_up(true);
  store_array(on, array);
  on.tables.put(table::plan_parked, step_key(plan.id, step), {});
}

/// The plan of a step or item, if a stop on its way to that plan applies to it.
std::optional<plan_record> load_stopping_plan(const context& on, const v1::TaskStatus& status) {
  auto plan = load_plan(on, plan_id{status.plan_id()});
  if (plan && stop_above(on, *plan, status) == ancestor_stop::none) plan.reset();
  return plan;
}

void check_held_plan(context& on, plan_record& plan) {
  // Every change of its state has looked at what is parked, and at the steps that have yet to start a sub-plan.
  if (plan.status.state() != v1::PLAN_STATE_RUNNING) return;
  if (stop_above(on, plan) != ancestor_stop::none) return arm_ancestor_check(on, plan.id);
  tell_sub_plans(on, plan);
  // A sweep that is under way ends by resuming what is parked.
  if (plan.status.sweep() != v1::PlanStatus::SWEEP_UNSPECIFIED) return;
  start_sweep(on, plan, v1::PlanStatus::SWEEP_RESUME);
  settle(on, plan);
  store_plan(on, plan);
}

}  // namespace

bool hold_task_for_ancestor(context& on, task_id id, v1::TaskStatus& status) {
  if (is_active_function(status)) return false;
  if (status.plan_id() == 0) {
    if (stop_above_task(on.tables, id.value, status) == ancestor_stop::none) return false;
    transition(on, id, status, v1::TASK_STATE_SCHEDULED, v1::REASON_PARENT_CANCELING);
    status.set_due_unix_ms(due_after(on.now, doomed_child_pause_ms));
    arm_timer(on, status.due_unix_ms(), timer_kind::ready, id.value);
    store_status(on, id, status);
    return true;
  }
  const auto plan = load_stopping_plan(on, status);
  if (!plan) return false;
  arm_ancestor_check(on, plan->id);
  if (is_item(status)) {
    array_record array = require_array(on, status.array_id());
    park_array(on, *plan, array, status.step_index());
    set_item_aside(on, array, id, status, v1::REASON_PLAN_PAUSED);
  } else {
    hold_back(on, *plan, status.step_index(), status, v1::REASON_PLAN_PAUSED, table::plan_parked);
  }
  return true;
}

bool hold_array_for_ancestor(context& on, task_id id, const v1::TaskStatus& status) {
  if (status.plan_id() == 0) {
    if (stop_above_task(on.tables, id.value, status) == ancestor_stop::none) return false;
    array_record array = require_array(on, status.array_id());
    array.row.set_is_held_up(true);
    store_array(on, array);
    arm_ancestor_check(on, id);
    return true;
  }
  const auto plan = load_stopping_plan(on, status);
  if (!plan) return false;
  array_record array = require_array(on, status.array_id());
  park_array(on, *plan, array, status.step_index());
  arm_ancestor_check(on, plan->id);
  return true;
}

void on_ancestor_check(context& on, task_id id) {
  if (auto plan = load_plan(on, id)) return check_held_plan(on, *plan);
  const auto array = load_status(on, id);
  if (!array || !array->is_array() || array->state() != v1::TASK_STATE_RUNNING) return;
  if (stop_above_task(on.tables, id.value, *array) != ancestor_stop::none) return arm_ancestor_check(on, id);
  release_array(on, *array);
}

}  // namespace hive::core
