// The side of remote_worker that faces the HTTP worker: claims, heartbeats and cancels.
#include <algorithm>
#include <set>

#include "client/network/runtime.hpp"
#include "http_api/workers/remote_worker.hpp"

namespace hive::gateway {
namespace {

using std::chrono::milliseconds;
using std::chrono::steady_clock;

/// A worker that goes on with what it was told to stop may never have got that answer.
constexpr milliseconds tell_again_after{1'000};

}  // namespace

v1::TaskAttempt remote_worker::describe(std::uint64_t task, std::uint32_t attempt) {
  v1::TaskAttempt made;
  made.set_task_id(task);
  made.set_attempt(attempt);
  return made;
}

void remote_worker::set_draining(lock_type&, bool is_draining) {
  is_drain_news_ = is_drain_news_ || is_draining != is_draining_;
  is_draining_ = is_draining;
}

/// A task that the worker never got takes no slot there: its end is reported for it.
void remote_worker::cancel(lock_type&, const v1::TaskAttempt& which) {
  const auto found = held_.find({which.task_id(), which.attempt()});
  if (found == held_.end()) return;
  if (found->second.is_delivered) {
    found->second.is_canceled = true;
    return;
  }
  std::erase(fresh_, found->first);
  held_.erase(found);
  v1::TaskReport ended;
  ended.set_task_id(which.task_id());
  ended.set_attempt(which.attempt());
  ended.mutable_canceled();
  node_->timers().after(milliseconds{0}, [weak = weak_from_this(), ended] {
    if (const auto self = weak.lock()) self->report({ended}, 0, [](const result<v1::ReportTasksResponse>&) {});
  });
}

/// What the worker does not name it never got, or has stopped.
void remote_worker::compare(lock_type&, const held_list& held) {
  std::set<key> named;
  for (const auto& one : held) named.emplace(one.task_id(), one.attempt());
  for (auto at = held_.begin(); at != held_.end();) {
    held_task& task = at->second;
    if (!task.is_delivered || named.contains(at->first)) {
      ++at;
    } else if (task.is_canceled || !task.assignment.has_spec()) {
      at = held_.erase(at);
    } else {
      task.is_delivered = false;
      fresh_.push_back(at->first);
      ++at;
    }
  }
}

work remote_worker::take_cancels(lock_type&) {
  work taken;
  taken.is_draining = is_draining_;
  const auto now = steady_clock::now();
  for (auto& [id, task] : held_) {
    if (!task.is_canceled || now - task.told_at < tell_again_after) continue;
    task.told_at = now;
    taken.canceled.push_back(describe(id.first, id.second));
  }
  return taken;
}

work remote_worker::take_work(lock_type& lock, std::size_t tasks_max) {
  work taken = take_cancels(lock);
  is_drain_news_ = false;
  while (!fresh_.empty() && taken.tasks.size() < tasks_max) {
    held_task& task = held_.at(fresh_.front());
    fresh_.pop_front();
    task.is_delivered = true;
    taken.tasks.push_back(task.assignment);
  }
  return taken;
}

std::uint64_t remote_worker::claim(const std::optional<held_list>& held, std::size_t tasks_max, milliseconds wait,
                                   work_callback done) {
  std::optional<waiting_claim> before;
  std::uint64_t number = 0;
  {
    lock_type lock(mutex_);
    heard_ = steady_clock::now();
    before.swap(claim_);
    if (held) compare(lock, *held);
    const auto is_canceled = [](const auto& one) { return one.second.is_canceled; };
    if (std::any_of(held_.begin(), held_.end(), is_canceled)) wait = std::min(wait, tell_again_after);
    number = ++claims_;
    claim_ = waiting_claim{std::move(done), tasks_max, number};
  }
  if (before) before->done({});
  serve_claim();
  node_->timers().after(wait, [weak = weak_from_this(), number] {
    const auto self = weak.lock();
    if (!self) return;
    std::optional<waiting_claim> over;
    work taken;
    {
      lock_type lock(self->mutex_);
      if (!self->claim_ || self->claim_->number != number) return;
      over.swap(self->claim_);
      self->heard_ = steady_clock::now();
      taken = self->take_work(lock, over->tasks_max);
    }
    over->done(std::move(taken));
  });
  return number;
}

void remote_worker::forget_claim(std::uint64_t number) {
  const lock_type lock(mutex_);
  if (!claim_ || claim_->number != number) return;
  claim_.reset();
  heard_ = steady_clock::now();  // until now the connection was there
}

void remote_worker::serve_claim() {
  std::optional<waiting_claim> served;
  work taken;
  {
    lock_type lock(mutex_);
    if (!claim_) return;
    const bool has_news = is_drain_news_ || is_ended_;
    taken = take_work(lock, claim_->tasks_max);
    if (taken.tasks.empty() && taken.canceled.empty() && !has_news) return;
    served.swap(claim_);
    heard_ = steady_clock::now();
  }
  served->done(std::move(taken));
}

work remote_worker::beat(const std::optional<held_list>& held) {
  lock_type lock(mutex_);
  heard_ = steady_clock::now();
  if (held) compare(lock, *held);
  return take_cancels(lock);
}

}  // namespace hive::gateway
