#pragma once

#include <string>

#include "apps/hivectl/apply/wanted_state.hpp"
#include "base/result.hpp"

namespace hive::hivectl {

/// The entries on the node that one `hivectl apply` may change and delete.
struct apply_scope {
  std::string set;  // empty without --set
  bool is_pruning = false;
  bool takes_over = false;

  /// Puts all entries of the files into the set, if there is one. A set is pruned in all kinds, so they all count as
  /// mentioned.
  void mark(wanted_state& state) const;

  /// Whether an entry of the set `owner` is deleted if the files do not name it.
  [[nodiscard]] bool prunes(const std::string& owner) const { return is_pruning && owner == set; }

  /// Whether applying an entry of the set `owner` changes its set.
  [[nodiscard]] bool moves(const std::string& owner) const { return !set.empty() && owner != set; }

  /// Fails if the files may not name an entry of the set `owner`.
  [[nodiscard]] result<void> check_claim(const std::string& kind, const std::string& name,
                                         const std::string& owner) const;
};

}  // namespace hive::hivectl
