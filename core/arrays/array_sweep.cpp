#include <algorithm>
#include <string>
#include <vector>

#include "core/arrays/arrays.hpp"
#include "core/journal/journal.hpp"
#include "core/state/row_budget.hpp"
#include "core/tables/scans.hpp"
#include "core/tasks/label_index.hpp"

namespace hive::core {
namespace {

std::vector<std::uint32_t> read_items(const context& on, std::uint64_t array, item_kind kind, std::uint32_t from,
                                      std::uint32_t count_max) {
  std::vector<std::uint32_t> items;
  scan_items(on.tables, array, kind, from, [&](std::uint32_t index) {
    items.push_back(index);
    return items.size() < count_max;
  });
  return items;
}

/// What the sweep does to one item.
void stop_item(context& on, const array_record& array, std::uint32_t index) {
  const task_id id{array.id + index};
  auto status = load_status(on, id);
  if (!status || is_final(status->state())) return;
  if (undo_item(on, id, *status, array.row)) return;
  if (!is_held(status->state())) return end_item_undone(on, id, *status, array.row);
  if (array.row.sweep() != v1::Array::SWEEP_CANCEL) return;
  request_cancel(on, id, *status, array.row.ending().reason(), {}, array.row.cancel_grace_ms());
}

/// True if no item of that kind is left behind these.
bool stop_items(context& on, const array_record& array) {
  const std::uint32_t count_max = std::max<std::uint32_t>(1, on.state.limits.sweep_steps_max);
  for (const std::uint32_t index : read_items(on, array.id, item_kind::set_aside, 0, count_max)) {
    stop_item(on, array, index);
    if (is_budget_spent(on)) return false;
  }
  auto items = read_items(on, array.id, item_kind::under_way, array.row.sweep_next(), count_max);
  bool is_last = items.size() < count_max;
  for (std::size_t i = 0; i < items.size(); ++i) {
    stop_item(on, array, items[i]);
    if (i + 1 == items.size() || !is_budget_spent(on)) continue;
    items.resize(i + 1);
    is_last = false;
  }
  if (!items.empty()) {
    // The array may have ended with the last of them, and even have been retried.
    array_record now = require_array(on, array.id);
    if (now.row.sweep() != array.row.sweep()) return true;
    now.row.set_sweep_next(items.back() + 1);
    store_array(on, now);
  }
  return is_last && !find_item(on.tables, array.id, item_kind::set_aside);
}

void erase_rows(context& on, table where, std::string_view prefix, std::uint32_t& budget) {
  const auto rows = keys_with_prefix(on.tables, where, prefix, budget);
  for (const auto& row : rows) on.tables.erase(where, row);
  budget -= static_cast<std::uint32_t>(rows.size());
}

/// True if nothing is left.
bool purge_items(context& on, array_record& array) {
  std::uint32_t budget = std::max<std::uint32_t>(1, on.state.limits.purge_batch_max);
  for (; budget > 0 && array.row.sweep_next() < array.row.next(); --budget) {
    const std::uint32_t index = array.row.sweep_next();
    const task_id id{array.id + index};
    if (const auto status = load_status(on, id)) erase_task(on, id, *status);
    array.row.set_sweep_next(index + 1);
    if (is_budget_spent(on)) return false;
  }
  unindex_item_labels(on, array.id, array.row);
  erase_rows(on, table::array_item, array_key(array.id), budget);
  erase_rows(on, table::array_value, array_key(array.id), budget);
  return budget > 0;
}

}  // namespace

void end_item_undone(context& on, task_id id, v1::TaskStatus& status, const v1::Array& array) {
  if (status.failures() == 0) {
    const auto reason = array.ending().reason();
    return finish_task(on, id, status, {v1::TASK_STATE_CANCELED, reason});
  }
  const stored_text text = failure_text_of(status);
  finish_task(on, id, status, {v1::TASK_STATE_FAILED, status.failure_reason(), text});
}

void on_array_timer(context& on, std::uint64_t id) {
  if (!on.tables.get(table::array, array_key(id))) return;
  array_record array = require_array(on, id);
  switch (array.row.sweep()) {
    case v1::Array::SWEEP_UNSPECIFIED:
      if (array.row.are_items_queued() || has_waking_item(on.tables, id, array.row)) queue_items(on, array);
      return;
    case v1::Array::SWEEP_PURGE:
      if (purge_items(on, array)) {
        on.tables.erase(table::array, array_key(id));
        return;
      }
      store_array(on, array);
      break;
    default:
      if (!stop_items(on, array)) break;
      array = require_array(on, id);
      if (array.row.sweep() == v1::Array::SWEEP_UNSPECIFIED) return;
      // An ending keeps the array from starting anything.
      array.row.set_sweep(v1::Array::SWEEP_UNSPECIFIED);
      return store_array(on, array);
  }
  arm_timer(on, on.now, timer_kind::array_sweep, id);
}

}  // namespace hive::core
