#include "apps/hivectl/arguments/plan_arguments.hpp"

#include <algorithm>
#include <utility>

#include <nlohmann/json.hpp>

#include "base/nearest_name.hpp"
#include "core/expr/json.hpp"
#include "core/plan_validation/plan_parameters.hpp"

namespace hive::hivectl {
namespace {

using nlohmann::json;

result<json> read_value(const v1::PlanParameter& parameter, const std::string& text) {
  const auto type = core::type_of(parameter);
  if (type == v1::PlanParameter::TYPE_STRING || type == v1::PlanParameter::TYPE_UNSPECIFIED) return json(text);
  // What is no JSON is no number, list or object either: as a text it is refused with what is wanted.
  if (!json::accept(text)) return json(text);
  // JSON that the rules do not take, such as a number that is too large, is refused by its name.
  expr::budget cost;
  cost.work_left = text.size();
  if (const auto value = expr::read_json(text, cost); !value) {
    return error{errc::invalid_argument, "'" + parameter.name() + "': " + value.failure().message, "--param"};
  }
  return json::parse(text);
}

}  // namespace

result<void> set_parameters(const std::vector<std::string>& given, v1::PlanDocument& head) {
  json values = json::object();
  std::vector<std::string> names;
  for (const auto& parameter : head.parameters()) names.push_back(parameter.name());
  for (const std::string& text : given) {
    const std::size_t equals = text.find('=');
    if (equals == 0 || equals == std::string::npos) {
      return error{errc::invalid_argument, "'" + text + "' is not NAME=VALUE", "--param"};
    }
    const std::string name = text.substr(0, equals);
    const auto found = std::find(names.begin(), names.end(), name);
    if (found == names.end()) {
      return error{errc::invalid_argument, "the plan has no parameter '" + name + "'" + did_you_mean(name, names),
                   "--param"};
    }
    if (values.contains(name)) return error{errc::invalid_argument, "'" + name + "' is given twice", "--param"};
    const auto value = read_value(head.parameters(static_cast<int>(found - names.begin())), text.substr(equals + 1));
    if (!value) return value.failure();
    values[name] = *value;
  }
  if (!values.empty()) head.set_arguments(values.dump(-1, ' ', false, json::error_handler_t::replace));
  if (auto checked = core::resolve_arguments(head, core::core_limits{}); !checked) return checked.failure();
  return {};
}

}  // namespace hive::hivectl
