#pragma once

#include <cstddef>
#include <cstdint>

#include "base/result.hpp"
#include "core/plan_validation/item_lists.hpp"
#include "hive/v1/plan.pb.h"

/// How `name_by` gives items their names. All errors have the field "name_by".
namespace hive::core {

constexpr std::uint32_t named_items_max = 100'000;
constexpr std::size_t item_name_bytes_max = 128;

/// Sets the names of `items`, if the array has `name_by`. invalid_argument, naming the item, for a name that is
/// missing, taken, or unsafe as a folder's name.
result<void> name_items(const v1::FanOut& fan_out, item_values& items);

/// Checks a step's `name_by` at submit, and also its names if the items are written out or are one of the arguments.
result<void> check_item_names(const v1::PlanStepSpec& step, const v1::PlanDocument& head);

}  // namespace hive::core
