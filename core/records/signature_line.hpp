#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <set>

namespace hive::core {

struct limited_key;

/// The place of a task among those that are ready: the smallest goes first.
struct ready_place {
  std::uint32_t inverted_priority = 0;
  std::uint64_t task = 0;
  friend auto operator<=>(const ready_place&,
                          const ready_place&) = default;  // NOLINT(modernize-use-nullptr): a false alarm
};

/// The place of a signature among those with limits: the smallest goes first.
struct turn {
  std::uint32_t rank = 0;  // the priority; in a queue with aging keys of fairness share first, and all have 0
  std::uint64_t use = 0;   // of its key of fairness
  std::uint32_t inverted_priority = 0;
  std::uint64_t task = 0;
  std::uint32_t signature = 0;
  friend auto operator<=>(const turn&, const turn&) = default;  // NOLINT(modernize-use-nullptr): a false alarm

  [[nodiscard]] ready_place place() const { return {inverted_priority, task}; }
};

/// Which line of a key.
struct line_id {
  std::uint32_t worker_signature = 0;
  std::uint32_t units = 1;                                            // that its signatures ask for
  bool is_fair = false;                                               // they have keys of fairness
  friend auto operator<=>(const line_id&, const line_id&) = default;  // NOLINT(modernize-use-nullptr): a false alarm
};

/// Signatures with limits and ready tasks stand in line at one key: the first that has no room for them, else that of
/// their first limit. While the key has room the first in line is to be seen beside the signature that asks for the
/// same worker. So a key that fills or frees costs the same however many wait for it.
struct signature_line {
  limited_key* key = nullptr;
  line_id id;
  bool is_open = false;       // the key has room
  std::set<turn> turns;       // not empty
  std::uint64_t ready = 0;    // tasks of them all
  std::optional<turn> shown;  // the first one, while it is open
};

}  // namespace hive::core
