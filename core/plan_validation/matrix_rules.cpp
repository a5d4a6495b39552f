#include "core/plan_validation/matrix_rules.hpp"

#include <map>
#include <set>
#include <string>
#include <vector>

#include "base/nearest_name.hpp"
#include "base/utf8.hpp"
#include "core/expr/json.hpp"
#include "core/expr/json_template.hpp"
#include "core/plan_validation/item_lists.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

/// None: an expression has a part in it, or it is no list.
std::optional<expr::list> written_list(const std::string& json) {
  if (json.find("${{") != std::string::npos) return std::nullopt;
  expr::budget cost;
  const auto parsed = expr::read_json(json, cost);
  return parsed && parsed->is_list() ? std::optional{parsed->as_list()} : std::nullopt;
}

std::vector<std::string> names_of_axes(const v1::FanOut& fan_out) {
  std::vector<std::string> names;
  for (const auto& axis : fan_out.axes()) names.push_back(axis.name());
  return names;
}

/// Of each axis its values as JSON, which is how `exclude` compares them; none if they are not known yet.
using axis_values = std::map<std::string, std::set<std::string>>;

axis_values values_of_axes(const v1::FanOut& fan_out) {
  axis_values axes;
  for (const auto& axis : fan_out.axes()) {
    std::set<std::string>& values = axes[axis.name()];
    for (const expr::value& one : written_list(axis.values()).value_or(expr::list{}))
      values.insert(expr::write_json(one, expr::whole_double::by_value));
  }
  return axes;
}

std::optional<error> check_excluded(const expr::value& pairs, const axis_values& axes, const v1::FanOut& fan_out) {
  if (!pairs.is_map())
    return invalid("exclude", "must list combinations such as {os: mac}, not " + std::string{pairs.type_name()});
  for (const auto& [name, value] : pairs.as_map()) {
    const auto axis = axes.find(name);
    if (axis == axes.end())
      return invalid("exclude", "there is no list " + in_quotes(name) + did_you_mean(name, names_of_axes(fan_out)));
    const std::string text = expr::write_json(value);
    if (axis->second.empty() || axis->second.contains(expr::write_json(value, expr::whole_double::by_value))) continue;
    const std::string quoted = expr::write_json(text);
    return invalid("exclude", "the list " + in_quotes(name) + " has no " + std::string{cut_utf8(text, 64)} +
                                  (axis->second.contains(quoted) ? "; did you mean the text " + quoted + "?" : ""));
  }
  return std::nullopt;
}

/// Expands written-out items as the step will, so that it cannot fail for their number later.
std::optional<error> check_written_size(const v1::FanOut& fan_out) {
  if (fan_out.items().empty() && fan_out.axes().empty()) return std::nullopt;
  if (expr::may_have_templates(fan_out.SerializeAsString())) return std::nullopt;
  expr::budget cost;
  const auto items = list_items(fan_out, cost, array_owner::step);
  if (items || items.failure().code != errc::resource_exhausted) return std::nullopt;
  std::string sizes;
  for (const auto& axis : fan_out.axes())
    sizes += (sizes.empty() ? "" : " x ") + std::to_string(written_list(axis.values()).value_or(expr::list{}).size());
  const std::string subject = sizes.empty() ? "the list" : "the matrix of " + sizes + " combinations";
  return invalid("items",
                 subject + " is too large to expand; split it into several steps, or number the items with 'array'");
}

}  // namespace

std::optional<error> check_matrix(const v1::FanOut& fan_out) {
  for (const auto& axis : fan_out.axes()) {
    if (axis.name() == "include" || axis.name() == "exclude")
      return invalid("axes", in_quotes(axis.name()) + " cannot be the name of a list; put it next to the lists");
  }
  const auto excluded = fan_out.axes().empty() ? std::nullopt : written_list(fan_out.exclude());
  const axis_values axes = excluded ? values_of_axes(fan_out) : axis_values{};
  for (const expr::value& pairs : excluded.value_or(expr::list{})) {
    if (auto wrong = check_excluded(pairs, axes, fan_out)) return wrong;
  }
  return check_written_size(fan_out);
}

}  // namespace hive::core
