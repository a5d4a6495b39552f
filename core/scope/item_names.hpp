#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/tables/table.hpp"
#include "hive/v1/array.pb.h"

/// The stored names of an array's items.
namespace hive::core {

/// Writes the rows for these unique names, which are in the order of the items.
void put_item_names(table_transaction& tables, std::uint64_t array, const std::vector<std::string>& names);

/// Reads the names of an array. Neighboring items cost one look-up for some dozens.
class name_reader {
 public:
  name_reader(const table_reader& tables, std::uint64_t array) : tables_(tables), array_(array) {}

  /// Empty if the items have no names.
  std::string at(std::uint32_t index);
  /// The index of the item whose folder has this position among the gathered ones.
  std::uint32_t index_at(std::uint32_t position);
  /// The index of the item with this name, among `count` named items.
  std::optional<std::uint32_t> find(std::string_view name, std::uint32_t count);

 private:
  /// Loads the row of the index, and returns the offset in it.
  int load(std::uint32_t index);

  const table_reader& tables_;
  std::uint64_t array_;
  std::optional<std::uint32_t> first_;  // of row_
  v1::ItemNames row_;
};

/// Empty if the items have no names.
std::string read_item_name(const table_reader& tables, std::uint64_t array, std::uint32_t index);
/// What lists and messages call the item: its name, or else its index.
std::string item_label(const table_reader& tables, std::uint64_t array, std::uint32_t index);

}  // namespace hive::core
