#pragma once

#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <mutex>

#include "base/result.hpp"

namespace hive {

/// Follows each write with a check that begins after it. Concurrent writes share one check. Thread-safe.
class shared_check {
 public:
  using action = std::function<result<void>()>;

  /// A finished write waits for those under way for as long as it took itself, and at most for `patience`.
  explicit shared_check(std::chrono::milliseconds patience) : patience_(patience) {}

  /// Returns the failure of the write, or else the result of a check. `check` must be the same in all calls.
  result<void> run(const action& write, const action& check);

 private:
  const std::chrono::milliseconds patience_;
  std::mutex mutex_;  // guards the next two members
  std::size_t writing_ = 0;
  std::uint64_t written_ = 0;
  std::condition_variable write_ended_;
  std::mutex check_mutex_;     // held during a check; guards the members below
  std::uint64_t checked_ = 0;  // `written_` when the last check began
  result<void> last_result_;
};

}  // namespace hive
