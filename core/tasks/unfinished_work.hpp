#pragma once

#include "core/state/machine_state.hpp"

namespace hive::core {

/// Does not store. The message of a task that has just ended counts its untaken signals that no successor gets.
void note_left_signals(const context& on, task_id id, v1::TaskStatus& status);

/// Internal to core: adds to the message of a function that has just ended what it leaves open. For a completed one,
/// that is its unfinished steps and children, and for any other its shielded entries. Does not store.
void name_unfinished_work(const context& on, task_id id, v1::TaskStatus& status);

/// Internal to core: a workflow with this `stop`, which may be empty, has just ended. Keeps the stop if a retry must
/// not take it back, and says in the task's message what a retry does. Does not store the status.
void note_workflow_end(context& on, task_id id, v1::TaskStatus& status, const v1::JournalStatus::Stop& stop);

/// Does not store. Lists a function that has just ended among the failures, if it has not finished its cleanup.
/// `was_undoing`: it had been canceled or had timed out.
void note_failed_cleanup(context& on, task_id id, v1::TaskStatus& status, bool was_undoing);

}  // namespace hive::core
