#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>

namespace hive {

/// The time of a cluster's log, as a client knows it: what a node last said, plus the time since on the steady clock.
/// The client's wall clock does not matter. Thread-safe.
class log_time_estimate {
 public:
  /// Ignores 0, which stands for no time.
  void note(std::int64_t log_unix_ms) {
    if (log_unix_ms != 0) ahead_ms_ = log_unix_ms - steady_ms();
  }

  /// 0 if no node has said it yet.
  [[nodiscard]] std::int64_t now_unix_ms() const {
    const std::int64_t ahead_ms = ahead_ms_;
    return ahead_ms == 0 ? 0 : steady_ms() + ahead_ms;
  }

 private:
  static std::int64_t steady_ms() {
    const auto now = std::chrono::steady_clock::now().time_since_epoch();
    return std::chrono::duration_cast<std::chrono::milliseconds>(now).count();
  }

  std::atomic<std::int64_t> ahead_ms_{0};  // of the steady clock
};

}  // namespace hive
