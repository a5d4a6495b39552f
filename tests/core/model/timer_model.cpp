// What timers do, in the model of tasks.
#include <algorithm>

#include "tests/core/model/model_answers.hpp"
#include "tests/core/model/task_model.hpp"

namespace hive::test {

void task_model::fire_task_timer(core::timer_kind kind, std::uint64_t id) {
  using core::timer_kind;
  const auto found = tasks_.find(id);
  if (found == tasks_.end()) return;
  auto& task = found->second;
  const auto& timeouts = task.spec.timeouts();
  switch (kind) {
    case timer_kind::ready:
      if (task.state == v1::TASK_STATE_SCHEDULED && task.due <= now_) make_ready(id, v1::REASON_WAITS_FOR_WORKER);
      break;
    case timer_kind::queue_timeout:
      if (task.state == v1::TASK_STATE_QUEUED && timeouts.queue_ms() > 0) {
        const auto since = limits_and_queues_.waits_since(task.spec, task.queued);
        const std::int64_t due = since.value_or(now_) + timeouts.queue_ms();
        if (since && due <= now_) {
          finish(id, v1::TASK_STATE_FAILED, v1::REASON_QUEUE_TIMEOUT);
        } else {
          arm(due, kind, id);
        }
      }
      break;
    case timer_kind::run_timeout:
      if (is_held(task.state) && !task.is_parent && timeouts.run_ms() > 0 && task.leased + timeouts.run_ms() <= now_) {
        fail_attempt(id, v1::REASON_RUN_TIMEOUT, true);
      }
      break;
    case timer_kind::total_timeout:
      if (!is_final(task.state) && task.total_since + timeouts.total_ms() <= now_) {
        if (task.is_parent) {
          cancel_plan(id, v1::REASON_TOTAL_TIMEOUT);
        } else {
          finish(id, v1::TASK_STATE_FAILED, v1::REASON_TOTAL_TIMEOUT);
        }
      }
      break;
    case timer_kind::cancel_grace:
      if (task.is_cancel_requested && task.due <= now_) finish(id, v1::TASK_STATE_CANCELED, task.cancel_reason);
      break;
    case timer_kind::retention:
      if (is_final(task.state) && task.plan == 0 && task.finished + limits_.retention_ms <= now_) purge_task(id);
      break;
    default:
      break;
  }
}

expectation task_model::tick() {
  const auto end = timers_.lower_bound({now_ + 1, core::timer_kind{}, 0});
  const std::vector<std::tuple<std::int64_t, core::timer_kind, std::uint64_t>> due{timers_.begin(), end};
  timers_.erase(timers_.begin(), end);
  limits_and_queues_.tick(now_);
  for (const auto& [at, kind, id] : due) {
    if (kind == core::timer_kind::worker_retention) {
      const auto worker = workers_.find(id);
      const bool has_ended = worker != workers_.end() && (worker->second.state == v1::WORKER_STATE_LOST ||
                                                          worker->second.state == v1::WORKER_STATE_GONE);
      if (has_ended && worker->second.ended + limits_.retention_ms <= now_) workers_.erase(worker);
    } else if (kind < core::timer_kind::plan_deadline) {
      fire_task_timer(kind, id);
    } else {
      fire_plan_timer(kind, id);
    }
  }
  return {};
}

}  // namespace hive::test
