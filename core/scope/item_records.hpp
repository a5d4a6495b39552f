#pragma once

#include <cstdint>
#include <limits>
#include <string>

#include "base/result.hpp"
#include "core/expr/budget.hpp"
#include "core/expr/value.hpp"
#include "core/scope/array_rows.hpp"
#include "core/scope/item_names.hpp"
#include "core/tables/table.hpp"

/// What became of the items of an array, as later steps see it.
namespace hive::core {

class item_records {
 public:
  /// Throws broken_invariant if there is no such array.
  item_records(const table_reader& tables, std::uint64_t array);

  [[nodiscard]] std::uint32_t count() const { return row_.count(); }
  [[nodiscard]] expr::value item(std::uint32_t index) { return items_.at(index); }
  /// A map with attempt, exit_code, item, json, output and state; null where there is none. Null for an item that has
  /// not ended. A completed item whose output cannot be read also has output_error, which says why. So does one whose
  /// output was stored as base64 and counts more than `decoded_bytes_max`. resource_exhausted if reading takes more
  /// than `cost` has.
  result<expr::value> record(std::uint32_t index, expr::budget& cost,
                             std::uint64_t decoded_bytes_max = std::numeric_limits<std::uint64_t>::max());
  /// Appends a line of JSON for each item from `first` on, until there are `bytes_max` bytes or more, or `cost` has
  /// nothing left. Returns the item that comes next; count() if that was all.
  std::uint32_t append_lines(std::uint32_t first, std::size_t bytes_max, std::string& lines, expr::budget& cost);

 private:
  const table_reader& tables_;
  std::uint64_t array_;
  v1::Array row_;
  std::string type_;
  item_reader items_;
  name_reader names_{tables_, array_};
};

}  // namespace hive::core
