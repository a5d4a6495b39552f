#pragma once

#include <mutex>

#include "core/views/usage_summary.hpp"

namespace hive {

/// The usage of queues and limits as of the last committed entry. The writer applies changes; any thread may read.
class usage_board {
 public:
  void apply(const core::usage_changes& changes) {
    const std::lock_guard lock(mutex_);
    summary_.apply(changes);
  }
  [[nodiscard]] core::usage_report report() const {
    const std::lock_guard lock(mutex_);
    return summary_.report();
  }

 private:
  mutable std::mutex mutex_;
  core::usage_summary summary_;
};

}  // namespace hive
