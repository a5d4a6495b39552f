#pragma once

#include <functional>

#include "base/ids.hpp"
#include "core/state/machine_state.hpp"

/// Internal to core: the index row that each task has for its state, and the counts that follow from it.
namespace hive::core {

/// Whether the task has a row in table::ready.
bool is_in_line(const v1::TaskStatus& status);

/// [stores] Takes a task that waits, or an array that has started, out of its line, lets `change` say what is different
/// of it (its signature, its aged priority), and puts it back.
void stand_elsewhere(context& on, task_id id, v1::TaskStatus& status, const std::function<void()>& change);

/// The index row of the task's state (by_state, ready or lease) and the ready counts; not the counters.
void put_index(context& on, task_id id, const v1::TaskStatus& status);
void erase_index(context& on, task_id id, const v1::TaskStatus& status);

}  // namespace hive::core
