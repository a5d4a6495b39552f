#pragma once

#include <cstdint>
#include <optional>

#include "core/tables/table.hpp"
#include "hive/v1/task.pb.h"

/// For the queries of core: what clients see of arrays and their items.
namespace hive::core::views {

/// Of an array that has begun.
std::optional<v1::ItemCounts> read_item_counts(const table_reader& tables, const v1::TaskStatus& status);

/// Of an array: how many items workers could take now. They have no rows of their own before one does.
std::uint32_t read_startable_items(const table_reader& tables, const v1::TaskStatus& status);

/// An array's counts, or an item's value and place, and its name as an item of its step: "test[3]".
void describe_array(const table_reader& tables, std::uint64_t id, const v1::TaskStatus& status, v1::Task& task);

}  // namespace hive::core::views
