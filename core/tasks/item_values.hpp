#pragma once

#include <cstdint>

#include "core/plan_validation/item_lists.hpp"
#include "core/tables/table.hpp"
#include "hive/v1/task.pb.h"

/// Internal to core: what the items of an array are, when it begins.
namespace hive::core {

/// The rows of table::array_value: the values, and what the items have of their array's `spec`.
void put_items(table_transaction& tables, std::uint64_t array, const v1::TaskSpec& spec, const item_values& items);

}  // namespace hive::core
