#include <algorithm>

#include <spdlog/logger.h>

#include "client/session/worker_session.hpp"
#include "config/logging.hpp"

namespace hive {
namespace {

constexpr milliseconds rest_max{30'000};
constexpr milliseconds undrain_pause{1'000};

}  // namespace

/// A worker at rest is drained as far as the node is concerned: who looks sees it, and others get the work.
void worker_session::begin_rest(lock_type& lock, const std::string& why) {
  if (is_resting_ || is_drain_requested_) return;
  is_resting_ = true;
  must_undrain_ = false;
  const milliseconds rest = rest_;
  rest_ = std::min(rest_ * 2, rest_max);
  give_back_waiting(lock, "the worker is backing off after failing to run a task");
  config::logger("worker")->warn(
      "the worker takes no tasks for a while name=\"{}\" pause_ms={}: it failed to run a task: {}", options_.name,
      rest.count(), why);
  link_->shared().timers().after(milliseconds{0}, [weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->request_drain();
  });
  link_->shared().timers().after(rest, [weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->end_rest();
  });
}

void worker_session::end_rest() {
  {
    const std::lock_guard lock(mutex_);
    if (has_no_type_left()) return;
    is_resting_ = false;
    if (is_drain_requested_ || is_drained_) return;
    must_undrain_ = true;
  }
  request_drain(true);
}

void worker_session::on_undrained(bool is_done) {
  if (is_done) {
    const std::lock_guard lock(mutex_);
    must_undrain_ = false;
    return;
  }
  link_->shared().timers().after(undrain_pause, [weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->request_drain(true);
  });
}

}  // namespace hive
