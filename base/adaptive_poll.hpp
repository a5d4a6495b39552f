#pragma once

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <thread>

namespace hive {

/// Decides whether a thread that has run out of work looks for more before it sleeps. Waking a sleeping thread takes
/// tens of microseconds. The thread polls only after work has arrived within the window several times in a row, so an
/// idle node never polls. Not thread-safe.
class adaptive_poll {
 public:
  using clock = std::chrono::steady_clock;

  /// A window of 0 turns polling off.
  explicit adaptive_poll(std::chrono::microseconds window) : window_(window) {}

  /// The window in an environment variable, in microseconds; 0 if it is not set.
  static std::chrono::microseconds window_in(const char* variable) {
    const char* const text = std::getenv(variable);
    return std::chrono::microseconds{text == nullptr ? 0 : std::strtol(text, nullptr, 10)};
  }

  /// Call after each piece of work.
  void note_work(clock::time_point now = clock::now()) {
    streak_ = now < ends_at_ ? std::min(streak_ + 1, streak_min) : 0;
    ends_at_ = now + window_;
  }

  /// Whether to look for work once more. If so, other threads have been offered the core.
  [[nodiscard]] bool keep_polling(clock::time_point now = clock::now()) const {
    if (streak_ < streak_min || now >= ends_at_) return false;
    std::this_thread::yield();
    return true;
  }

 private:
  static constexpr int streak_min = 8;

  std::chrono::microseconds window_;
  clock::time_point ends_at_;
  int streak_ = 0;
};

}  // namespace hive
