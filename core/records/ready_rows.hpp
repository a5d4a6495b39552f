#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <vector>

#include "core/tables/table.hpp"

namespace hive::core {

/// The place of a task among those that are ready: the smallest goes first.
struct ready_place {
  std::uint32_t inverted_priority = 0;
  std::uint64_t task = 0;
  friend auto operator<=>(const ready_place&,
                          const ready_place&) = default;  // NOLINT(modernize-use-nullptr): a false alarm
};

/// A cache of the first rows that one signature has in table::ready, so that most leases need no scan.
class ready_rows {
 public:
  [[nodiscard]] std::optional<ready_place> first() const {
    return rows_.empty() ? std::nullopt : std::optional{rows_.back()};
  }

  /// Reads the rows again. Skipped rows come back.
  void load(const table_reader& tables, std::uint32_t signature);
  /// Call after the table has changed.
  void add(const ready_place& place);
  void remove(const table_reader& tables, std::uint32_t signature, const ready_place& place);
  /// Hides the first row until the next load(), although it stays in the table.
  void skip_first(const table_reader& tables, std::uint32_t signature);

 private:
  void read_more(const table_reader& tables, std::uint32_t signature);

  std::vector<ready_place> rows_;            // descending; empty only if no row is left
  std::optional<ready_place> cached_until_;  // later rows are not cached; not set: all are
  bool has_skipped_ = false;
};

}  // namespace hive::core
