#pragma once

#include <cstdint>

#include "core/admission/array_record.hpp"
#include "core/plan_validation/item_lists.hpp"
#include "core/scope/array_rows.hpp"
#include "core/tasks/task_transitions.hpp"

/// Internal to core: the task of an array, which runs without a worker for as long as its items do. Nothing here
/// starts an item; core/arrays does that.
namespace hive::core {

/// Does not store the task. Its items are known: it gets an array that has not begun.
struct array_policy {
  bool goes_on = false;        // after a failure too many, unless the fan_out says how many may fail
  bool tolerates_all = false;  // however many fail, the array completes
  bool takes_places = false;   // its plan lets only so many be under way at a time
  bool queues_items = false;   // each item asks for workers of its own
};
void put_array(context& on, task_id id, v1::TaskStatus& status, const v1::TaskSpec& spec, const item_values& items,
               const array_policy& policy);

/// Nothing more starts, and what waits for another attempt ends; with `is_canceling` what runs is asked to stop. True:
/// nothing is under way, and whoever calls ends the task, as `how` says. Else it ends so by itself. A plan may be held.
struct array_stop {
  ending how;
  bool is_canceling = false;
  std::int64_t grace_ms = 0;  // 0: the default
};
bool stop_array(context& on, const v1::TaskStatus& status, const array_stop& stop);

/// Whether the step has `allow_failure`. The retry of a failed or canceled plan leaves such failures alone, in an array
/// as in any other step.
inline bool allows_failures(const v1::PlanStep& step) {
  return step.allow_failure() || !step.failure_condition().empty();
}

/// Does not store the task. Workers may take items from now on: all, or after a retry those that have not ended well.
/// If a client has retried a single item, only that one starts.
void open_array(context& on, task_id id, v1::TaskStatus& status);
/// An item that is to start again does so where its array stands now, which may have been moved. Does not store.
void follow_array(context& on, v1::TaskStatus& status);
/// [stores] stop_array for a task that is not ended by its plan, with its events.
void cancel_array(context& on, task_id id, v1::TaskStatus& status, const array_stop& stop);

/// A plan that was paused goes on. A plan may be held.
void release_array(context& on, const v1::TaskStatus& status);
/// Its rows and its items go, by and by. A plan may be held.
void drop_array(context& on, v1::TaskStatus& status);

/// An item that was set aside is under way again at once, to undo its work. A plan may be held.
void resume_item_without_place(context& on, task_id id, const v1::TaskStatus& status);

/// Whether the task is a completed array with failed or canceled items that a retry can run again.
bool has_completed_with_failures(const context& on, const v1::TaskStatus& status);

/// Notes that a completed step runs items again. Its condition is not evaluated again, and later retries of the plan
/// leave the steps behind it alone. A plan may be held.
void mark_reopened(context& on, const v1::TaskStatus& step);
bool is_reopened(const context& on, const v1::TaskStatus& step);

/// Whether any item is under way or set aside.
inline bool has_items_left(const v1::Array& row) { return row.under_way() != 0 || row.set_aside() != 0; }

/// Does not store the record. Begins a sweep over the items with the next tick.
void start_array_sweep(context& on, array_record& array, v1::Array::Sweep sweep);

/// Nothing more starts, so that the array waits for no place of its plan either.
void set_ending(context& on, v1::Array& row, const v1::TaskStatus& one, const ending& how);

/// Whether the array has read the outputs of its items, or goes without them. If not, a timer continues and ends it.
bool has_read_outputs(context& on, const v1::TaskStatus& status, const v1::Array& row);

/// Whether reopening the array would start items that have not failed.
bool was_stopped(const v1::Array& row);

/// The row of table::array_item that marks this item as `kind`.
key item_row(const array_record& array, item_kind kind, task_id id);

/// Does not store the record. Notes whether an item that is under way counts towards max_parallel.
void set_has_place(context& on, array_record& array, task_id id, bool has_place);

}  // namespace hive::core
