#include "actors/context/log_time.hpp"

#include <algorithm>
#include <cmath>
#include <utility>
#include <vector>

#include <spdlog/spdlog.h>

#include "config/logging.hpp"

namespace hive {
namespace {

/// Shorter gaps are not worth a command.
constexpr std::int64_t gap_noted_ms = 60'000;
/// Of a peer that was not heard for so long, nothing is known.
constexpr std::int64_t silence_ms_max = 60'000;

double to_seconds(std::int64_t ms) { return static_cast<double>(ms) / 1000.0; }

}  // namespace

void log_time::lead(std::int64_t last_unix_ms, const reading& at) {
  const std::lock_guard lock(mutex_);
  if (is_leading_) return;
  clock_.observe(last_unix_ms, at);
  is_leading_ = true;
  leader_.reset();
  const bool is_first = clock_.now_unix_ms() == 0;
  const std::int64_t taken_ms = clock_.take_in({median_wall(at), at.steady_ms});
  if (!is_first && taken_ms >= gap_noted_ms) {
    config::logger("clock")->info(
        "the time of the log goes ahead by {:.1f} s since its last command: the node was down, or the clock was "
        "changed",
        to_seconds(taken_ms));
    note(taken_ms);
  }
  warn(at);
}

void log_time::follow() {
  const std::lock_guard lock(mutex_);
  is_leading_ = false;
}

void log_time::observe(std::int64_t time_unix_ms, const reading& at) {
  const std::lock_guard lock(mutex_);
  clock_.observe(time_unix_ms, at);
}

void log_time::hear_leader(std::uint64_t node_id, std::int64_t time_unix_ms, const reading& at) {
  const std::lock_guard lock(mutex_);
  if (is_leading_) return;
  if (std::exchange(leader_id_, node_id) != node_id) leader_.reset();
  leader_ = {std::max(time_unix_ms, time_at(at.steady_ms)), at.steady_ms};
}

std::int64_t log_time::time_at(std::int64_t steady_ms) const {
  const std::int64_t own = clock_.extrapolate(steady_ms);
  return leader_ ? std::max(own, leader_->wall_unix_ms + steady_ms - leader_->steady_ms) : own;
}

std::int64_t log_time::now_unix_ms(const reading& at) {
  const std::lock_guard lock(mutex_);
  warn(at);
  if (!is_leading_) return time_at(at.steady_ms);
  const std::int64_t taken_ms = clock_.advance({median_wall(at), at.steady_ms});
  if (taken_ms > 0) {
    config::logger("clock")->warn(
        "the log's time is set ahead to the wall clock ahead_s={:.1f}: the wall clock stayed ahead for {} s, so the "
        "gap counts as downtime",
        to_seconds(taken_ms), core::log_clock::belief_ms / 1000);
    note(taken_ms);
    warn(at);
  }
  return clock_.now_unix_ms();
}

void log_time::note(std::int64_t gap_ms) {
  if (gap_ms >= gap_noted_ms) gap_ms_ += gap_ms;
}

std::int64_t log_time::gap_ms() const {
  const std::lock_guard lock(mutex_);
  return gap_ms_;
}

void log_time::gap_noted(std::int64_t gap_ms) {
  const std::lock_guard lock(mutex_);
  gap_ms_ = std::max<std::int64_t>(0, gap_ms_ - gap_ms);
}

std::int64_t log_time::clock_ahead_ms(const reading& at) const {
  const std::lock_guard lock(mutex_);
  return is_time_known() ? at.wall_unix_ms - time_at(at.steady_ms) : 0;
}

void log_time::hear(std::uint64_t node_id, std::int64_t wall_unix_ms, const reading& at) {
  const std::lock_guard lock(mutex_);
  peers_[node_id] = {wall_unix_ms, at.steady_ms};
}

void log_time::keep(const std::set<std::uint64_t>& node_ids) {
  const std::lock_guard lock(mutex_);
  std::erase_if(peers_, [&](const auto& peer) { return !node_ids.contains(peer.first); });
}

std::int64_t log_time::skew_ms(std::uint64_t node_id, const reading& at) const {
  const std::lock_guard lock(mutex_);
  const auto found = peers_.find(node_id);
  if (found == peers_.end()) return 0;
  return found->second.wall_unix_ms + (at.steady_ms - found->second.steady_ms) - at.wall_unix_ms;
}

// Of two in the middle the lower one: time is only ever taken in ahead, so that is the careful one.
std::int64_t log_time::median_wall(const reading& at) const {
  std::vector<std::int64_t> walls{at.wall_unix_ms};
  for (const auto& [id, heard] : peers_) {
    const std::int64_t age_ms = at.steady_ms - heard.steady_ms;
    if (age_ms <= silence_ms_max) walls.push_back(heard.wall_unix_ms + age_ms);
  }
  const auto middle = walls.begin() + static_cast<std::ptrdiff_t>((walls.size() - 1) / 2);
  std::nth_element(walls.begin(), middle, walls.end());
  return *middle;
}

void log_time::warn(const reading& at) {
  if (!is_time_known()) return;
  const std::int64_t ahead_ms = at.wall_unix_ms - time_at(at.steady_ms);
  const bool is_far = std::abs(ahead_ms) > core::log_clock::far_ms;
  if (is_far == is_far_) return;
  is_far_ = is_far;
  if (is_far) {
    config::logger("clock")->warn(
        "the wall clock differs from the log's time ahead_s={:.1f}: timers follow the monotonic clock; correct the "
        "system clock",
        to_seconds(ahead_ms));
  } else {
    config::logger("clock")->info("the wall clock agrees with the log's time again");
  }
}

}  // namespace hive
