#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>

#include "replication/members/types.hpp"

namespace hive::replication {

/// The running sum of the sizes of the log's entries. Every index that is passed in must be in the log, or be the one
/// just before it.
class entry_sizes {
 public:
  /// Forgets all entries. The next one has the index `first`.
  void reset(log_index first) {
    base_ = first - 1;
    sums_ = {0};
  }
  void append(std::uint64_t bytes) { sums_.push_back(sums_.back() + bytes); }
  void drop_after(log_index last) { sums_.erase(at(last) + 1, sums_.end()); }
  void drop_through(log_index through) {
    sums_.erase(sums_.begin(), at(through));
    base_ = through;
  }

  /// The size of the entries up to `through`.
  [[nodiscard]] std::uint64_t bytes_through(log_index through) const { return *at(through) - sums_.front(); }
  /// The last entry that must go, so that at most `entries` entries and `bytes` bytes remain up to `through`.
  [[nodiscard]] log_index last_beyond(log_index through, std::uint64_t entries, std::uint64_t bytes) const {
    const auto end = at(through);
    const auto begin = at(through - std::min(entries, through - base_));
    return through - static_cast<log_index>(end - std::lower_bound(begin, end, *end - std::min(bytes, *end)));
  }

 private:
  [[nodiscard]] std::deque<std::uint64_t>::const_iterator at(log_index index) const {
    return sums_.begin() + static_cast<std::ptrdiff_t>(index - base_);
  }

  log_index base_ = 0;  // the index that sums_.front() belongs to
  std::deque<std::uint64_t> sums_{0};
};

}  // namespace hive::replication
