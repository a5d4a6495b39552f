#pragma once

#include <cstddef>
#include <mutex>
#include <string>
#include <vector>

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
  [[nodiscard]] std::vector<core::usage_figures> queues_after(const std::string& after, std::size_t count) const {
    const std::lock_guard lock(mutex_);
    return summary_.queues_after(after, count);
  }
  [[nodiscard]] std::vector<core::usage_figures> limits_after(const std::string& after, std::size_t count) const {
    const std::lock_guard lock(mutex_);
    return summary_.limits_after(after, count);
  }

 private:
  mutable std::mutex mutex_;
  core::usage_summary summary_;
};

}  // namespace hive
