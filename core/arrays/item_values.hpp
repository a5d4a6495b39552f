#pragma once

#include <cstdint>
#include <optional>

#include "base/result.hpp"
#include "core/expr/budget.hpp"
#include "core/expr/json.hpp"
#include "core/expr/value.hpp"
#include "core/tables/table.hpp"
#include "hive/v1/task.pb.h"

/// Internal to core: what the items of an array are, when it begins.
namespace hive::core {

struct item_values {
  std::uint32_t count = 0;
  std::optional<std::int64_t> range_first;  // the items are the numbers from here on
  expr::list list;                          // else these
};

/// `made`: without templates, they have their values. invalid_argument with the field, below "fan_out."; so is one with
/// more than items_max items.
result<item_values> list_items(const v1::FanOut& made, expr::budget& cost);

/// The rows of table::array_value: the values, and what the items have of their array's `spec`.
void put_items(table_transaction& tables, std::uint64_t array, const v1::TaskSpec& spec, const item_values& items);

}  // namespace hive::core
