#include "core/plan_validation/item_lists.hpp"

#include <algorithm>
#include <map>
#include <utility>
#include <vector>

#include "base/json_scanner.hpp"
#include "core/expr/json.hpp"
#include "core/expr/spelling.hpp"
#include "core/plan_validation/item_groups.hpp"
#include "core/validation/fan_out_rules.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

struct axis {
  std::string name;
  expr::list values;
};

/// Reads the JSON fields of one FanOut.
struct item_fields {
  expr::budget& cost;
  array_owner owner;
  expr::spellings spellings;
};

result<expr::value> read(const std::string& json, const std::string& field, item_fields& from) {
  const auto value =
      from.owner == array_owner::step ? expr::read_stored_json(json, from.cost) : expr::read_json(json, from.cost);
  if (!value) return error{value.failure().code, value.failure().message, field};
  return from.spellings.applied_to(*value);
}

/// The elements of a valid JSON list. Objects keep the order of their keys, and repeated keys.
result<expr::list> read_verbatim(std::string_view json, item_fields& from) {
  if (!from.cost.spend_bytes(json.size())) return expr::out_of_work(from.cost);
  expr::list items;
  std::uint64_t bytes = 0;
  for (std::size_t at = skip_json_space(json, json.find('[') + 1); json[at] != ']';) {
    const std::string_view text = *take_json(json, at);
    const auto number = expr::read_number(text);
    items.push_back(number                ? from.spellings.applied_to(*number)
                    : text.front() == '"' ? expr::value{json_string_value(text)}
                                          : expr::value::verbatim(compact_json(text)));
    bytes += items.back().bytes();
    if (!from.cost.has_room(bytes))
      return error{errc::resource_exhausted, expr::out_of_room(from.cost).message, "items"};
    at = skip_json_space(json, at);
    if (json[at] == ',') ++at;
  }
  return items;
}

result<expr::list> read_list(const std::string& json, const std::string& field, item_fields& from) {
  if (json.empty()) return expr::list{};
  const auto value = read(json, field, from);
  if (!value) return value.failure();
  if (!value->is_list()) return invalid_field(field, "must be a list, got " + std::string{value->type_name()});
  return value->as_list();
}

result<std::vector<axis>> read_axes(const v1::FanOut& made, item_fields& from) {
  std::vector<axis> axes;
  for (const auto& one : made.axes()) {
    auto values = read_list(one.values(), one.name(), from);
    if (!values) return values.failure();
    axes.push_back({one.name(), *std::move(values)});
  }
  return axes;
}

/// What an expression gave, in the order of the keys' bytes.
result<std::vector<axis>> to_axes(const expr::map& from) {
  std::vector<axis> axes;
  for (const auto& [name, values] : from) {
    if (!values.is_list()) return invalid_field(name, "must be a list, got " + std::string{values.type_name()});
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

/// An exclusion of 3.10 leaves 3.1 alone if the axis has both. Otherwise it matches any spelling: 1 excludes 1.0.
expr::list spelled_as_in(const std::vector<axis>& axes, const expr::list& excluded) {
  if (excluded.empty()) return excluded;
  std::map<std::string, std::map<std::string, expr::value>> known;  // by axis, then by text
  for (const axis& one : axes) {
    for (const expr::whole_double form : {expr::whole_double::plain, expr::whole_double::by_value}) {
      for (const expr::value& value : one.values) known[one.name].emplace(expr::write_json(value, form), value);
    }
  }
  expr::list respelled;
  for (const expr::value& pairs : excluded) {
    if (!pairs.is_map()) {
      respelled.push_back(pairs);
      continue;
    }
    expr::map combination = pairs.as_map();
    for (auto& [name, value] : combination) {
      const auto& values = known[name];
      auto found = values.find(expr::write_json(value));
      if (found == values.end()) found = values.find(expr::write_json(value, expr::whole_double::by_value));
      if (found != values.end()) value = found->second;
    }
    respelled.emplace_back(std::move(combination));
  }
  return respelled;
}

/// Every combination, the last axis fastest, without those that are excluded.
result<expr::list> combine(const std::vector<axis>& axes, const expr::list& exclusions, expr::budget& cost) {
  const expr::list excluded = spelled_as_in(axes, exclusions);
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
      if (!cost.has_room(bytes)) return expr::out_of_room(cost);
      items.push_back(item);
    }
    std::size_t turned = axes.size();
    while (turned > 0 && ++at[turned - 1] == axes[turned - 1].values.size()) at[--turned] = 0;
    if (turned == 0) return items;
  }
}

result<expr::list> list_values(const v1::FanOut& made, item_fields& from) {
  expr::budget& cost = from.cost;
  const auto excluded = read_list(made.exclude(), "exclude", from);
  if (!excluded) return excluded.failure();
  if (made.axes_size() != 0) {
    const auto axes = read_axes(made, from);
    return axes ? combine(*axes, *excluded, cost) : axes.failure();
  }
  const std::string& json = made.items();
  const bool is_verbatim =
      from.owner == array_owner::task && excluded->empty() && check_json(json) && json[skip_json_space(json, 0)] == '[';
  if (is_verbatim) return read_verbatim(json, from);
  const auto items = read(json, "items", from);
  if (!items) return items.failure();
  if (items->is_map()) {
    const auto axes = to_axes(items->as_map());
    return axes ? combine(*axes, *excluded, cost) : axes.failure();
  }
  if (!items->is_list()) {
    return invalid_field("items", "must be a list or a map of lists, got " + std::string{items->type_name()});
  }
  if (!excluded->empty()) return invalid_field("exclude", "can be used only with a matrix of several lists");
  return items->as_list();
}

}  // namespace

expr::value range_item(std::int64_t number, std::uint32_t digits) {
  if (digits == 0 || number < 0) return number;
  const std::string text = std::to_string(number);
  return text.size() < digits ? expr::value::spelled(number, std::string(digits - text.size(), '0') + text) : number;
}

result<item_values> list_items(const v1::FanOut& made, expr::budget& cost, array_owner owner) {
  item_values items;
  if (made.has_range_first()) {
    items.range_first = made.range_first();
    items.range_digits = made.range_digits();
    items.count = static_cast<std::uint32_t>(made.range_last() - made.range_first() + 1);
    return items;
  }
  item_fields from{cost, owner, {}};
  for (const std::string& text : made.number_spellings()) {
    if (!from.spellings.add(text)) return invalid_field("number_spellings", in_quotes(text) + " is not a number");
  }
  auto values = list_values(made, from);
  if (!values) return values.failure();
  const auto further = read_list(made.include(), "include", from);
  if (!further) return further.failure();
  items.list = *std::move(values);
  items.list.insert(items.list.end(), further->begin(), further->end());
  if (!made.group_by().empty()) {
    auto groups = group_records(made, items.list, cost);
    if (!groups) return groups.failure();
    items.list = *std::move(groups);
  }
  if (items.list.size() > items_max)
    return invalid_field("items", "an array can have at most " + std::to_string(items_max) + " items");
  items.count = static_cast<std::uint32_t>(items.list.size());
  return items;
}

}  // namespace hive::core
