#pragma once

#include <cstdint>
#include <string_view>

#include "base/result.hpp"
#include "core/tables/table.hpp"
#include "hive/v1/command.pb.h"

namespace hive::core {

/// One version of a definition; version 0 is the newest. not_found, in the field "name" or "version".
result<v1::StoredDefinition> read_definition(const table_reader& tables, std::string_view name, std::uint32_t version);

}  // namespace hive::core
