#pragma once

#include "core/state/machine_state.hpp"

/// Internal to core: remembers which tasks newer ones have replaced, so that a retry by filter does not revive them.
namespace hive::core {

/// The task must have a unique key, or be the run of a schedule.
void mark_replaced(context& on, task_id id);
/// A new task has taken this key. With `replace`, `restart` or a serial key, it replaces the previous such task, even
/// one that has ended.
void replace_previous_task(context& on, task_id id, const v1::Unique& unique);
bool is_replaced_task(const context& on, task_id id);
/// Call while the task that is being erased still has its spec.
void erase_replacement_rows(context& on, task_id id, const v1::TaskStatus& status);

}  // namespace hive::core
