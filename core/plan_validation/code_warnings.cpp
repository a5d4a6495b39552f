#include "core/plan_validation/code_warnings.hpp"

#include <algorithm>
#include <optional>

#include "base/text.hpp"
#include "core/expr/process_template.hpp"
#include "core/plan_validation/expression_names.hpp"
#include "core/plan_validation/plan_parameters.hpp"

namespace hive::core {
namespace {

constexpr std::size_t code_warnings_max = 10;

/// Whether someone other than the plan's author can choose its text.
bool is_foreign_text(const std::vector<std::string>& path, const v1::PlanStepSpec& step, const v1::PlanDocument& head,
                     const expr::type_lookup& types) {
  const expr::value type = types(path);
  if (type.is_int() || type.is_bool() || path.front() == "plan") return false;
  if (path.front() == "params" && path.size() > 1) {
    return std::any_of(head.parameters().begin(), head.parameters().end(), [&](const v1::PlanParameter& one) {
      return one.name() == path[1] && one.allowed_values().empty() &&
             core::type_of(one) != v1::PlanParameter::TYPE_NUMBER;
    });
  }
  if (path.front() == "item") return step.task().fan_out().SerializeAsString().find("${{") != std::string::npos;
  return path.front() != "steps" || path.size() != 3 || (path[2] != "state" && path[2] != "reason");
}

std::optional<std::string> find_code_warning(const v1::PlanStepSpec& step, const v1::PlanDocument& head,
                                             const expr::type_lookup& types) {
  if (!step.has_templates() || step.task().type() != "process") return std::nullopt;
  const auto risks = expr::check_process_template(step.task().payload());
  if (!risks) return std::nullopt;
  for (const expr::code_risk& risk : *risks) {
    for (const auto& path : risk.references) {
      if (!is_foreign_text(path, step, head, types)) continue;
      const std::string name = join(path, ".");
      const std::string problem = risk.program.empty()
                                      ? name + " chooses the program that runs; limit it with enum"
                                      : risk.program + " would run any code in " + name + "; pass it through env";
      return "step " + step.name() + ": " + problem + ", or mark it as code with raw()";
    }
  }
  return std::nullopt;
}

}  // namespace

std::vector<std::string> find_code_warnings(const v1::PlanDocument& head, std::size_t step_count,
                                            const std::function<const v1::PlanStepSpec&(std::size_t)>& step_at) {
  std::vector<std::string> warnings;
  const expr::type_lookup types = types_of_names(head);
  for (std::size_t i = 0; i < step_count && warnings.size() < code_warnings_max; ++i) {
    if (const auto line = find_code_warning(step_at(i), head, types)) warnings.push_back(*line);
  }
  return warnings;
}

}  // namespace hive::core
