#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "core/records/signature_line.hpp"

namespace hive::core {

/// The turns of all worker signatures in one queue with fairness keys; see core/admission/fair_choice.hpp.
struct turn_index {
  /// The first task without a fairness key, and the first turn with one, of one worker signature.
  struct listing {
    std::optional<ready_head> unkeyed;
    std::optional<turn> keyed;
  };
  /// The shelved groups of one fairness key.
  struct group_shelf {
    std::map<std::uint32_t, fair_group> groups;  // by worker signature; not empty
    std::set<turn> firsts;                       // the first bundle of each
    std::optional<turn> shown;                   // the first of those, with the key's use
  };

  void list(std::uint32_t worker_signature, const listing& wanted) {
    const auto place = listed.try_emplace(worker_signature).first;
    relist(unkeyed, place->second.unkeyed, wanted.unkeyed);
    relist(keyed, place->second.keyed, wanted.keyed);
    if (!wanted.unkeyed && !wanted.keyed) listed.erase(place);
  }

  std::map<std::uint32_t, listing> listed;
  std::set<ready_head> unkeyed;
  std::set<turn> keyed;
  std::set<std::uint32_t> requests;  // the signatures that ask for resources and have a task which may start

  // Addresses order these two only for look-ups.
  std::map<const limited_key*, group_shelf> shelves;
  std::set<std::pair<std::uint32_t, limited_key*>> shelved_groups;  // their worker signatures and fairness keys
  std::set<turn> shelved;                                           // what each shelf shows
};

}  // namespace hive::core
