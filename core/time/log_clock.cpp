#include "core/time/log_clock.hpp"

#include <algorithm>

namespace hive::core {
namespace {

/// One millisecond is made up in so many.
constexpr std::int64_t slew = 10;

}  // namespace

std::int64_t log_clock::extrapolate(std::int64_t steady_ms) const {
  return time_unix_ms_ + std::max<std::int64_t>(0, steady_ms - steady_ms_);
}

void log_clock::go_on(std::int64_t steady_ms) {
  if (time_unix_ms_ != 0) time_unix_ms_ = extrapolate(steady_ms);
  steady_ms_ = std::max(steady_ms_, steady_ms);
}

void log_clock::observe(std::int64_t time_unix_ms, const clock_reading& at) {
  go_on(at.steady_ms);
  time_unix_ms_ = std::max(time_unix_ms_, time_unix_ms);
}

std::int64_t log_clock::take_in(const clock_reading& at) {
  go_on(at.steady_ms);
  far_ahead_.reset();
  unspent_ms_ = 0;
  const std::int64_t ahead_ms = std::max<std::int64_t>(0, at.wall_unix_ms - time_unix_ms_);
  time_unix_ms_ += ahead_ms;
  return ahead_ms;
}

std::int64_t log_clock::advance(const clock_reading& at) {
  unspent_ms_ += std::max<std::int64_t>(0, at.steady_ms - steady_ms_);
  go_on(at.steady_ms);
  const std::int64_t ahead_ms = at.wall_unix_ms - time_unix_ms_;
  if (ahead_ms <= far_ms) {
    far_ahead_.reset();
    const std::int64_t made_up_ms = std::clamp<std::int64_t>(ahead_ms, 0, unspent_ms_ / slew);
    time_unix_ms_ += made_up_ms;
    unspent_ms_ %= slew;
    return 0;
  }
  unspent_ms_ = 0;
  if (!far_ahead_) far_ahead_ = {at.steady_ms, ahead_ms};
  far_ahead_->least_ms = std::min(far_ahead_->least_ms, ahead_ms);
  if (at.steady_ms - far_ahead_->since_steady_ms < belief_ms) return 0;
  const std::int64_t taken_ms = far_ahead_->least_ms;
  far_ahead_.reset();
  time_unix_ms_ += taken_ms;
  return taken_ms;
}

}  // namespace hive::core
