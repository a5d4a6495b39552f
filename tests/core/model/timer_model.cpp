// What timers do, in the model of tasks.
#include <algorithm>

#include "tests/core/model/model_answers.hpp"
#include "tests/core/model/task_model.hpp"

namespace hive::test {

void task_model::limit_grace(std::uint64_t id, std::int64_t grace_ms) {
  auto& task = tasks_.at(id);
  const std::int64_t due = now_ + (grace_ms > 0 ? grace_ms : limits_.cancel_grace_ms);
  const bool has_begun = task.is_cancel_requested || task.reason == v1::REASON_TIMED_OUT;
  if (has_begun && task.due <= due) return;
  task.due = due;
  arm(due, core::timer_kind::cancel_grace, id);
}

void task_model::request_cancel(std::uint64_t id, v1::Reason reason, std::int64_t grace_ms) {
  limit_grace(id, grace_ms);
  auto& task = tasks_.at(id);
  task.is_cancel_requested = true;
  task.cancel_reason = reason;
  task.reason = v1::REASON_CANCEL_REQUESTED;
}

void task_model::time_out(std::uint64_t id, v1::Reason timeout) {
  auto& task = tasks_.at(id);
  if (!is_held(task.state) || task.worker == 0) return end_timed_out(id, timeout);
  limit_grace(id, 0);
  if (task.is_cancel_requested) return;
  if (task.reason != v1::REASON_TIMED_OUT || timeout == v1::REASON_TOTAL_TIMEOUT) task.timeout = timeout;
  task.reason = v1::REASON_TIMED_OUT;
}

void task_model::end_timed_out(std::uint64_t id, v1::Reason timeout) {
  if (timeout == v1::REASON_RUN_TIMEOUT) return fail_attempt(id, timeout, true);
  finish(id, v1::TASK_STATE_FAILED, timeout);
}

void task_model::fire_task_timer(core::timer_kind kind, std::uint64_t id) {
  using core::timer_kind;
  if (kind == timer_kind::cancel_grace)
    std::erase_if(lingering_, [&](const model_lingering& one) { return one.task == id && one.due <= now_; });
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
        const std::int64_t wait_ms_min = since ? 0 : 1'000;
        const std::int64_t due = since.value_or(now_) + std::max(timeouts.queue_ms(), wait_ms_min);
        if (since && due <= now_) {
          finish(id, v1::TASK_STATE_FAILED, v1::REASON_QUEUE_TIMEOUT);
        } else {
          arm(due, kind, id);
        }
      }
      break;
    case timer_kind::run_timeout:
      if (is_held(task.state) && !task.is_parent && timeouts.run_ms() > 0 && task.leased + timeouts.run_ms() <= now_) {
        time_out(id, v1::REASON_RUN_TIMEOUT);
      }
      break;
    case timer_kind::total_timeout:
      if (!is_final(task.state) && task.total_since + timeouts.total_ms() <= now_) {
        if (task.is_parent) {
          cancel_plan(id, v1::REASON_TOTAL_TIMEOUT);
        } else if (!begin_undo(id, v1::TASK_STATE_FAILED, v1::REASON_TOTAL_TIMEOUT)) {
          time_out(id, v1::REASON_TOTAL_TIMEOUT);
        }
      }
      break;
    case timer_kind::cancel_grace:
      if ((task.reason == v1::REASON_TIMED_OUT || task.is_cancel_requested) && task.due <= now_) abandon(id);
      if (task.reason == v1::REASON_TIMED_OUT && task.due <= now_) end_timed_out(id, task.timeout);
      if (task.is_cancel_requested && task.due <= now_) finish(id, v1::TASK_STATE_CANCELED, task.cancel_reason);
      break;
    case timer_kind::retention:
      if (!is_final(task.state) || task.plan != 0 || task.finished + retention_of(task) > now_) break;
      if (is_kept_for_key(id)) {
        arm(now_ + limits_.retention_ms, kind, id);
      } else {
        purge_task(id);
      }
      break;
    default:
      break;
  }
}

expectation task_model::tick() {
  const auto end = timers_.lower_bound({now_ + 1, core::timer_kind{}, 0});
  const std::vector<std::tuple<std::int64_t, core::timer_kind, std::uint64_t>> due{timers_.begin(), end};
  limits_and_queues_.tick(now_);
  for (const auto& [at, kind, id] : due) {
    timers_.erase({at, kind, id});
    if (kind == core::timer_kind::journal_due) {
      fire_journal_timer(id);
    } else if (kind == core::timer_kind::child_sweep) {
      fire_child_timer(id);
    } else if (kind == core::timer_kind::worker_retention) {
      std::erase_if(abandoned_,
                    [this, owner = id](const model_abandoned& one) { return one.worker == owner && one.due <= now_; });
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
