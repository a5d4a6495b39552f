#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "persistence/store.hpp"

namespace hive {

/// A request's data stands in its entry and in its rows.
constexpr std::int64_t stored_per_request_byte = 2;

/// The room that one member of a cluster has left.
struct member_room {
  bool is_full = false;          // it would refuse new work
  std::uint64_t free_bytes = 0;  // including what is left of the reserve
  std::uint64_t reserve_bytes = 0;

  static member_room of(const persistence::storage_figures& storage, bool is_full) {
    return {is_full, storage.room_bytes - std::min(storage.used_bytes, storage.room_bytes), storage.reserve_bytes()};
  }

  [[nodiscard]] member_room after_storing(std::uint64_t bytes) const {
    return {is_full, free_bytes - std::min(bytes, free_bytes), reserve_bytes};
  }
  [[nodiscard]] bool uses_reserve() const { return is_full || free_bytes < reserve_bytes; }
  /// What requests that bring data may still use. Negative if they have used too much.
  [[nodiscard]] std::int64_t bytes_for_data() const {
    return static_cast<std::int64_t>(free_bytes - reserve_bytes / 2);
  }
  /// The same for other requests, such as cancels and ticks.
  [[nodiscard]] std::int64_t bytes_for_changes() const {
    return static_cast<std::int64_t>(free_bytes - reserve_bytes / 4);
  }
};

inline bool has_more_room(const member_room& left, const member_room& right) {
  return std::pair{!left.is_full, left.bytes_for_data()} > std::pair{!right.is_full, right.bytes_for_data()};
}

/// The room of the fullest follower that a leader cannot do without, if it needs so many of these to commit.
inline std::optional<member_room> room_of_needed(std::vector<member_room> followers, std::size_t needed) {
  if (needed == 0 || followers.empty()) return std::nullopt;
  std::ranges::sort(followers, has_more_room);
  return followers[std::min(needed, followers.size()) - 1];
}

}  // namespace hive
