#pragma once

#include <cstdint>

#include "core/machine/machine_state.hpp"

/// Internal to core: an attempt whose worker was asked to stop it, by a cancel or a timeout.
///
/// The task stays leased or running until the worker confirms, the worker is lost, or the grace period ends. Its limit
/// units, its unique key and its schedule's overlap guard therefore stay taken while the process may still run.
namespace hive::core {

/// Whether the attempt has exceeded a timeout. A later cancel replaces the timeout.
inline bool is_timed_out(const v1::TaskStatus& status) { return status.timeout_reason() != v1::REASON_UNSPECIFIED; }
inline bool is_stopping(const v1::TaskStatus& status) { return status.cancel_requested() || is_timed_out(status); }

/// Tells the task's worker, if it has one, to stop the attempt.
void revoke(context& on, task_id id, const v1::TaskStatus& status, v1::Reason reason);

/// Makes the grace period end within `grace_ms` (0: the default). Never extends one that has begun. Does not store.
void limit_grace(context& on, task_id id, v1::TaskStatus& status, std::int64_t grace_ms);

/// [stores] Asks the worker to stop an attempt because `timeout` (the run or total timeout) has passed. Returns false,
/// and does nothing, if there is no worker to wait for: the caller then ends the attempt at once.
bool stop_for_timeout(context& on, task_id id, v1::TaskStatus& status, v1::Reason timeout, const stored_text& text);

/// [stores] Fails a timed-out attempt. `is_grace_over`: the worker has not confirmed, and may still run it.
void end_timed_out(context& on, task_id id, v1::TaskStatus& status, bool is_grace_over);

/// cancel_task with a reason of the caller's. Without `may_undo`, a durable function stops like any other task.
v1::Outcome cancel_task_for(context& on, task_id id, const ending& how, std::int64_t grace_ms = 0,
                            bool may_undo = true);

}  // namespace hive::core
