#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <map>
#include <string>

namespace hive::gateway {

/// How many requests a second each identity may make, a second's worth of them at once (the generic cell rate
/// algorithm: one time for each). Not thread-safe.
class request_rate {
 public:
  using clock = std::chrono::steady_clock;

  /// 0: as many as they like.
  explicit request_rate(std::uint32_t per_second_max) : per_second_max_(per_second_max) {}

  /// Counts a request. False: it is one too many; within a second there is room again.
  bool admit(const std::string& who, clock::time_point now) {
    if (per_second_max_ == 0) return true;
    if (due_.size() >= remembered_max) std::erase_if(due_, [now](const auto& one) { return one.second <= now; });
    const clock::duration each = clock::duration(std::chrono::seconds(1)) / per_second_max_;
    auto& due = due_[who];
    const auto next = std::max(due, now) + each;
    if (next - now > std::chrono::seconds(1)) return false;
    due = next;
    return true;
  }

 private:
  static constexpr std::size_t remembered_max = 10'000;

  const std::uint32_t per_second_max_;
  std::map<std::string, clock::time_point> due_;  // when all requests so far are paid for
};

}  // namespace hive::gateway
