#include "apps/hivectl/arguments/plan_arguments.hpp"

#include <algorithm>
#include <map>
#include <utility>

#include "base/json_scanner.hpp"
#include "base/nearest_name.hpp"
#include "base/normal_word.hpp"
#include "base/utf8.hpp"
#include "core/expr/json.hpp"
#include "core/expr/spelling.hpp"
#include "core/plan_validation/plan_parameters.hpp"

namespace hive::hivectl {
namespace {

std::string as_json_string(const std::string& text) {
  std::string json;
  append_json_string(as_utf8(text), json);
  return json;
}

/// The value as JSON. A spelling that JSON lacks is added to `head`.
result<std::string> read_value(const v1::PlanParameter& parameter, const std::string& text, v1::PlanDocument& head) {
  const auto type = core::type_of(parameter);
  if (type == v1::PlanParameter::TYPE_STRING || type == v1::PlanParameter::TYPE_UNSPECIFIED)
    return as_json_string(text);
  if (const std::string word = normal_word(text); word == "true" || word == "false") return word;
  if (const auto number = expr::read_number(text); number && !expr::is_json_number(text)) {
    v1::Label& spelling = *head.add_number_spellings();
    spelling.set_key(parameter.name());
    spelling.set_value(text);
    return expr::write_json(*number, expr::whole_double::with_point);
  }
  // What is no JSON is no number, list or object either: as a text it is refused with what is wanted.
  if (!check_json(text)) return as_json_string(text);
  // JSON that the rules do not take, such as an object with a repeated key, is refused by its name.
  expr::budget cost;
  cost.work_left = text.size();
  cost.widen();
  if (const auto value = expr::read_json(text, cost); !value) {
    return error{errc::invalid_argument, "'" + parameter.name() + "': " + value.failure().message, "--param"};
  }
  return compact_json(text);
}

/// The spellings of a default do not apply to a value that replaces it.
void drop_spellings(const std::string& name, v1::PlanDocument& head) {
  auto& all = *head.mutable_number_spellings();
  all.erase(std::remove_if(all.begin(), all.end(), [&](const v1::Label& one) { return one.key() == name; }), all.end());
}

}  // namespace

result<void> set_parameters(const std::vector<std::string>& given, v1::PlanDocument& head,
                            const std::vector<typed_argument>& typed) {
  std::map<std::string, std::string> values;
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
    drop_spellings(name, head);
    const auto value =
        read_value(head.parameters(static_cast<int>(found - names.begin())), text.substr(equals + 1), head);
    if (!value) return value.failure();
    values[name] = *value;
  }
  for (const typed_argument& one : typed) {
    drop_spellings(one.name, head);
    values[one.name] = one.json;
    for (const std::string& text : one.number_spellings) {
      v1::Label& spelling = *head.add_number_spellings();
      spelling.set_key(one.name);
      spelling.set_value(text);
    }
  }
  std::string arguments;
  for (const auto& [name, value] : values)
    arguments += (arguments.empty() ? "{" : ",") + as_json_string(name) + ":" + value;
  if (!values.empty()) head.set_arguments(arguments + "}");
  if (auto checked = core::resolve_arguments(head, core::core_limits{}); !checked) return checked.failure();
  return {};
}

}  // namespace hive::hivectl
