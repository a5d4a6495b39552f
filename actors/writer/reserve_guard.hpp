#pragma once

#include <cstdint>
#include <vector>

#include "actors/entries/entry_result.hpp"
#include "persistence/store.hpp"

namespace hive {

/// Keeps the end of a cluster's reserve for purges. A single node can refuse a commit that does not fit, but a member
/// must apply what is committed, and needs an entry even to purge.
///
/// Requests that bring data may use half of the reserve. All others, such as cancels and ticks, may use three quarters.
class reserve_guard {
 public:
  /// Answers the requests that do not fit, and removes them from the batch.
  void refuse_what_cannot_fit(const persistence::storage_figures& storage, std::vector<pending_write>& batch);

 private:
  /// Ticks finish a large purge, so they may go on while the store is no larger than when it began.
  std::uint64_t tick_ceiling_bytes_ = 0;
};

}  // namespace hive
