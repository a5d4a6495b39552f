#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <thread>

namespace hive {

/// Decides whether a thread that has run out of work looks for more before it sleeps. Waking a sleeping thread takes
/// tens of microseconds. The thread polls only while most work arrives within the window, so an idle node never polls.
///
/// The kernel counts polling as work, and makes the thread wait a whole time slice behind any other that wants the
/// core. Polling therefore pauses when that happens. Not thread-safe.
class adaptive_poll {
 public:
  using clock = std::chrono::steady_clock;

  /// Longer than a round trip with its fsync on a fast disk, so that a caller who waits for each answer keeps it going.
  static constexpr std::chrono::microseconds window{1'000};
  /// A yield that takes longer shows that the core is busy.
  static constexpr std::chrono::microseconds yield_max{500};
  /// The pause doubles while the core stays busy.
  static constexpr std::chrono::milliseconds pause_min{10};
  static constexpr std::chrono::milliseconds pause_max{1'000};

  /// Whether the objects that this process creates from now on poll at all. At first they do not. Thread-safe.
  static void allow_in_process(bool is_allowed) { is_allowed_in_process() = is_allowed; }

  adaptive_poll() : is_allowed_(is_allowed_in_process()) {}
  explicit adaptive_poll(bool is_allowed) : is_allowed_(is_allowed) {}

  /// Call after each piece of work.
  void note_work(clock::time_point now = clock::now()) { note_work(now, now); }
  /// The same for work that takes long.
  void note_work(clock::time_point arrived_at, clock::time_point done_at) {
    score_ = std::clamp(score_ + (arrived_at < ends_at_ ? 1 : -miss_cost), 0, score_max);
    ends_at_ = done_at + window;
  }

  /// Whether to look for work once more. If so, other threads have been offered the core.
  [[nodiscard]] bool keep_polling() {
    const auto now = clock::now();
    if (!is_polling(now)) return false;
    std::this_thread::yield();
    note_yield(now, clock::now());
    return true;
  }

  /// The two halves of keep_polling(), without the clock.
  [[nodiscard]] bool is_polling(clock::time_point now) const {
    return is_allowed_ && score_ >= score_min && now < ends_at_ && now >= resumes_at_;
  }
  void note_yield(clock::time_point start, clock::time_point end) {
    if (end - start <= yield_max) return;
    pause_ = start < resumes_at_ + pause_ ? std::min(2 * pause_, pause_max) : pause_min;
    resumes_at_ = end + pause_;
  }

 private:
  static constexpr int score_min = 8;
  static constexpr int score_max = 16;
  static constexpr int miss_cost = 4;

  static std::atomic<bool>& is_allowed_in_process() {
    static std::atomic<bool> is_allowed{false};
    return is_allowed;
  }

  bool is_allowed_;
  clock::time_point ends_at_;
  clock::time_point resumes_at_;
  std::chrono::milliseconds pause_{0};
  int score_ = 0;  // rises with work that arrives within the window, and falls with later work
};

}  // namespace hive
