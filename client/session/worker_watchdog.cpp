// Finds and contains hung handlers; see docs/reference/worker-processes.md.
#include <algorithm>
#include <utility>

#include <spdlog/logger.h>

#include "base/utf8.hpp"
#include "client/durable/replayer.hpp"
#include "client/session/worker_session.hpp"
#include "config/logging.hpp"

namespace hive {
namespace {

constexpr milliseconds watchdog_pause{250};
/// Stands in for the node's grace period, where the node cannot be heard or has given none.
constexpr milliseconds default_cancel_grace{10'000};
/// How long a hung handler may stay in a process that the worker owns.
constexpr milliseconds hung_stay_max{60'000};
/// The limit of hung handlers of a worker with fewer slots.
constexpr std::size_t hung_limit_min = 4;

void log_hung(const running_task& task, const std::string& step) {
  config::logger("worker")->warn("a handler is hung task={} type={} attempt={}: {} has ignored its timeout or cancel",
                                 to_string(task_id{task.assignment.task_id()}), task.assignment.spec().type(),
                                 task.assignment.attempt(), step.empty() ? "it" : "the step \"" + step + "\"");
}

}  // namespace

void worker_session::watch_handlers() {
  give_up_steps();
  std::string reason;
  {
    lock_type lock(mutex_);
    if (is_closed_) return;
    const steady_time now = std::chrono::steady_clock::now();
    std::vector<running_task_ptr> overdue;
    const auto look_at = [&](const running_task_ptr& task) {
      if (!task->is_started || task->has_outcome || task->hung_at || task->cause == stop_cause::none) return;
      if (!task->stop_seen_at) task->stop_seen_at = now;
      if (is_overdue(*task, now)) overdue.push_back(task);
    };
    for (const auto& [key, task] : held_) look_at(task);
    for (const auto& task : stopping_) look_at(task);
    for (const auto& task : overdue) mark_hung(lock, task, now);
    std::erase_if(abandoned_, [](const abandoned_thread& one) { return one.life.expired(); });
    for (abandoned_thread& one : abandoned_) {
      if (now >= one.hung_at && !std::exchange(one.is_hung, true)) log_hung(*one.task, one.step);
    }
    reason = judge_hung(now);
  }
  settled_.notify_all();
  if (!reason.empty())
    give_up({errc::resource_exhausted, "it cannot get rid of its hung handlers: " + reason, hung_handlers_field});
  check_done();
  link_->shared().timers().after(watchdog_pause, [weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->watch_handlers();
  });
}

/// Ends the attempts whose steps ignore a cancel, so that the cleanup need not wait for the end of the undo period.
void worker_session::give_up_steps() {
  std::vector<running_task_ptr> canceled;
  lock_type lock(mutex_);
  for (const auto& [key, task] : held_) {
    if (task->cancel_pending_at >= 0 && task->journal != nullptr) canceled.push_back(task);
  }
  lock.unlock();  // a replayer calls the session under its own lock
  for (const auto& task : canceled) {
    auto step = task->journal.load()->give_up_step();
    if (!step) continue;
    {
      const std::lock_guard relock(mutex_);
      if (task->has_outcome || task->is_dropped || is_closed_) continue;
      task->thread_life = std::make_shared<bool>();
      abandoned_.push_back({task, *std::move(step), task->thread_life, std::chrono::steady_clock::now()});
    }
    end_without_thread(task);
  }
}

/// Whether a handler that was asked to stop has had all its time.
bool worker_session::is_overdue(const running_task& task, steady_time now) const {
  const auto waited = now - *task.stop_seen_at;
  if (waited < options_.kill_grace) return false;
  // An app has drained first. A hive::worker has not, and its handlers may use what its owner destroys next.
  if (is_leaving_ && app_) return true;
  if (task.is_dropped) return !task.is_lost || waited >= default_cancel_grace;
  const auto end = task.deadline();
  return end && now - *end >= default_cancel_grace;
}

void worker_session::mark_hung(lock_type& lock, const running_task_ptr& task, steady_time now) {
  task->hung_at = now;
  if (!task->is_dropped) drop(lock, task);
  waiting_.finish(*task);
  detach_thread(*task);
  wake_thread(lock);
  log_hung(*task, {});
}

/// Takes the handler's thread out of the pool. If the handler ever returns, the thread reports that and ends.
void worker_session::detach_thread(running_task& task) {
  const auto found = std::ranges::find(threads_, task.thread, &std::thread::get_id);
  if (found == threads_.end()) return;
  found->detach();
  threads_.erase(found);
  task.detached_from = shared_from_this();
  if (task.is_deferred) --starting_deferred_;
}

void worker_session::watch_abandoned(running_task_ptr task, std::string step, std::weak_ptr<void> life) {
  const steady_time hung_at = std::chrono::steady_clock::now() + options_.kill_grace;
  const std::lock_guard lock(mutex_);
  abandoned_.push_back({std::move(task), std::move(step), std::move(life), hung_at});
}

void worker_session::end_without_thread(const running_task_ptr& task) {
  {
    const std::lock_guard lock(mutex_);
    detach_thread(*task);
    if (task->thread == std::this_thread::get_id()) task->detached_from = nullptr;  // it retires, and never comes back
    task->thread = {};
  }
  complete(task, task_canceled{});  // the replayer decides what is reported
  lock_type lock(mutex_);
  wake_thread(lock);
}

void worker_session::add_hung(v1::HeartbeatRequest& request) const {
  request.set_is_blocked(is_paused_);
  const auto add = [&](const running_task& task, const std::string& step) {
    if (request.hung_size() >= running_max) return;
    v1::HungHandler& added = *request.add_hung();
    added.set_task_id(task.assignment.task_id());
    added.set_attempt(task.assignment.attempt());
    added.set_step(as_utf8(step));
  };
  for (const auto& task : stopping_) {
    if (task->hung_at) add(*task, {});
  }
  for (const abandoned_thread& one : abandoned_) {
    if (one.is_hung) add(*one.task, one.step);
  }
}

/// Decides whether the worker pauses. Returns why it must drain, or an empty text.
std::string worker_session::judge_hung(steady_time now) {
  is_paused_ = false;
  std::size_t hung = 0;
  steady_time oldest = now;
  const auto count = [&](steady_time since) {
    ++hung;
    oldest = std::min(oldest, since);
  };
  for (const auto& task : stopping_) {
    if (task->hung_at) count(*task->hung_at);
  }
  for (const abandoned_thread& one : abandoned_) {
    if (one.is_hung) count(one.hung_at);
  }
  const std::size_t limit = std::max<std::size_t>(options_.slots, hung_limit_min);
  if (hung < limit && now - oldest < hung_stay_max) return {};
  const bool has_long_task = name_long_tasks(now);
  if (hung < limit && !(app_ && app_->owns_process)) return {};
  // A pause would leave the other slots idle until that task has ended. Hung threads must not pile up either.
  if (has_long_task && hung < limit + options_.slots) return {};
  // Unlike a drain, a pause can end: the hung handlers may return before the others do.
  is_paused_ = has_running_handlers();
  if (is_paused_) return {};
  return hung < limit ? "one has not ended in time" : "they have reached their limit";
}

/// Returns whether a task has outlasted the drain timeout. Logs each such task once, unless a timeout will end it.
bool worker_session::name_long_tasks(steady_time now) {
  bool is_found = false;
  for (const auto& [key, task] : held_) {
    if (!task->is_started || task->is_ended || now - task->started_at <= options_.drain_timeout) continue;
    is_found = true;
    if (task->deadline() || std::exchange(task->is_named_as_long, true)) continue;
    config::logger("worker")->warn("a task may be waiting for a hung handler task={} type={} attempt={}",
                                   to_string(task_id{key.first}), task->assignment.spec().type(), key.second);
  }
  return is_found;
}

/// Whether a handler runs that a stopping worker must wait for.
bool worker_session::has_running_handlers() const {
  return has_stopping_handlers() ||
         std::ranges::any_of(held_, [](const auto& one) { return one.second->is_started && !one.second->is_ended; });
}

bool worker_session::has_stopping_handlers() const {
  return std::ranges::any_of(stopping_, [](const auto& task) { return !task->hung_at; });
}

bool worker_session::close() {
  {
    const std::lock_guard lock(mutex_);
    is_leaving_ = true;
  }
  stop();
  lock_type lock(mutex_);
  // A worker that the node has refused is stopped already, but its handlers may still run.
  settled_.wait(lock, [this] {
    return is_closed_ || (!has_running_handlers() && std::ranges::all_of(abandoned_, &abandoned_thread::is_hung));
  });
  is_closed_ = true;
  const bool is_clean =
      std::ranges::all_of(stopping_, [](const auto& task) { return task->thread == std::thread::id{}; }) &&
      std::ranges::all_of(abandoned_, [](const abandoned_thread& one) { return one.life.expired(); });
  std::vector<std::thread> pool = std::exchange(threads_, {});
  lock.unlock();
  settled_.notify_all();
  for (std::thread& thread : pool) thread.join();
  return is_clean;
}

}  // namespace hive
