#include "core/plans/item_places.hpp"

#include "core/files/cache_entries.hpp"
#include "core/plans/places.hpp"
#include "core/tasks/array_task.hpp"

namespace hive::core {
namespace {

bool lacks_place(const context& on, const array_record& array, task_id id) {
  return array.row.without_place() != 0 &&
         on.tables.get(table::array_item, item_row(array, item_kind::without_place, id)).has_value();
}

}  // namespace

bool leave_under_way(context& on, array_record& array, task_id id) {
  on.tables.erase(table::array_item, item_row(array, item_kind::under_way, id));
  array.row.set_under_way(one_less(array.row.under_way()));
  if (!lacks_place(on, array, id)) return true;
  set_has_place(on, array, id, true);
  return false;
}

void set_item_aside(context& on, array_record& array, task_id id, v1::TaskStatus& status, v1::Reason reason) {
  const bool had_place = leave_under_way(on, array, id);
  on.tables.put(table::array_item, item_row(array, item_kind::set_aside, id), {});
  array.row.set_set_aside(array.row.set_aside() + 1);
  store_array(on, array);
  if (had_place) leave_item_place(on, array.row, plan_id{status.plan_id()});
  transition(on, id, status, v1::TASK_STATE_BLOCKED, reason);
  store_status(on, id, status);
  emit_task(on, event_name::task_blocked, id, status);
}

void suspend_item(context& on, task_id id, const v1::TaskStatus& status) {
  array_record array = require_array(on, status.array_id());
  const bool has_places = array.row.max_parallel() != 0 || array.row.takes_places();
  if (!has_places || lacks_place(on, array, id)) return;
  set_has_place(on, array, id, false);
  store_array(on, array);
  leave_item_place(on, array.row, plan_id{status.plan_id()});
}

bool regain_item_place(context& on, array_record& array, task_id id, v1::TaskStatus& status) {
  if (!lacks_place(on, array, id)) return true;
  const bool is_full = array.row.max_parallel() != 0 && places_taken(array.row) >= array.row.max_parallel();
  if (is_full || !take_item_place(on, array, status)) {
    release_cache_key(on, id, status);  // the items that have the places may be waiting for this one
    set_item_aside(on, array, id, status, v1::REASON_PLAN_PARALLEL);
    return false;
  }
  set_has_place(on, array, id, true);
  store_array(on, array);
  return true;
}

}  // namespace hive::core
