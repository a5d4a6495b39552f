#include "core/tasks/item_depth.hpp"

#include <algorithm>
#include <cstddef>
#include <string>

#include "core/expr/json.hpp"

namespace hive::core {
namespace {

/// Whether some part of the value is inside more than `levels` lists and maps.
bool is_deeper_than(const expr::value& what, std::size_t levels) {
  if (what.bytes() <= (levels + 1) * expr::value::bytes_of_one) return false;  // it has too few parts
  const auto is_deeper = [levels](const expr::value& part) { return levels == 0 || is_deeper_than(part, levels - 1); };
  if (what.is_list()) return std::any_of(what.as_list().begin(), what.as_list().end(), is_deeper);
  return what.is_map() && std::any_of(what.as_map().begin(), what.as_map().end(),
                                      [&](const auto& member) { return is_deeper(member.second); });
}

}  // namespace

result<item_values> with_readable_depth(result<item_values> items) {
  constexpr std::size_t levels_max = expr::json_depth_max - 1;  // a row is a list of items
  const auto is_too_deep = [](const expr::value& item) { return is_deeper_than(item, levels_max); };
  if (!items || std::none_of(items->list.begin(), items->list.end(), is_too_deep)) return items;
  return error{errc::invalid_argument,
               "an item has lists and maps that are nested more than " + std::to_string(levels_max) + " levels deep",
               "items"};
}

}  // namespace hive::core
