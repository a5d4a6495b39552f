#include "core/plan_validation/secret_rules.hpp"

#include <utility>

#include "base/text.hpp"
#include "core/expr/json.hpp"

namespace hive::core {

std::string_view parameter_of(std::string_view text) {
  constexpr std::string_view open = "${{";
  constexpr std::string_view close = "}}";
  constexpr std::string_view root = "params.";
  if (!text.starts_with(open) || !text.ends_with(close) || text.size() < open.size() + close.size()) return {};
  const std::string_view name = trim(text.substr(open.size(), text.size() - open.size() - close.size()), " ");
  return name.starts_with(root) ? name.substr(root.size()) : std::string_view{};
}

bool is_secret_reference(const expr::value& value) {
  return value.is_map() && value.as_map().size() == 1 && value.as_map().contains("secret");
}

std::string without_secret_variables(const std::string& payload,
                                     const std::function<bool(const std::string& parameter)>& is_secret) {
  expr::budget cost;
  cost.work_left = ~std::uint64_t{0};
  const auto parsed = expr::read_json(payload, cost);
  if (!parsed || !parsed->is_map()) return payload;
  expr::map root = parsed->as_map();
  const auto env = root.find("env");
  if (env == root.end() || !env->second.is_map()) return payload;
  expr::map variables = env->second.as_map();
  std::erase_if(variables, [&](const auto& variable) {
    return variable.second.is_string() && is_secret(std::string{parameter_of(variable.second.as_string())});
  });
  env->second = std::move(variables);
  return expr::write_json(expr::value{std::move(root)});
}

std::string without_secret_arguments(const std::string& payload,
                                     const std::function<bool(const std::string& parameter)>& is_secret) {
  expr::budget cost;
  const auto parsed = expr::read_json(payload, cost);
  if (!parsed || !parsed->is_map()) return payload;
  expr::map arguments = parsed->as_map();
  std::erase_if(arguments, [&](const auto& argument) {
    return argument.second.is_string() && is_secret(std::string{parameter_of(argument.second.as_string())});
  });
  return expr::write_json(expr::value{std::move(arguments)});
}

result<void> with_own_secrets_only(const std::string& source, const std::string& arguments, std::string& filled,
                                   expr::budget& cost) {
  if (filled.find(R"({"secret":)") == std::string::npos) return {};  // values are written without spaces
  const auto payload = expr::read_json(filled, cost);
  const auto written = expr::read_json(source, cost);
  const auto parameters = expr::read_json(arguments.empty() ? "{}" : arguments, cost);
  for (const auto* read : {&payload, &written, &parameters}) {
    if (!*read) return read->failure();
  }
  const expr::value env = payload->member("env");
  if (!env.is_map()) return {};
  expr::map variables = env.as_map();
  bool has_others = false;
  for (auto& [name, value] : variables) {
    const expr::value says = written->member("env").member(name);
    const bool is_own =
        is_secret_reference(says.is_string() ? parameters->member(parameter_of(says.as_string())) : says);
    if (is_own || !is_secret_reference(value)) continue;
    value = expr::write_json(value);
    has_others = true;
  }
  if (!has_others) return {};
  expr::map root = payload->as_map();
  root["env"] = std::move(variables);
  filled = expr::write_json(expr::value{std::move(root)});
  return {};
}

}  // namespace hive::core
