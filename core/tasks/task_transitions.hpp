#pragma once

#include <cstdint>

#include "base/ids.hpp"
#include "core/records/stored_text.hpp"
#include "core/state/machine_state.hpp"

/// Internal to core: changes of a task's state.
///
/// Each function changes `status` in place. Those marked [stores] have written it when they return; the others leave
/// that to the caller. A command fails if it leaves a new state unstored, or overwrites it with a stale status.
namespace hive::core {

/// [stores] -> a final state: times, the state's event (task.completed, ...), retention timer unless it is a
/// step. If a worker held it and did not end it itself, pass `revoked` to tell that worker. Does NOT tell the plan.
struct ending {
  v1::TaskState state = v1::TASK_STATE_UNSPECIFIED;
  v1::Reason reason = v1::REASON_UNSPECIFIED;
  stored_text text = {};
  bool is_revoked = false;
};
void end_task(context& on, task_id id, v1::TaskStatus& status, const ending& how);
/// [stores] end_task, then on_member_ended if the task is a step or an item.
void finish_task(context& on, task_id id, v1::TaskStatus& status, const ending& how);

/// [stores] A held task has used up its attempts without a word from its code. A guarded run is parked until an
/// operator retries or cancels it, so that it can still clean up. Any other task ends as `how` says.
void fail_or_stall(context& on, task_id id, v1::TaskStatus& status, const ending& how);

/// [stores] An attempt failed: counts it, then back off and retry, or end as failed (as canceled, if that was
/// requested). Tells the plan.
struct attempt_failure {
  v1::Reason reason = v1::REASON_HANDLER_ERROR;
  stored_text text = {};
  bool is_retryable = false;
  bool is_revoked = false;  // the worker has not ended it itself
  bool is_error = false;    // the handler has raised or returned an error, and has neither timed out nor crashed
};
/// `retry_after_ms`: the delay before the retry; 0 for the retry policy's backoff.
void fail_attempt(context& on, task_id id, v1::TaskStatus& status, const attempt_failure& how,
                  std::int64_t retry_after_ms = 0);

/// Leased -> running, with its event; keeps a requested cancel. Does not store.
void start_task(context& on, task_id id, v1::TaskStatus& status);

/// Before a final task is made to go on: what became of its last attempt stays known. What else ends an attempt keeps
/// it by itself.
void keep_last_attempt(const context& on, v1::TaskStatus& status);

/// Moves index rows and counters from the present state to `to`, sets state, reason and text (cut to its
/// limit), clears the due time. A held task that is let go puts its worker into effects.freed_slots; worker_id
/// is kept in final states (who ran it last) and cleared in all others. Throws broken_invariant if the table
/// (core/state/task_state.cpp) forbids it: a broken rule must not reach the disk. No event, no timer.
void transition(context& on, task_id id, v1::TaskStatus& status, v1::TaskState to, v1::Reason reason,
                const stored_text& text = {});
/// What earlier attempts have left behind is forgotten, for a retry by hand; the total timeout counts from now.
void begin_anew(context& on, task_id id, v1::TaskStatus& status);

/// make_ready without its event and without storing.
void enter_ready(context& on, task_id id, v1::TaskStatus& status, v1::Reason reason, const stored_text& text,
                 const v1::TaskSpec* spec);

/// [stores] scheduled or blocked (or new, state UNSPECIFIED), or held -> queued; or -> scheduled with reason
/// NOT_BEFORE if that lies ahead. Arms the timers for it and emits task.queued (nothing if scheduled). `spec`
/// spares a read if the caller has it. Resets progress and a requested cancel. A final task (retry) works, too.
void make_ready(context& on, task_id id, v1::TaskStatus& status, v1::Reason reason, const stored_text& text = {},
                const v1::TaskSpec* spec = nullptr);

/// [stores] queued -> leased (or running, by hand, with worker 0): next attempt, times, index. No event.
void take_lease(context& on, task_id id, v1::TaskStatus& status, worker_id worker, v1::TaskState to, v1::Reason reason);

/// [stores] Held, but not by a plan -> queued again at once. Tells admit_step if it is a step.
void requeue_task(context& on, task_id id, v1::TaskStatus& status, v1::Reason reason, const stored_text& text = {});

/// [stores] Held by a worker that gives it back, or does not have it: queued again at once, or, if `is_pausing`,
/// scheduled after a pause (limits.return_backoff_ms), so that a worker which gives back whatever it gets makes no hot
/// loop. Not a failure; but after limits.returns_max in a row it fails, so that no path leads round for ever. Tells the
/// plan.
void return_task(context& on, task_id id, v1::TaskStatus& status, const stored_text& text, bool is_pausing,
                 bool is_counted = true);

/// [stores] Held by a worker: asks it to stop; at the end of the grace period (0: the default) it is canceled all the
/// same. Does nothing if that has been asked before. A task held by hand is canceled at once (finish_task).
void request_cancel(context& on, task_id id, v1::TaskStatus& status, v1::Reason reason, const stored_text& text,
                    std::int64_t grace_ms = 0);

/// Removes every row of a final task (or of a staged step): spec, status, result, log, index, idempotency. Counts it
/// off if `is_counted`. No event.
void erase_task(context& on, task_id id, const v1::TaskStatus& status, bool is_counted = true);

}  // namespace hive::core
