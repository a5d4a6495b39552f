#pragma once

#include "core/state/machine_state.hpp"

/// Internal to core: the only way in which a rule reaches the rules in higher folders.
///
/// A change of a task can concern its array, plan, parent, successor, schedule or journal, whose rules are built on
/// those of tasks. core/machine/task_hooks.cpp defines these functions, and passes each change on. They run at once,
/// within the command.
namespace hive::core {

/// An array's item or a plan's step has ended and is stored. This may end its array or plan, and change other steps.
void on_member_ended(context& on, task_id id, const v1::TaskStatus& status);

/// A task has ended and is stored, and its parent or the `successor` behind its unique key waits for that.
void on_awaited_task_ended(context& on, task_id id, const v1::TaskStatus& status, task_id successor);

/// A persistent child has failed beyond its attempts, and is stored with its next one scheduled.
void on_child_failing(context& on, task_id id, const v1::TaskStatus& status);

/// [stores] A task has completed and is stored, and has not taken all its signals. This may create a successor.
void on_signals_left(context& on, task_id id, v1::TaskStatus& status);

/// A task that a schedule created has left the state `from`.
void on_scheduled_task_changed(context& on, task_id id, const v1::TaskStatus& status, v1::TaskState from);

/// A task with a journal, which had ended in the state `from`, is about to run again. Does not store the status.
void on_journal_task_reopened(context& on, task_id id, v1::TaskStatus& status, v1::TaskState from);

/// Whether a task that is queued, or scheduled for another attempt, may go on: its plan or array can be paused or
/// ending. False: it was moved and stored.
bool admit_task(context& on, task_id id, v1::TaskStatus& status);

}  // namespace hive::core
