#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "actors/context/service_context.hpp"

namespace hive {

/// What a leader knows about the disk of a voter.
struct voter_disk {
  std::uint64_t node_id = 0;
  std::uint64_t purge_bytes = 0;  // the purge threshold that its disk space alone would give
  std::uint64_t commit_us = 0;    // see commit_times; 0: unknown
  bool is_estimate = false;       // it has not yet reported the figures behind purge_bytes
  bool has_room = true;           // it is well short of refusing new work
  bool can_lead = true;           // it has caught up, and its disk is neither full nor behind
};

/// The disks of a cluster, as its leader sees them.
struct cluster_disks {
  voter_disk leader;
  std::vector<voter_disk> followers;  // the other voters, except those that are unreachable or take no part
  std::size_t voters = 1;             // including the leader and those exceptions
  std::uint64_t state_bytes = 0;
  bool is_leader_full = false;
  bool is_leader_stalled = false;
  std::int64_t since_slow_hand_over_ms = INT64_MAX;  // by any member
};

/// The purge thresholds of a cluster. The lasting one is the largest that a quorum of the reachable voters allows. A
/// threshold applies at once only if a majority of at least two report it, so one disk never causes a sudden purge.
purge_thresholds quorum_thresholds(const cluster_disks& disks);

enum class hand_over_reason : std::uint8_t { full, stalled, short_of_space, slow };

struct hand_over {
  std::uint64_t node_id = 0;
  hand_over_reason reason = hand_over_reason::full;
};

inline constexpr std::int64_t slow_hand_over_pause_ms = 600'000;

/// The follower that should lead instead, if any. Space goes before speed. Pure.
///
/// A successor must be better by a wider margin than the figures' noise, so it has no reason to hand back.
std::optional<hand_over> choose_leader(const cluster_disks& disks);

/// The typical duration of a member's durable commits. It samples one a second, so a short burst does not count.
class commit_times {
 public:
  void note(std::uint64_t now_ms, std::uint64_t duration_us);
  /// The median of the last 15 samples; 0 until there are eight.
  [[nodiscard]] std::uint64_t median_us() const { return median_us_; }
  /// What a member tells its leader: the median, or the last sample if that is longer. When two disks turn slow
  /// together, the leader's median may turn first, and it must not choose the other one.
  [[nodiscard]] std::uint64_t reported_us() const {
    return median_us_ == 0 ? 0 : std::max(median_us_, samples_us_.front());
  }

 private:
  std::array<std::uint64_t, 15> samples_us_{};  // the newest first
  std::uint64_t sample_due_ms_ = 0;
  std::uint64_t median_us_ = 0;
};

}  // namespace hive
