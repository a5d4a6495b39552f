#pragma once

#include "core/state/machine_state.hpp"

namespace hive::core {

/// False for arrays, plans and tasks that a client drives, which run without a worker.
inline bool is_on_worker(const v1::TaskStatus& status) { return is_held(status.state()) && status.worker_id() != 0; }

/// Whether the task has left its worker because the attempt failed.
inline bool has_failed_attempt(const v1::TaskStatus& status) {
  const v1::Reason reason = status.reason();
  if (status.state() == v1::TASK_STATE_FAILED) return reason != v1::REASON_UPDATED_BY_CLIENT;
  if (reason == v1::REASON_WORKER_LOST) return status.has_ran_ms();
  return reason == v1::REASON_RETRY_BACKOFF || reason == v1::REASON_PARKED;
}

/// Adds the attempt's outcome to the newest event, which says that the task has left its worker. An attempt that has
/// neither started nor failed has no outcome.
inline void mark_attempt_end(context& on, const v1::TaskStatus& status) {
  const bool has_failed = has_failed_attempt(status);
  if (!status.has_ran_ms() && !has_failed) return;
  v1::TaskEvent& event = *on.out.events.back().mutable_task();
  event.set_ran_ms(status.ran_ms());
  event.set_is_attempt_failed(has_failed);
  if (!status.worker_version().empty()) event.set_worker_version(status.worker_version());
}

/// Does not store. Counts the task among those that wait for a retry, until its next transition.
inline void mark_retrying(context& on, v1::TaskStatus& status) {
  count_task(on, status, -1);
  status.set_is_retrying(true);
  count_task(on, status, 1);
}

}  // namespace hive::core
