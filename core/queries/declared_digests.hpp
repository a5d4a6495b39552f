#pragma once

#include <string_view>

#include "core/tables/table.hpp"

namespace hive::core {

/// Whether a live worker lists this digest of a schedule's declaration in its labels `hive.schedules.N`, as workers do
/// since release 1.2.0. Reads all workers.
bool is_declared(const table_reader& tables, std::string_view digest);

}  // namespace hive::core
