#pragma once

#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <set>

#include "core/time/log_clock.hpp"

namespace hive {

/// The time of this node's log, and what is known of other clocks. While the node leads (a node that stands alone
/// always does) the time follows the median of the members' wall clocks; while it does not, it goes on by the steady
/// clock from the last command, or from what the leader says. Says in the log, once each, that the wall clock is far
/// from it and that it is not any more. Thread-safe.
class log_time {
 public:
  using reading = core::clock_reading;

  /// This node leads from now on: what the wall clocks are ahead is taken in. `last_unix_ms`: of the newest command.
  void lead(std::int64_t last_unix_ms, const reading& at);
  void follow();
  /// A command of this time is in the log.
  void observe(std::int64_t time_unix_ms, const reading& at);
  /// The leader says that it is this time; what came late counts less. Holds until this node leads, or another one
  /// does: only commands make a time that all keep.
  void hear_leader(std::uint64_t node_id, std::int64_t time_unix_ms, const reading& at);
  /// Now, for commands and timers. Never goes back while this node leads.
  std::int64_t now_unix_ms(const reading& at);
  /// What was taken in at once and is not in the log yet (core NoteGap); 0: nothing that matters.
  [[nodiscard]] std::int64_t gap_ms() const;
  /// A NoteGap of so much is in the log.
  void gap_noted(std::int64_t gap_ms);
  /// The wall clock less the time of the log; 0 before that is known.
  [[nodiscard]] std::int64_t clock_ahead_ms(const reading& at) const;

  /// What a peer's wall clock said at `at`.
  void hear(std::uint64_t node_id, std::int64_t wall_unix_ms, const reading& at);
  /// Others are forgotten.
  void keep(const std::set<std::uint64_t>& node_ids);
  /// The peer's wall clock less ours, as far as it was heard; 0: it was not.
  [[nodiscard]] std::int64_t skew_ms(std::uint64_t node_id, const reading& at) const;

 private:
  [[nodiscard]] std::int64_t median_wall(const reading& at) const;
  void note(std::int64_t gap_ms);
  void warn(const reading& at);
  [[nodiscard]] std::int64_t time_at(std::int64_t steady_ms) const;
  /// The log's last command may be of long ago.
  [[nodiscard]] bool is_time_known() const { return is_leading_ || leader_; }

  mutable std::mutex mutex_;
  core::log_clock clock_;
  std::optional<reading> leader_;  // the log's time as it says, our steady clock
  std::uint64_t leader_id_ = 0;
  std::map<std::uint64_t, reading> peers_;  // their wall clocks, our steady clock
  std::int64_t gap_ms_ = 0;
  bool is_leading_ = false;
  bool is_far_ = false;  // as was said
};

}  // namespace hive
