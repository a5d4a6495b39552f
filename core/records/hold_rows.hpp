#pragma once

#include <array>
#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <google/protobuf/message.h>

#include "core/records/file_mentions.hpp"
#include "core/tables/keys.hpp"
#include "core/tables/table.hpp"

/// Which rows hold which files. A row holds each tree that it names, whether that tree is stored
/// or not, so table::file_owner and table::file_tree_use follow from these rows alone.
namespace hive::core {

/// The tables with users' values or file references. No key in one of them is the start of another.
inline constexpr std::array holding_tables{
    table::task_spec,     table::task_payload, table::task_result,        table::array_value,
    table::journal,       table::plan,         table::plan_step,          table::plan_document,
    table::schedule_work, table::cache,        table::definition_version, table::file_listing,
    table::sender_key,    table::signal_start, table::published,          table::stream};

constexpr bool is_holding_table(table where) {
  constexpr auto flags = [] {
    std::array<bool, table_count> made{};
    for (const table one : holding_tables) made[static_cast<std::size_t>(one)] = true;
    return made;
  }();
  return flags[static_cast<std::size_t>(where)];
}

/// The trees that a row of a holding table names, as {"$file": HASH} or in a v1::FileRef. A row that names none is not
/// parsed.
tree_set files_named_by(table where, std::string_view at, std::string_view row);

/// Looks in a serialized message for the tag and length of FileRef.tree, followed by a hash. Other fields can have the
/// same bytes.
bool may_have_reference(std::string_view row);
/// Adds the tree of every v1::FileRef within the record.
void add_references(const google::protobuf::Message& record, tree_set& trees);

/// The bytes by which the row stands in table::file_owner. The start of a key gives the start of its rows' owners.
std::string owner_of_row(table where, std::string_view at);

/// The large folders that have this tree as a part.
std::vector<std::string> folders_with_part(const table_reader& tables, std::string_view tree);

struct row_address {
  table where = table::meta;
  std::string at;
};
/// The reverse of owner_of_row(). Nothing if the bytes name no row.
std::optional<row_address> row_of_owner(std::string_view owner);

/// The trees that the owner's row names; none if there is no such row.
tree_set files_named_by_owner(const table_reader& tables, std::string_view owner);

}  // namespace hive::core
