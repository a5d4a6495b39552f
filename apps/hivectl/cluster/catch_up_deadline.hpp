#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

namespace hive::hivectl {

/// When hivectl stops waiting for a member to catch up.
class catch_up_deadline {
 public:
  using time_point = std::chrono::steady_clock::time_point;
  static constexpr std::chrono::minutes standstill_max{10};
  /// A snapshot that starts over more often than this is not making progress.
  static constexpr int restarts_max = 3;

  /// Without a `limit`, the wait goes on until the member has made no progress for standstill_max.
  catch_up_deadline(std::optional<std::chrono::milliseconds> limit, time_point now)
      : is_fixed_(limit.has_value()), at_(now + limit.value_or(standstill_max)) {}

  /// Takes the leader's figures for the member. Both can fall, because a new leader starts a new snapshot.
  /// Neither moves while the member verifies its snapshot, but the leader drops a snapshot whose member has stalled.
  void observe(std::uint64_t snapshot_bytes_sent, std::uint64_t match_index, time_point now,
               bool is_verifying = false) {
    if (snapshot_bytes_sent < bytes_sent_) ++restarts_;
    const bool is_fetching = (is_verifying || snapshot_bytes_sent > bytes_sent_) && restarts_ <= restarts_max;
    if (!is_fixed_ && (is_fetching || match_index > match_index_)) at_ = now + standstill_max;
    bytes_sent_ = snapshot_bytes_sent;
    match_index_ = match_index;
  }

  [[nodiscard]] time_point at() const { return at_; }

 private:
  bool is_fixed_;
  time_point at_;
  int restarts_ = 0;
  std::uint64_t bytes_sent_ = 0;
  std::uint64_t match_index_ = 0;
};

}  // namespace hive::hivectl
