#pragma once

#include "base/result.hpp"
#include "core/plan_validation/item_lists.hpp"

namespace hive::core {

/// Refuses items that could not be read back from their rows. A matrix wraps each value in a map, so an item can be
/// nested one level deeper than the list that it came from. The error has the field "items".
result<item_values> with_readable_depth(result<item_values> items);

}  // namespace hive::core
