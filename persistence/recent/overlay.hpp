#pragma once

#include <optional>
#include <string_view>

#include "core/tables/forwarding_reader.hpp"
#include "core/tables/table.hpp"
#include "persistence/recent/gap_memory.hpp"
#include "persistence/recent/layered_view.hpp"

namespace hive::persistence {

/// Changes in memory over tables that they leave alone, until they are written there or given up. It may outlive the
/// transaction over which it was begun, and may lie over another one. Single-threaded.
class overlay final : public core::forwarding_reader<overlay, core::table_transaction> {
 public:
  /// `below` must be there, and hold the same rows, whenever this is read or changed.
  explicit overlay(const core::table_reader& below);

  /// From now on these are below, which hold the same rows as those before.
  void lay_over(const core::table_reader& below) { view_.lay_over(below); }
  /// What a data file needs for the rows that were put, at most.
  [[nodiscard]] std::uint64_t growth_bytes() const { return view_.newer().rows.growth_bytes; }
  /// Each row as it was changed last. Reads nothing of what is below.
  void write_to(core::table_transaction& target) const;

  [[nodiscard]] const layered_view& source() const { return view_; }
  /// Refuses the keys that a store refuses: what is taken here can be written there.
  void put(core::table where, std::string_view key, std::string_view value) override;
  void insert(core::table where, std::string_view key, std::string_view value) override;
  bool erase(core::table where, std::string_view key) override { return view_.erase(where, key); }

 private:
  gap_memory gaps_;
  layered_view view_;
};

}  // namespace hive::persistence
