#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <unordered_map>

#include "hive/v1/files.pb.h"

namespace hive {

/// The announcements whose pieces are still arriving, so that the leader can renew their holds while an upload makes
/// progress. Kept in memory only: a client announces its pieces again after a failover. Thread-safe.
class open_uploads {
 public:
  using time_point = std::chrono::steady_clock::time_point;

  /// Of all announcements together. Beyond it, the oldest ones are no longer renewed.
  static constexpr std::size_t pieces_max = 100'000;

  /// A piece counts as progress only for the newest announcement that lacks it, so an abandoned upload is not kept
  /// alive by later ones with similar content.
  void add(const v1::WantPiecesRequest& announcement, const v1::WantPiecesResponse& answer, time_point now);

  /// Returns the piece's announcement if it was last held at least `interval` ago, and counts it as held now.
  std::shared_ptr<const v1::WantPiecesRequest> note_arrival(const std::string& hash, time_point now,
                                                            std::chrono::milliseconds interval);

 private:
  struct upload {
    std::shared_ptr<const v1::WantPiecesRequest> announcement;
    time_point held_at;
    std::size_t awaited = 0;  // its entries in awaited_by_; never 0 in uploads_
  };

  /// Forgets an upload together with its last awaited piece.
  void stop_awaiting(const std::string& hash);
  void forget_oldest();

  std::mutex mutex_;
  std::map<std::uint64_t, upload> uploads_;  // by number, oldest first
  std::unordered_map<std::string, std::uint64_t> awaited_by_;
  std::uint64_t last_number_ = 0;
  std::size_t pieces_ = 0;
};

}  // namespace hive
