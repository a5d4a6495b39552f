#include "core/plan_validation/secret_rules.hpp"

#include <utility>

#include "expr/json.hpp"

namespace hive::core {
namespace {

std::string_view trim(std::string_view text) {
  const auto first = text.find_first_not_of(' ');
  if (first == std::string_view::npos) return {};
  return text.substr(first, text.find_last_not_of(' ') - first + 1);
}

/// "token" for "${{ params.token }}"; empty for anything else.
std::string_view parameter_of(std::string_view text) {
  constexpr std::string_view open = "${{";
  constexpr std::string_view close = "}}";
  constexpr std::string_view root = "params.";
  if (!text.starts_with(open) || !text.ends_with(close) || text.size() < open.size() + close.size()) return {};
  const std::string_view name = trim(text.substr(open.size(), text.size() - open.size() - close.size()));
  return name.starts_with(root) ? name.substr(root.size()) : std::string_view{};
}

}  // namespace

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

}  // namespace hive::core
