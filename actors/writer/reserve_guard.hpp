#pragma once

#include <cstdint>
#include <vector>

#include "actors/entries/entry_result.hpp"
#include "actors/writer/member_room.hpp"
#include "config/repeated_line.hpp"
#include "core/tables/table.hpp"

namespace hive {

/// Keeps the end of a cluster's reserve for purges. A single node can refuse a commit that does not fit, but a member
/// must apply what is committed, and needs an entry even to purge.
///
/// Requests that bring data may use half of the reserve. All others, such as cancels and ticks, may use three quarters.
/// One guard serves one term of leadership.
class reserve_guard {
 public:
  /// Answers the requests that do not fit, and removes them from the batch. `room` is that of the fullest member that
  /// is needed to commit.
  void refuse_what_cannot_fit(const member_room& room, std::uint64_t own_used_bytes, const core::table_reader& tables,
                              std::vector<pending_write>& batch);

 private:
  /// Ticks finish a large purge, so they may go on while there is no more data than when it began. This is the leader's
  /// own figure, because those of followers lag.
  std::uint64_t tick_ceiling_bytes_ = 0;
  bool has_looked_for_purge_ = false;  // that began while there was room, or under an earlier leader
  config::repeated_line report_line_;
};

}  // namespace hive
