#pragma once

#include "core/state/machine_state.hpp"

/// The digest of what a step or an item has left, which goes into the cache keys of later steps. These functions are
/// for tasks with a lineage, and do not store the status.
namespace hive::core {

/// Call when the task has reached its final state and has its result.
void record_outcome(context& on, task_id id, v1::TaskStatus& status);

/// Gives a step or an item of a rerun the outcome of `source`, whose result it has taken.
void copy_outcome(context& on, const v1::TaskStatus& source, task_id id, v1::TaskStatus& status);

/// Call when the task is erased.
void forget_outcome(context& on, const v1::TaskStatus& status);

}  // namespace hive::core
