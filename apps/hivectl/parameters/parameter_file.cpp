#include "apps/hivectl/parameters/parameter_file.hpp"

#include <array>
#include <iostream>
#include <string_view>
#include <utility>
#include <vector>

#include "apps/hivectl/output/terminal_text.hpp"
#include "base/argument_limits.hpp"
#include "core/plan_validation/plan_parameters.hpp"
#include "plan_files/file_text.hpp"
#include "plan_files/yaml/json_escapes.hpp"
#include "plan_files/yaml/yaml_expansion.hpp"

namespace hive::hivectl {
namespace {

constexpr plan_files::expanded_size parameter_file_size_max{2'000'000, 4 * plan_arguments_bytes_max};

void warn_of_parameter_file(const std::string& path, const std::string& message) {
  std::cerr << "warning: " << one_line(path + ": " + message) << "\n";
}

/// The YAML reader's messages speak of plans.
error in_parameter_words(error failure) {
  constexpr std::array<std::pair<std::string_view, std::string_view>, 4> wordings{{
      {"a file can hold only one plan", "a parameter file can hold only one mapping"},
      {"unexpected text after the plan", "unexpected text after the parameters"},
      {"the plan is empty", "a parameter file must be a mapping of names to values"},
      {"the plan is too large for the node to read once its aliases and defaults are expanded; submit it with hivectl",
       "the parameters are too large once their aliases are expanded; split them between several plans"},
  }};
  for (const auto& [of_plan, of_parameters] : wordings) {
    if (const auto at = failure.message.find(of_plan); at != std::string::npos)
      failure.message.replace(at, of_plan.size(), of_parameters);
  }
  return failure;
}

/// Throws refusal.
parameter_values parse_parameter_file(std::string_view text, const std::string& path, const v1::PlanDocument& head) {
  using plan_files::yaml_node;
  if (plan_files::has_no_values(text, path)) {
    warn_of_parameter_file(path, "has no values");
    return {};
  }
  plan_files::measure_expansion(text, path, parameter_file_size_max);
  std::vector<plan_files::field> steps;  // read_tree() streams a list of this name
  const auto on_step = [&](std::size_t i, const yaml_node& item) {
    steps.push_back({path, "steps[" + std::to_string(i) + "]", item});
  };
  const yaml_node root = plan_files::read_tree(text, path, {[](const yaml_node&, const yaml_node&) {}, on_step});
  parameter_values values;
  std::vector<std::string> names;
  for (const v1::PlanParameter& parameter : head.parameters()) names.push_back(parameter.name());
  const plan_files::map_reader map{{path, {}, root}, names, "x-"};
  for (const v1::PlanParameter& parameter : head.parameters()) {
    const auto given = map.find(parameter.name());
    if (!given) continue;
    if (given->node.is_null()) {
      warn_of_parameter_file(path, parameter.name() + " has no value, so it counts as not given");
      continue;
    }
    plan_files::json& value = values[parameter.name()];
    if (given->node.is_list()) {  // item by item, because to_json() takes fewer values than a sheet has
      value = plan_files::json::array();
      const bool is_streamed = parameter.name() == "steps" && !steps.empty();
      for (const auto& item : is_streamed ? steps : plan_files::read_items(*given))
        value.push_back(plan_files::to_json(item));
    } else if (given->node.is_text() && core::type_of(parameter) != v1::PlanParameter::TYPE_UNSPECIFIED) {
      value = plan_files::read_text(*given);
    } else {
      value = plan_files::to_json(*given);
    }
  }
  return values;
}

}  // namespace

result<parameter_values> read_parameter_file(const std::string& path, const v1::PlanDocument& head) {
  const auto text = plan_files::read_file_text(path);
  if (!text) return text.failure();
  try {
    const auto converted = plan_files::json_as_yaml(*text);
    return parse_parameter_file(converted ? *converted : *text, path, head);
  } catch (const plan_files::refusal& refused) {
    return in_parameter_words(refused.failure);
  }
}

}  // namespace hive::hivectl
