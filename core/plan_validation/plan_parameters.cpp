#include "core/plan_validation/plan_parameters.hpp"

#include <algorithm>
#include <optional>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

#include "base/argument_limits.hpp"
#include "base/nearest_name.hpp"
#include "core/expr/counts.hpp"
#include "core/expr/json.hpp"
#include "core/expr/key_order.hpp"
#include "core/expr/regex/regex.hpp"
#include "core/expr/spelling.hpp"
#include "core/plan_validation/parameter_columns.hpp"
#include "core/plan_validation/secret_rules.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

constexpr int parameters_max = 1'000;
constexpr std::size_t secret_name_bytes_max = 128;
constexpr std::uint64_t work_max = 10'000'000;  // of all values together

using type = v1::PlanParameter;

expr::budget value_budget() {
  expr::budget cost;
  cost.work_left = work_max;
  cost.widen();
  return cost;
}

std::string parameter_path(int i) { return "parameters" + index_path(i); }

type::Type type_of_value(const expr::value& value) {
  if (value.is_string()) return type::TYPE_STRING;
  if (value.is_too_large() && value.spelling().find_first_of(".eE") == std::string_view::npos)
    return type::TYPE_INTEGER;
  if (value.is_int()) return type::TYPE_INTEGER;
  if (value.is_double()) return type::TYPE_NUMBER;
  if (value.is_bool()) return type::TYPE_BOOLEAN;
  if (value.is_list()) return type::TYPE_LIST;
  return value.is_map() ? type::TYPE_OBJECT : type::TYPE_UNSPECIFIED;
}

const char* name_of(type::Type what) {
  switch (what) {
    case type::TYPE_STRING:
      return "a string";
    case type::TYPE_INTEGER:
      return "an integer";
    case type::TYPE_NUMBER:
      return "a number";
    case type::TYPE_BOOLEAN:
      return "true or false";
    case type::TYPE_LIST:
      return "a list";
    default:
      return "an object";
  }
}

double as_number(const expr::value& value) {
  return value.is_int() ? static_cast<double>(value.as_int()) : value.as_double();
}

/// Reads the JSON of one field; an empty one has no value.
result<std::optional<expr::value>> read_value(const std::string& text, const std::string& path, expr::budget& cost) {
  if (text.empty()) return std::optional<expr::value>{};
  auto parsed = expr::read_json(text, cost);
  if (!parsed) return invalid(path, "is not JSON: " + parsed.failure().message);
  return std::optional{*std::move(parsed)};
}

/// One parameter, ready to judge values.
struct checked_parameter {
  const v1::PlanParameter& says;
  type::Type wanted;
  std::optional<expr::value> fallback;
  std::optional<expr::value> allowed;
  std::optional<expr::regex> pattern;
};

/// The value of a secret names where its worker finds it: the text of a refusal does not repeat what was given.
result<void> check_reference(const expr::value& value, const std::string& path) {
  if (value.is_null()) return {};
  const std::string text = value.is_string() ? value.as_string() : std::string{};
  const std::string_view name = std::string_view{text}.substr(std::min(text.find(':') + 1, text.size()));
  const bool is_named = !name.empty() && name != "." && name != ".." && name.size() <= secret_name_bytes_max &&
                        std::all_of(name.begin(), name.end(), [](char one) {
                          return (one >= 'a' && one <= 'z') || (one >= 'A' && one <= 'Z') ||
                                 (one >= '0' && one <= '9') || one == '_' || one == '-' || one == '.';
                        });
  if (is_named && (text.starts_with("env:") || text.starts_with("file:"))) return {};
  return invalid(
      path, "is a secret: pass a reference (env:NAME or file:NAME) for the worker to look up, not the secret itself");
}

result<void> check_value(const checked_parameter& parameter, const expr::value& value, const std::string& path,
                         expr::budget& cost) {
  if (parameter.says.is_secret()) return check_reference(value, path);
  if (is_secret_reference(value))
    return invalid(
        path, "an object whose only key is 'secret' is reserved for secrets: declare the parameter with secret: true");
  const type::Type is = type_of_value(parameter.wanted == type::TYPE_INTEGER ? expr::as_count(value) : value);
  const bool is_number = is == type::TYPE_INTEGER || is == type::TYPE_NUMBER;
  const bool fits = parameter.wanted == type::TYPE_UNSPECIFIED || is == parameter.wanted ||
                    (parameter.wanted == type::TYPE_NUMBER && is_number);
  if (!fits) {
    return invalid(path,
                   std::string{"must be "} + name_of(parameter.wanted) + ", got " + std::string{value.type_name()});
  }
  if (parameter.allowed) {
    const auto& allowed = parameter.allowed->as_list();
    const auto text_of = [](const expr::value& one) { return expr::write_json(one, expr::whole_double::by_value); };
    const std::string text = text_of(value);
    const bool is_allowed =
        std::any_of(allowed.begin(), allowed.end(), [&](const expr::value& one) { return text_of(one) == text; });
    if (!is_allowed) return invalid(path, "must be one of " + expr::write_json(*parameter.allowed));
  }
  const v1::PlanParameter& says = parameter.says;
  if (is_number && says.has_minimum() && as_number(value) < says.minimum()) {
    return invalid(path, "must be at least " + expr::write_json(says.minimum()));
  }
  if (is_number && says.has_maximum() && as_number(value) > says.maximum()) {
    return invalid(path, "must be at most " + expr::write_json(says.maximum()));
  }
  if (!says.columns().empty() && value.is_list()) return check_records(says, value.as_list(), path);
  if (auto checked = check_external_value(says.external(), value, path); !checked) return checked;
  if (!parameter.pattern || !value.is_string()) return {};
  const auto matches = parameter.pattern->matches(value.as_string(), cost);
  if (!matches) return invalid(path, "cannot be matched with its pattern: " + matches.failure().message);
  if (!*matches) return invalid(path, "must match " + in_quotes(says.pattern()));
  return {};
}

/// Rules that no value of the parameter's type could break would be ignored.
result<void> check_rules(const v1::PlanParameter& says, type::Type wanted, const std::string& path) {
  const bool is_number = wanted == type::TYPE_INTEGER || wanted == type::TYPE_NUMBER;
  const auto refuse = [&](const char* field, const char* what) {
    return invalid(path + field, std::string{"applies only to "} + what + ", but the parameter is " + name_of(wanted));
  };
  if (says.has_minimum() && !is_number) return refuse(".minimum", "numbers");
  if (says.has_maximum() && !is_number) return refuse(".maximum", "numbers");
  if (!says.pattern().empty() && wanted != type::TYPE_STRING) return refuse(".pattern", "strings");
  if (!says.columns().empty() && wanted != type::TYPE_LIST) return refuse(".columns", "lists");
  if (auto checked = check_external_kind(says.external(), wanted == type::TYPE_STRING && !says.is_secret(), path);
      !checked)
    return checked;
  return check_columns(says, path + ".columns");
}

result<checked_parameter> check_parameter(const v1::PlanParameter& says, int i, const core_limits& limits,
                                          expr::budget& cost) {
  const std::string path = parameter_path(i);
  if (auto named = check_name(says.name(), limits.name_bytes_max, path + ".name"); !named) return named.failure();
  if (!type::Type_IsValid(says.type())) return invalid(path + ".type", "unknown value");
  const bool has_rules = !says.allowed_values().empty() || !says.pattern().empty() || says.has_minimum() ||
                         says.has_maximum() || !says.columns().empty() ||
                         (says.type() != type::TYPE_UNSPECIFIED && says.type() != type::TYPE_STRING);
  if (says.is_secret() && has_rules)
    return invalid(path + ".is_secret", "a secret must be a plain string, without allowed values or a pattern");
  auto fallback = read_value(says.default_value(), path + ".default_value", cost);
  if (!fallback) return fallback.failure();
  if (says.is_required() && *fallback)
    return invalid(path + ".default_value", "a required parameter cannot have a default");
  auto allowed = read_value(says.allowed_values(), path + ".allowed_values", cost);
  if (!allowed) return allowed.failure();
  if (*allowed && !(*allowed)->is_list()) return invalid(path + ".allowed_values", "must be a list");
  checked_parameter parameter{says, type_of(says), *std::move(fallback), *std::move(allowed), std::nullopt};
  if (auto checked = check_rules(says, parameter.wanted, path); !checked) return checked.failure();
  if (!says.pattern().empty()) {
    auto pattern = expr::regex::parse("^(?:" + says.pattern() + ")$");
    if (!pattern) return invalid(path + ".pattern", pattern.failure().message);
    parameter.pattern = *std::move(pattern);
  }
  if (parameter.fallback && !parameter.fallback->is_null()) {
    if (auto checked = check_value(parameter, *parameter.fallback, path + ".default_value", cost); !checked) {
      return checked.failure();
    }
  }
  return parameter;
}

result<void> check_arguments_size(std::size_t bytes) {
  if (bytes <= plan_arguments_bytes_max) return {};
  return invalid("arguments", "are " + std::to_string(bytes) + " bytes in total; at most " +
                                  std::to_string(plan_arguments_bytes_max) + " are allowed");
}

result<expr::map> read_given(const v1::PlanDocument& document, expr::budget& cost) {
  if (const std::size_t bytes = document.arguments().size(); are_large_arguments(bytes)) {
    if (auto fits = check_arguments_size(bytes); !fits) return fits.failure();
  }
  const auto given = read_value(document.arguments(), "arguments", cost);
  if (!given) return given.failure();
  if (!*given) return expr::map{};
  if (!(*given)->is_map()) return invalid("arguments", "must be an object with a value for each parameter");
  return (*given)->as_map();
}

std::optional<error> find_unknown(const v1::PlanDocument& document, const expr::map& given) {
  std::vector<std::string> names;
  for (const auto& parameter : document.parameters()) names.push_back(parameter.name());
  for (const auto& [name, value] : given) {
    if (std::find(names.begin(), names.end(), name) != names.end()) continue;
    return invalid("arguments." + name, "the plan has no such parameter" + did_you_mean(name, names));
  }
  return std::nullopt;
}

result<void> check_spellings(const v1::PlanDocument& document) {
  std::size_t bytes = 0;
  for (const v1::Label& spelling : document.number_spellings()) {
    bytes += spelling.ByteSizeLong();
    if (bytes > inline_arguments_bytes_max) return invalid("number_spellings", "are larger than 64 KiB in total");
    if (!expr::read_number(spelling.value()))
      return invalid("number_spellings", in_quotes(spelling.value()) + " is not a number");
  }
  return {};
}

/// As expressions see it. A number is a double however it was written, so that the same arithmetic works with each of
/// its values. A secret is a map, which its worker knows how to read (apps/executor).
expr::value as_argument(const v1::PlanParameter& parameter, const expr::value& given, plan_arguments& resolved) {
  if (given.is_double() && type_of(parameter) == type::TYPE_INTEGER) return expr::as_count(given);
  if (given.is_int() && stated_type(parameter) == type::TYPE_NUMBER) {
    // The JSON says 3.0, but the number was written 3. An earlier spelling of the same number wins.
    v1::Label& spelling = *resolved.number_spellings.Add();
    spelling.set_key(parameter.name());
    spelling.set_value(expr::to_text(given));
    return as_number(given);
  }
  if (!parameter.columns().empty() && given.is_list()) return complete_records(parameter, given.as_list());
  if (!parameter.is_secret() || given.is_null()) return given;
  return expr::map{{"secret", given}};
}

}  // namespace

v1::PlanParameter::Type stated_type(const v1::PlanParameter& parameter) {
  if (parameter.type() != type::TYPE_UNSPECIFIED) return parameter.type();
  if (!parameter.columns().empty()) return type::TYPE_LIST;
  if (parameter.external() != v1::FINGERPRINT_UNSPECIFIED) return type::TYPE_STRING;
  expr::budget cost = value_budget();
  const auto fallback = expr::read_json(parameter.default_value(), cost);
  if (fallback && !fallback->is_null()) return type_of_value(*fallback);
  const auto allowed = expr::read_json(parameter.allowed_values(), cost);
  if (!allowed || !allowed->is_list()) return type::TYPE_UNSPECIFIED;
  std::set<type::Type> types;
  for (const expr::value& one : allowed->as_list()) types.insert(type_of_value(one));
  if (types.contains(type::TYPE_NUMBER)) types.erase(type::TYPE_INTEGER);
  return types.size() == 1 ? *types.begin() : type::TYPE_UNSPECIFIED;
}

v1::PlanParameter::Type type_of(const v1::PlanParameter& parameter) {
  if (const type::Type stated = stated_type(parameter); stated != type::TYPE_UNSPECIFIED) return stated;
  if (parameter.has_minimum() || parameter.has_maximum()) return type::TYPE_NUMBER;
  return parameter.pattern().empty() ? type::TYPE_UNSPECIFIED : type::TYPE_STRING;
}

void set_given_arguments(expr::map values, v1::PlanDocument& document) {
  for (const v1::PlanParameter& parameter : document.parameters()) {
    const auto given = values.find(parameter.name());
    if (parameter.is_secret() && given != values.end() && is_secret_reference(given->second))
      given->second = given->second.member("secret");
  }
  auto& spellings = *document.mutable_number_spellings();
  const auto is_replaced = [&](const v1::Label& one) { return values.contains(one.key()); };
  spellings.erase(std::remove_if(spellings.begin(), spellings.end(), is_replaced), spellings.end());
  document.set_arguments(expr::write_json(expr::value{std::move(values)}, expr::whole_double::with_point));
}

result<void> check_parameters(const v1::PlanDocument& document, const core_limits& limits) {
  if (document.parameters_size() > parameters_max) {
    return invalid("parameters", "at most " + std::to_string(parameters_max) + " parameters");
  }
  expr::budget cost = value_budget();
  std::set<std::string_view> names;
  for (int i = 0; i < document.parameters_size(); ++i) {
    const auto parameter = check_parameter(document.parameters(i), i, limits, cost);
    if (!parameter) return parameter.failure();
    const std::string& name = document.parameters(i).name();
    if (!names.insert(name).second) return invalid(parameter_path(i) + ".name", "duplicate " + in_quotes(name));
  }
  return {};
}

result<plan_arguments> resolve_arguments(const v1::PlanDocument& document, const core_limits& limits) {
  if (auto checked = check_spellings(document); !checked) return checked.failure();
  const expr::key_order_scope key_order;
  plan_arguments resolved{{}, document.number_spellings()};
  expr::budget cost = value_budget();
  const auto given = read_given(document, cost);
  if (!given) return given.failure();
  if (auto unknown = find_unknown(document, *given)) return *unknown;
  if (document.parameters().empty()) return plan_arguments{};
  expr::map values;
  std::uint64_t record_bytes = 0;  // completed records can be much larger than the given ones
  for (int i = 0; i < document.parameters_size(); ++i) {
    const v1::PlanParameter& says = document.parameters(i);
    const auto parameter = check_parameter(says, i, limits, cost);
    if (!parameter) return parameter.failure();
    const auto found = given->find(says.name());
    const bool is_given = found != given->end();
    const std::string path = "arguments." + says.name();
    if (!is_given && says.is_required())
      return invalid(path, "is required" + (says.description().empty() ? "" : ": " + says.description()));
    const expr::value value = is_given ? found->second : parameter->fallback.value_or(expr::value{});
    if (auto checked = is_given ? check_value(*parameter, value, path, cost) : result<void>{}; !checked)
      return checked.failure();
    values[says.name()] = as_argument(says, value, resolved);
    if (!says.columns().empty()) record_bytes += values[says.name()].bytes();
    if (!cost.has_room(record_bytes)) return invalid("arguments", "are larger than 8 MiB with all their columns");
  }
  std::string text = expr::write_json(expr::value{std::move(values)}, expr::whole_double::with_point);
  if (auto fits = check_arguments_size(text.size()); !fits) return fits.failure();
  resolved.json = std::move(text);
  return resolved;
}

}  // namespace hive::core
