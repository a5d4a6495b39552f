#include <algorithm>
#include <utility>

#include <spdlog/logger.h>

#include "client/session/worker_session.hpp"
#include "config/logging.hpp"

namespace hive {
namespace {

/// A slow start or a failover must not look like a lack of work.
constexpr milliseconds unconnected_idle_min{30'000};
constexpr milliseconds retirement_pause_max{250};

milliseconds time_since(steady_time then) {
  return std::chrono::duration_cast<milliseconds>(std::chrono::steady_clock::now() - then);
}

}  // namespace

std::int64_t worker_session::lifetime_left_ms() const {
  if (options_.lifetime <= milliseconds{0}) return 0;
  return std::max<std::int64_t>(1, (options_.lifetime - time_since(started_at_)).count());
}

bool worker_session::is_retiring() const {
  const std::lock_guard lock(mutex_);
  return is_retiring_;
}

void worker_session::watch_retirement() {
  constexpr milliseconds never = milliseconds::max();
  milliseconds idle_left = never;
  const milliseconds life_left =
      options_.lifetime > milliseconds{0} ? options_.lifetime - time_since(started_at_) : never;
  {
    const std::lock_guard lock(mutex_);
    if (is_drain_requested_ || status_ == worker_status::stopped) return;
    if (!held_.empty() || !stopping_.empty()) busy_at_ = std::chrono::steady_clock::now();
    if (options_.idle_exit > milliseconds{0}) {
      const milliseconds idle_max =
          link_session_ ? options_.idle_exit : std::max(options_.idle_exit, unconnected_idle_min);
      idle_left = idle_max - time_since(busy_at_);
    }
    is_retiring_ = std::min(idle_left, life_left) <= milliseconds{0};
  }
  const milliseconds left = std::min(idle_left, life_left);
  if (left == never) return;
  if (left <= milliseconds{0}) {
    config::logger("worker")->info("the worker {} name=\"{}\"",
                                   left == life_left ? "has reached its lifetime" : "is idle", options_.name);
    return drain();
  }
  link_->shared().timers().after(std::min(left, retirement_pause_max), [weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->watch_retirement();
  });
}

/// Stops taking work, and ends once the running tasks have, however long they take.
void worker_session::give_up(const error& why) {
  {
    const std::lock_guard lock(mutex_);
    if (is_drain_requested_ || std::exchange(is_retiring_, true)) return;
    refusal_ = why;
  }
  config::logger("worker")->error("the worker drains name=\"{}\": {}", options_.name, why.message);
  drain();
}

void worker_session::drain() {
  {
    lock_type lock(mutex_);
    if (is_drain_requested_ || status_ == worker_status::stopped) return;
    is_drain_requested_ = true;
    if (status_ == worker_status::active) status_ = worker_status::draining;
    give_back_waiting(lock, "the worker is draining");
  }
  request_drain();
  send_reports();
  check_done();
}

}  // namespace hive
