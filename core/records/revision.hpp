#pragma once

#include <string>
#include <string_view>

#include "core/tables/table.hpp"

namespace hive::core {

/// Tells two contents of a record apart: the hash of what is stored, without hive's wording, so that it is the same on
/// every node. Empty if there is no such row.
std::string revision_of(const table_reader& tables, table where, std::string_view key_bytes);

}  // namespace hive::core
