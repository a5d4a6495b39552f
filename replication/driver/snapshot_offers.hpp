#pragma once

#include <algorithm>
#include <map>
#include <optional>
#include <vector>

#include "replication/members/types.hpp"
#include "replication/raft/number_source.hpp"

namespace hive::replication {

/// The sending side of snapshot transfers: which copies were offered to whom. While one is open the log keeps what its
/// receiver will need afterwards.
class snapshot_offers {
 public:
  enum class phase : std::uint8_t {
    offered,
    pulled,
    sent,       // to its end; the receiver falls silent while it puts the copy in place
    installed,  // the receiver is catching up, and the offer's index follows it
  };
  struct offer {
    node_id peer;
    log_index index = 0;  // the copy must have reached it
    time_ms active_ms = 0;
    phase at = phase::offered;
  };

  snapshot_offers(std::uint64_t random_seed, std::uint32_t offers_max, std::uint32_t idle_ms_max,
                  std::uint32_t install_ms_max)
      : state_(random_seed), offers_max_(offers_max), idle_ms_max_(idle_ms_max), install_ms_max_(install_ms_max) {}

  /// A new offer; an older one to the same peer that was never pulled is forgotten, and beyond the limit the one that
  /// was idle longest.
  snapshot_id add(node_id peer, log_index index, time_ms now);
  /// A pull: null if it is unknown or another peer's.
  const offer* touch(snapshot_id id, node_id peer, time_ms now);
  [[nodiscard]] const offer* find(snapshot_id id) const;
  void close(snapshot_id id);
  void close_all();
  void note_sent(snapshot_id id) { offers_.at(id).at = std::max(offers_.at(id).at, phase::sent); }
  /// The peer may have died, so its offers expire as if it were not installing.
  void note_unlinked(node_id peer);
  /// The peer's log has come to `match`: a copy that it does not need any more is closed. Unless the peer is near the
  /// log's end, the offer goes on pinning the log for as long as the peer advances.
  void note_match(node_id peer, log_index match, bool is_near, time_ms now);
  [[nodiscard]] bool is_empty() const { return offers_.empty(); }
  /// Whether the peer, whose log ends at `last`, has been offered a copy or has pulled one since
  /// then.
  [[nodiscard]] bool is_fetching(node_id peer, log_index last, time_ms since) const;
  void expire(time_ms now);
  /// What was closed since the last call.
  std::vector<snapshot_id> take_closed() { return std::exchange(closed_, {}); }
  /// The smallest index that an open offer needs the log from; nothing if there is none.
  [[nodiscard]] std::optional<log_index> pinned(bool only_pulled = false) const;

 private:
  void erase(std::map<snapshot_id, offer>::iterator where);

  std::uint64_t state_;
  std::uint32_t offers_max_;
  std::uint32_t idle_ms_max_;
  std::uint32_t install_ms_max_;
  std::map<snapshot_id, offer> offers_;
  std::vector<snapshot_id> closed_;
};

}  // namespace hive::replication
