#include "core/arrays/item_values.hpp"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/wording.hpp"
#include "core/expr/json.hpp"
#include "core/records/record_reader.hpp"
#include "core/tables/keys.hpp"
#include "core/validation/fan_out_rules.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

constexpr std::size_t row_items_max = 64;
constexpr std::size_t row_bytes_max = 4096;  // of values as they count in a budget

struct axis {
  std::string name;
  expr::list values;
};

result<expr::value> read(const std::string& json, const std::string& field, expr::budget& cost) {
  auto value = expr::read_json(json, cost);
  if (!value) return error{value.failure().code, value.failure().message, field};
  return value;
}

result<expr::list> read_list(const std::string& json, const std::string& field, expr::budget& cost) {
  if (json.empty()) return expr::list{};
  const auto value = read(json, field, cost);
  if (!value) return value.failure();
  if (!value->is_list())
    return invalid_field(field,
                         reworded("must be a list, got ", "must be a list, is ") + std::string{value->type_name()});
  return value->as_list();
}

result<std::vector<axis>> read_axes(const v1::FanOut& made, expr::budget& cost) {
  std::vector<axis> axes;
  for (const auto& one : made.axes()) {
    auto values = read_list(one.values(), one.name(), cost);
    if (!values) return values.failure();
    axes.push_back({one.name(), *std::move(values)});
  }
  return axes;
}

/// What an expression gave, in the order of the keys' bytes.
result<std::vector<axis>> to_axes(const expr::map& from) {
  std::vector<axis> axes;
  for (const auto& [name, values] : from) {
    if (!values.is_list())
      return invalid_field(name,
                           reworded("must be a list, got ", "must be a list, is ") + std::string{values.type_name()});
    axes.push_back({name, values.as_list()});
  }
  return axes;
}

bool contains_all(const expr::map& combination, const expr::map& pairs) {
  return std::all_of(pairs.begin(), pairs.end(), [&](const auto& pair) {
    const auto found = combination.find(pair.first);
    return found != combination.end() && expr::write_json(found->second) == expr::write_json(pair.second);
  });
}

/// Every combination, the last axis fastest, without those that are excluded.
result<expr::list> combine(const std::vector<axis>& axes, const expr::list& excluded, expr::budget& cost) {
  expr::list items;
  const bool is_empty =
      axes.empty() || std::any_of(axes.begin(), axes.end(), [](const axis& one) { return one.values.empty(); });
  if (is_empty) return items;
  std::vector<std::size_t> at(axes.size());
  std::uint64_t bytes = 0;  // as they are written out, each by itself
  while (true) {
    expr::map combination;
    for (std::size_t i = 0; i < axes.size(); ++i) combination[axes[i].name] = axes[i].values[at[i]];
    const expr::value item{std::move(combination)};
    const std::uint64_t looks = 1 + excluded.size();
    if (!cost.spend(looks * axes.size()) || !cost.spend_bytes(looks * item.bytes())) return expr::out_of_work(cost);
    const bool is_excluded = std::any_of(excluded.begin(), excluded.end(), [&](const expr::value& pairs) {
      return pairs.is_map() && contains_all(item.as_map(), pairs.as_map());
    });
    if (!is_excluded) {
      bytes += item.bytes();
      if (!cost.has_room(bytes)) return expr::out_of_room();
      items.push_back(item);
    }
    std::size_t turned = axes.size();
    while (turned > 0 && ++at[turned - 1] == axes[turned - 1].values.size()) at[--turned] = 0;
    if (turned == 0) return items;
  }
}

result<expr::list> list_values(const v1::FanOut& made, expr::budget& cost) {
  const auto excluded = read_list(made.exclude(), "exclude", cost);
  if (!excluded) return excluded.failure();
  if (made.axes_size() != 0) {
    const auto axes = read_axes(made, cost);
    return axes ? combine(*axes, *excluded, cost) : axes.failure();
  }
  const auto items = read(made.items(), "items", cost);
  if (!items) return items.failure();
  if (items->is_map()) {
    const auto axes = to_axes(items->as_map());
    return axes ? combine(*axes, *excluded, cost) : axes.failure();
  }
  if (!items->is_list()) {
    return invalid_field("items",
                         reworded("must be a list or a map of lists, got ", "must be a list, or a map of lists, is ") +
                             std::string{items->type_name()});
  }
  if (!excluded->empty())
    return invalid_field(
        "exclude", reworded("can be used only with a matrix of several lists", "is for combinations of several lists"));
  return items->as_list();
}

}  // namespace

result<item_values> list_items(const v1::FanOut& made, expr::budget& cost) {
  item_values items;
  if (made.has_range_first()) {
    items.range_first = made.range_first();
    items.count = static_cast<std::uint32_t>(made.range_last() - made.range_first() + 1);
    return items;
  }
  auto values = list_values(made, cost);
  if (!values) return values.failure();
  const auto further = read_list(made.include(), "include", cost);
  if (!further) return further.failure();
  items.list = *std::move(values);
  items.list.insert(items.list.end(), further->begin(), further->end());
  if (items.list.size() > items_max)
    return invalid_field("items", reworded("an array can have at most " + std::to_string(items_max) + " items",
                                           "there are more than " + std::to_string(items_max)));
  items.count = static_cast<std::uint32_t>(items.list.size());
  return items;
}

void put_items(table_transaction& tables, std::uint64_t array, const v1::TaskSpec& spec, const item_values& items) {
  v1::TaskSpec shared = spec;
  shared.clear_fan_out();
  tables.put(table::array_value, key{}.u64(array).u32(views::shared_spec_index), shared.SerializeAsString());
  std::uint32_t first = 0;
  while (first < items.list.size()) {
    expr::list part;
    std::uint64_t bytes = 0;
    while (first + part.size() < items.list.size() && part.size() < row_items_max && bytes < row_bytes_max) {
      part.push_back(items.list[first + part.size()]);
      bytes += part.back().bytes();
    }
    const auto count = static_cast<std::uint32_t>(part.size());
    tables.put(table::array_value, key{}.u64(array).u32(first),
               expr::write_json(expr::value{std::move(part)}, expr::whole_double::with_point));
    first += count;
  }
}

}  // namespace hive::core
