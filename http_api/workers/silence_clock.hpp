#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <memory>
#include <mutex>

namespace hive::gateway {

/// Measures how long an HTTP worker has been silent, without the time in which it was waiting for the node. Create it
/// with std::make_shared. Thread-safe.
class silence_clock : public std::enable_shared_from_this<silence_clock> {
 public:
  using clock = std::chrono::steady_clock;
  /// While a copy of it exists, the worker is not silent. The silence begins again when the last one has gone.
  using hold = std::shared_ptr<void>;

  void note_heard() {
    const std::lock_guard lock(mutex_);
    heard_ = clock::now();
  }

  /// Take one while the node works on a request of the worker.
  [[nodiscard]] hold take_hold() {
    {
      const std::lock_guard lock(mutex_);
      ++holds_;
    }
    return {this, [self = shared_from_this()](void*) {
              const std::lock_guard lock(self->mutex_);
              --self->holds_;
              self->heard_ = clock::now();
            }};
  }

  /// Takes off a time in which the node was not reading requests.
  void discount(clock::duration time) {
    const std::lock_guard lock(mutex_);
    heard_ = std::min(clock::now(), heard_ + time);
  }

  [[nodiscard]] clock::duration silence() const {
    const std::lock_guard lock(mutex_);
    return holds_ > 0 ? clock::duration::zero() : clock::now() - heard_;
  }

 private:
  mutable std::mutex mutex_;
  clock::time_point heard_ = clock::now();
  std::size_t holds_ = 0;
};

}  // namespace hive::gateway
