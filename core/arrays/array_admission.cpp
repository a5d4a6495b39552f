#include "core/arrays/arrays.hpp"
#include "core/journal/journal.hpp"
#include "core/plans/plan_record.hpp"
#include "core/steps/places.hpp"

namespace hive::core {
namespace {

/// The array starts nothing until its plan goes on, or ends.
void hold_up(context& on, const plan_record& plan, array_record& array, std::uint32_t step) {
  array.row.set_is_held_up(true);
  store_array(on, array);
  if (plan.status.state() == v1::PLAN_STATE_PAUSED) on.tables.put(table::plan_parked, step_key(plan.id, step), {});
}

/// It came back, and nothing may start: it goes first when that is over.
void set_aside(context& on, array_record& array, task_id id, v1::TaskStatus& status) {
  const auto index = static_cast<std::uint32_t>(id.value - array.id);
  on.tables.erase(table::array_item, item_key(array.id, item_kind::under_way, index));
  on.tables.put(table::array_item, item_key(array.id, item_kind::set_aside, index), {});
  array.row.set_under_way(array.row.under_way() - 1);
  array.row.set_set_aside(array.row.set_aside() + 1);
  store_array(on, array);
  leave_item_place(on, array.row, plan_id{status.plan_id()});
  transition(on, id, status, v1::TASK_STATE_BLOCKED, v1::REASON_PLAN_PAUSED);
  store_status(on, id, status);
  emit_task(on, "task.blocked", id, status);
}

}  // namespace

bool admit_array(context& on, task_id id, const v1::TaskStatus& status) {
  if (status.plan_id() == 0) return true;
  const auto plan = load_plan(on, plan_id{status.plan_id()});
  if (!plan) throw table_error{errc::data_loss, "step " + hive::to_string(id) + " has no plan"};
  const bool is_paused = plan->status.state() == v1::PLAN_STATE_PAUSED;
  // The sweep that ends a plan has not come to this step yet.
  if (!is_paused && may_still_run(*plan, status)) return true;
  array_record array = require_array(on, status.array_id());
  hold_up(on, *plan, array, status.step_index());
  return false;
}

bool admit_item(context& on, task_id id, v1::TaskStatus& status) {
  if (status.reason() == v1::REASON_SUB_PLAN) return true;  // it is running already
  array_record array = require_array(on, status.array_id());
  if (is_active_function(status)) {  // it counts as running
    if (array.row.has_ending()) undo_item(on, id, status, array.row);
    return true;
  }
  if (array.row.has_ending()) {  // it will not have another attempt
    end_item_undone(on, id, status, array.row);
    return false;
  }
  if (status.plan_id() == 0 || status.state() != v1::TASK_STATE_QUEUED) return true;
  const auto plan = load_plan(on, plan_id{status.plan_id()});
  if (!plan) return true;
  // The sweep that ends a plan has not come to this array yet.
  const bool is_held_up = plan->status.state() == v1::PLAN_STATE_PAUSED ||
                          !may_still_run(*plan, require_step(on, task_id{array.row.task_id()}));
  if (!is_held_up) return true;
  hold_up(on, *plan, array, status.step_index());
  set_aside(on, array, id, status);
  return false;
}

}  // namespace hive::core
