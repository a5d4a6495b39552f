#pragma once

#include <string>

#include "base/errc.hpp"
#include "hive/v1/task.pb.h"

namespace hive::core {

/// The table of allowed transitions. No state is its own successor.
bool is_allowed(v1::TaskState from, v1::TaskState to);
/// The part of the table that a client may use with update_task_status.
bool is_allowed_by_client(v1::TaskState from, v1::TaskState to);

constexpr bool is_final(v1::TaskState state) {
  return state == v1::TASK_STATE_COMPLETED || state == v1::TASK_STATE_FAILED || state == v1::TASK_STATE_CANCELED ||
         state == v1::TASK_STATE_SKIPPED;
}
/// Leased or running: it has a row in table::lease.
constexpr bool is_held(v1::TaskState state) {
  return state == v1::TASK_STATE_LEASED || state == v1::TASK_STATE_RUNNING;
}

/// "queued", for messages; "unknown" outside the enum.
std::string to_string(v1::TaskState state);

/// failed_precondition that names both states.
error forbidden_transition(v1::TaskState from, v1::TaskState to);

inline bool is_suspended(const v1::TaskStatus& status) { return status.reason() == v1::REASON_SUSPENDED; }
/// The task was canceled or has timed out, and its function may still undo its work.
inline bool is_undoing(const v1::TaskStatus& status) { return status.journal().has_stop(); }
/// The task is a durable function that has started and not ended, whether or not a worker has it now. A
/// structured one counts from its lease, and any other from its first record or suspension.
inline bool is_active_function(const v1::TaskStatus& status) {
  return status.journal().is_active() ||
         (status.run().is_structured() && is_held(status.state()) && status.worker_id() != 0);
}

/// Whether the attempt has exceeded a timeout. A later cancel replaces the timeout.
inline bool is_timed_out(const v1::TaskStatus& status) { return status.timeout_reason() != v1::REASON_UNSPECIFIED; }
inline bool is_stopping(const v1::TaskStatus& status) { return status.cancel_requested() || is_timed_out(status); }

}  // namespace hive::core
