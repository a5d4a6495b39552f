#pragma once

#include "core/state/machine_state.hpp"

/// Internal to core: three ways to fail a task, array or plan with REASON_INTERNAL_ERROR. Each runs fewer rules than
/// the one before, and so is less likely to throw. All do nothing for a task that has ended.
namespace hive::core {

/// Whether the task has ended, or will end for an internal error once its steps, items or sub-plan have stopped.
bool is_failing_internally(const context& on, task_id id);

/// Fails the task with all usual consequences: running work is stopped first, `finally` steps run, and the task's plan
/// or array follows its failure policy. An internal error replaces any other reason for which the task was stopping.
/// Returns is_failing_internally().
bool fail_in_order(context& on, task_id id);

/// Ends the task at once. Does not tell its array, release its dependents, or stop the steps of its own plan. Returns
/// the task's sub-plan if that is still running.
plan_id fail_alone(context& on, task_id id);

/// Changes only the state of the task and of its own plan. Returns the task that waits for this child, which has not
/// been told.
task_id fail_status_only(context& on, task_id id);

}  // namespace hive::core
