#pragma once

#include <algorithm>
#include <chrono>
#include <thread>

namespace hive {

/// Decides whether a thread that has run out of work looks for more before it sleeps. Waking a sleeping thread takes
/// tens of microseconds. The thread polls only after work has arrived within the window several times in a row, so an
/// idle node never polls. Not thread-safe.
class adaptive_poll {
 public:
  using clock = std::chrono::steady_clock;

  /// Longer than a round trip with its fsync on a fast disk, so that a caller who waits for each answer keeps it going.
  static constexpr std::chrono::microseconds window{500};

  /// Call after each piece of work.
  void note_work(clock::time_point now = clock::now()) {
    streak_ = now < ends_at_ ? std::min(streak_ + 1, streak_min) : 0;
    ends_at_ = now + window;
  }

  /// Whether to look for work once more. If so, other threads have been offered the core.
  [[nodiscard]] bool keep_polling(clock::time_point now = clock::now()) const {
    if (streak_ < streak_min || now >= ends_at_) return false;
    std::this_thread::yield();
    return true;
  }

 private:
  static constexpr int streak_min = 8;

  clock::time_point ends_at_;
  int streak_ = 0;
};

}  // namespace hive
