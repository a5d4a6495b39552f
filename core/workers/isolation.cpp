#include "core/workers/isolation.hpp"

#include <algorithm>
#include <cstdint>

#include "core/tasks/task_transitions.hpp"

namespace hive::core {
namespace {

/// A suspect that was put off is offered again after this long, in case another worker has become empty.
constexpr std::int64_t suspect_pause_ms = 5'000;
/// A worker's tasks may never end, or may wait for tasks that only this worker can run. After this long the suspect
/// therefore runs beside them. If it crashes that worker, the restarted worker is empty and runs it alone.
constexpr std::int64_t suspect_patience_ms = 300'000;
/// Two, because a retry can be leased before the blocked worker has named the task again.
constexpr std::uint32_t blocker_attempts = 2;

bool may_wait_for_empty_worker(const context& on, const v1::TaskStatus& status) {
  if (status.past_attempts().empty()) return false;
  return on.now < due_after(status.past_attempts().rbegin()->ended_unix_ms(), suspect_patience_ms);
}

void set_isolated_task(context& on, worker_entry& worker, task_id id) {
  worker.record.set_isolated_task_id(id.value);
  put_message(on, table::worker, key{}.u64(worker.record.id()), worker.record);
}

bool has_reserved_worker(const context& on, task_id id) {
  return std::any_of(on.state.workers.begin(), on.state.workers.end(), [id](const auto& one) {
    return one.second.record.isolated_task_id() == id.value && one.second.record.state() == v1::WORKER_STATE_ACTIVE;
  });
}

}  // namespace

void isolate_blocker(context& on, task_id id, worker_id worker) {
  auto status = load_status(on, id);
  if (!status || is_final(status->state())) return;
  const auto is_on_worker = [worker](const v1::PastAttempt& one) { return one.worker_id() == worker.value; };
  if (status->worker_id() != worker.value && std::ranges::none_of(status->past_attempts(), is_on_worker)) return;
  status->set_runs_alone_until_attempt(status->attempt() + blocker_attempts);
  store_status(on, id, *status);
}

bool is_suspect(const context& on, const v1::TaskStatus& status) {
  const std::uint32_t lost_max = on.state.limits.poison_workers_lost;
  return lost_max != 0 && status.workers_lost() >= lost_max;
}

bool takes_tasks(context& on, worker_entry& worker) {
  if (!is_isolated(worker)) return true;
  const task_id id{worker.record.isolated_task_id()};
  auto status = load_status(on, id);
  if (status && is_held(status->state()) && status->worker_id() == worker.record.id()) return false;
  const bool is_put_off = status && status->reason() == v1::REASON_WAITS_TO_RUN_ALONE;
  const bool is_queued = status && status->state() == v1::TASK_STATE_QUEUED && is_suspect(on, *status);
  if ((is_put_off || is_queued) && worker.held > 0 && may_wait_for_empty_worker(on, *status)) return false;
  set_isolated_task(on, worker, {});
  if (is_put_off) requeue_task(on, id, *status, v1::REASON_WORKER_LOST);
  return true;
}

bool admit_suspect(context& on, worker_entry& worker, task_id id, v1::TaskStatus& status) {
  if (!is_suspect(on, status) && status.attempt() >= status.runs_alone_until_attempt()) return true;
  if (worker.held == 0) {
    set_isolated_task(on, worker, id);
    return true;
  }
  if (!may_wait_for_empty_worker(on, status)) return true;
  if (is_suspect(on, status) && !has_reserved_worker(on, id)) set_isolated_task(on, worker, id);
  transition(on, id, status, v1::TASK_STATE_SCHEDULED, v1::REASON_WAITS_TO_RUN_ALONE);
  status.set_due_unix_ms(due_after(on.now, suspect_pause_ms));
  arm_timer(on, status.due_unix_ms(), timer_kind::ready, id.value);
  store_status(on, id, status);
  return false;
}

}  // namespace hive::core
