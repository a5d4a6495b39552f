#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "hive/v1/task.pb.h"

namespace hive::core {

/// Decoded statuses that were written a moment ago, because a copy costs less than parsing. An entry counts only while
/// the row has the same bytes, so undo, reloads and purges need not tell the cache.
struct row_caches {
  static constexpr std::size_t status_count = 1024;
  static constexpr std::size_t status_bytes_max = 256;

  struct decoded_status {
    std::string row;
    v1::TaskStatus status;
  };
  std::array<decoded_status, status_count> statuses;

  void keep_status(std::uint64_t id, std::string_view row, const v1::TaskStatus& status) {
    if (row.size() > status_bytes_max) return;
    decoded_status& kept = statuses[id % status_count];
    kept.row.clear();  // in case the copy throws
    kept.status = status;
    kept.row = row;
  }

  /// Null if the row has to be parsed.
  [[nodiscard]] const v1::TaskStatus* find_status(std::uint64_t id, std::string_view row) const {
    const decoded_status& kept = statuses[id % status_count];
    return !row.empty() && kept.row == row ? &kept.status : nullptr;
  }
};

}  // namespace hive::core
