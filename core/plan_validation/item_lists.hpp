#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/result.hpp"
#include "core/expr/budget.hpp"
#include "core/expr/value.hpp"
#include "hive/v1/task.pb.h"

namespace hive::core {

struct item_values {
  std::uint32_t count = 0;
  std::optional<std::int64_t> range_first;  // the items are the numbers from here on
  expr::list list;                          // otherwise these
  std::uint32_t range_digits = 0;           // as in FanOut
  std::vector<std::string> names = {};      // one for each item, or none
};

/// A number of a range, spelled with leading zeros up to `digits`.
expr::value range_item(std::int64_t number, std::uint32_t digits);

enum class array_owner : std::uint8_t {
  task,  // no expression reads its items, so they are passed on as they were written
  step,  // its JSON has been filled in as expr::whole_double::stored
};

/// The items of an array whose templates have their values. Errors name a field of the FanOut. More than items_max
/// items are invalid_argument.
result<item_values> list_items(const v1::FanOut& made, expr::budget& cost, array_owner owner = array_owner::task);

}  // namespace hive::core
