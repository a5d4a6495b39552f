#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>

namespace hive::gate {

/// The time that counts against the frame that a connection is receiving. Arriving bytes give time back, so a frame of
/// any size passes at 10 kB/s or faster. A peer cannot save time up for later.
class frame_timer {
 public:
  using clock = std::chrono::steady_clock;

  /// Call when a frame has ended, none has begun, or the delay is not the peer's fault.
  void restart(clock::time_point now) { since_ = now; }

  /// Call with the bytes that have arrived since the last call.
  void credit(std::uint64_t bytes, clock::time_point now) {
    constexpr std::chrono::microseconds time_per_byte{100};
    since_ = std::min(now, since_ + time_per_byte * static_cast<std::int64_t>(bytes));
  }

  [[nodiscard]] clock::duration used(clock::time_point now) const { return now - since_; }

 private:
  clock::time_point since_;
};

}  // namespace hive::gate
