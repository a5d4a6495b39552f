#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "replication/members/types.hpp"

namespace hive::replication {

/// What the tables of a member hold behind an entry, in 64 bits.
struct state_digest {
  log_index index = 0;  // 0: it has none to tell
  std::uint64_t value = 0;
};

/// Compares the states of members behind the same entries. All apply the same log, so whose state differs has a damaged
/// memory or disk, or a rule of the program is not the same everywhere.
class state_check {
 public:
  /// Members take a digest behind each entry of commands whose index is a multiple of it.
  static constexpr log_index interval = 256;

  /// Keeps those of the last entries: who is far behind is compared once it has caught up. A member that has
  /// none to tell has started anew, perhaps with another state: what it told before is forgotten.
  void note(node_id who, const state_digest& digest);

  struct difference {
    log_index index = 0;
    std::string digests;        // of each member that told one
    bool is_own_wrong = false;  // a majority of the voters has one state, and `own` another
    bool is_undecided = false;  // no state can have a majority, whatever those say that are still to be heard
  };
  /// None: as far as is known, those who told of the last entry agree, and `own` is contradicted by no majority.
  /// `away`: members that cannot be heard now.
  [[nodiscard]] std::optional<difference> find_difference(node_id own, const configuration& members,
                                                          const std::set<node_id>& away = {}) const;

 private:
  std::map<log_index, std::map<node_id, std::uint64_t>> told_;
};

}  // namespace hive::replication
