#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "apps/hivectl/apply/apply_scope.hpp"
#include "apps/hivectl/apply/wanted_state.hpp"
#include "client/client.hpp"

namespace hive::hivectl {

/// What `hivectl apply` does with one definition, schedule, queue, limit or webhook.
struct planned_change {
  enum class action : std::uint8_t { keep, create, update, remove };
  action what = action::keep;
  std::string kind;
  std::string name;
  std::string place;  // where it is written; empty if it is removed
  /// Makes the change, and returns a note for the user, if there is one. Not set for `keep`.
  std::function<result<std::string>()> make;
  std::string earlier_set;  // the set that the entry has on the node, if any
};

struct change_plan {
  std::vector<planned_change> changes;  // in an order in which they can be made
  std::vector<std::string> warnings;
  std::vector<std::string> advice;  // those of the warnings that are mere advice
  std::vector<std::string> limit_advice;
};

/// Compares the files with the node, and checks the changes as far as possible without making any. The changes refer to
/// `connection` and `state`.
result<change_plan> plan_changes(client& connection, const wanted_state& state, const apply_scope& scope);

}  // namespace hive::hivectl
