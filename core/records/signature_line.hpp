#pragma once

#include <compare>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "core/records/ready_rows.hpp"

namespace hive::core {

struct limited_key;
struct signature_line;

/// A signature's first ready task.
struct ready_head {
  ready_place place;
  std::uint32_t signature = 0;
  friend auto operator<=>(const ready_head&,
                          const ready_head&) = default;  // NOLINT(modernize-use-nullptr): a false alarm
};

/// The place of a signature when fairness keys take turns: the smallest goes first.
struct turn {
  std::uint32_t rank = 0;  // the priority; in a queue with aging keys of fairness share first, and all have 0
  std::uint64_t use = 0;   // of its key of fairness
  std::uint32_t inverted_priority = 0;
  std::uint64_t task = 0;
  std::uint32_t signature = 0;
  friend auto operator<=>(const turn&, const turn&) = default;  // NOLINT(modernize-use-nullptr): a false alarm

  [[nodiscard]] ready_place place() const { return {inverted_priority, task}; }
};

/// Replaces the element `listed` of `set` with `wanted`, and notes that in `listed`. Either may be missing.
template <class Value>
void relist(std::set<Value>& set, std::optional<Value>& listed, const std::optional<Value>& wanted) {
  if (listed == wanted) return;
  auto node = listed ? set.extract(*listed) : typename std::set<Value>::node_type{};
  if (wanted && node) {
    node.value() = *wanted;
    set.insert(std::move(node));
  } else if (wanted) {
    set.insert(*wanted);
  }
  listed = wanted;
}

template <class Value>
std::optional<Value> first_of(const std::set<Value>& set) {
  return set.empty() ? std::nullopt : std::optional{*set.begin()};
}

/// Which line of a key.
struct line_id {
  std::uint32_t worker_signature = 0;
  std::uint32_t units = 1;                                            // that its signatures ask for
  bool is_fair = false;                                               // they have keys of fairness
  bool is_exempt = false;                                             // they may use reserved units
  bool is_waking = false;                                             // the rate does not apply to them
  friend auto operator<=>(const line_id&, const line_id&) = default;  // NOLINT(modernize-use-nullptr): a false alarm
};

/// The signatures of one fairness key in one line. A bundle's turn changes when the key is charged, and it can start
/// only while the line is open. It is listed with one of the two, so that the other one can change without visiting it:
/// see core/admission/fair_lines.hpp.
struct fair_bundle {
  std::set<ready_head> heads;  // not empty
  bool is_parked = false;      // listed in its line; otherwise in its key's fair_group
  turn listed;
};

/// The bundles of one fairness key and worker signature that are not parked. Their `use` is 0.
struct fair_group {
  std::set<turn> bundles;     // not empty
  std::optional<turn> shown;  // the first one, with the key's use
};

/// Signatures with limits and ready tasks stand in line at one key: the first that has no room for them, else the one
/// that most share. While the key has room the first in line is to be seen beside the signature that asks for the
/// same worker. So a key that fills or frees costs the same however many wait for it.
struct signature_line {
  limited_key* key = nullptr;
  line_id id;
  bool is_open = false;             // the key has room, and the line is not shelved
  bool is_shelved = false;          // see core/admission/lines.hpp
  std::set<ready_head> heads;       // not empty
  std::uint64_t ready = 0;          // tasks of them all
  std::optional<ready_head> shown;  // the first one, while it is open

  std::map<const limited_key*, fair_bundle> bundles;  // by fairness key; only for look-ups
  std::set<turn> parked;                              // each `use` is at most that of its fairness key
  std::optional<turn> shown_parked;                   // the first one, while it is open
};

}  // namespace hive::core
