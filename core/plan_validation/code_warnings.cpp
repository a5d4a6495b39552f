#include "core/plan_validation/code_warnings.hpp"

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "base/text.hpp"
#include "core/expr/process_template.hpp"
#include "core/plan_validation/expression_names.hpp"
#include "core/plan_validation/plan_parameters.hpp"
#include "core/plan_validation/strict_refusal.hpp"
#include "core/validation/text_rules.hpp"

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
  if (path.front() == "item" || path.front() == "item_name") {
    v1::FanOut items = step.task().fan_out();
    items.clear_name_by();
    return !items.items_of().empty() || items.SerializeAsString().find("${{") != std::string::npos;
  }
  return path.front() != "steps" || path.size() != 3 || (path[2] != "state" && path[2] != "reason");
}

bool has_integer_items(const v1::FanOut& items) {
  if (items.range_digits() != 0 || !items.number_spellings().empty() || !items.include().empty()) return false;
  return items.has_range_first() ||
         (items.items().starts_with('[') && items.items().find_first_not_of("-0123456789, ]", 1) == std::string::npos);
}

result<std::vector<expr::code_risk>> find_code_risks(const v1::PlanStepSpec& step, const expr::type_lookup& types) {
  if (!step.has_templates() || step.task().type() != "process") return std::vector<expr::code_risk>{};
  const bool has_integers = has_integer_items(step.task().fan_out());
  return expr::check_process_template(step.task().payload(), [&](const std::vector<std::string>& path) {
    return has_integers && path.size() == 1 && path.front() == "item" ? expr::value{0} : types(path);
  });
}

std::string describe_risk(const expr::code_risk& risk, const std::string& name) {
  const std::string problem = risk.program.empty()
                                  ? name + " chooses the program that runs; limit it with enum"
                                  : risk.program + " would run any code in " + name + "; pass it through env";
  return problem + ", or mark it as code with raw()";
}

std::optional<error> find_foreign_text(const std::vector<expr::code_risk>& risks, const v1::PlanStepSpec& step,
                                       const v1::PlanDocument& head, const expr::type_lookup& types) {
  for (const expr::code_risk& risk : risks) {
    for (const auto& path : risk.references) {
      if (is_foreign_text(path, step, head, types))
        return error{errc::invalid_argument, describe_risk(risk, join(path, ".")), "task.payload"};
    }
  }
  return std::nullopt;
}

}  // namespace

// NOLINTBEGIN(misc-no-recursion): the parsers bound the depth of a document
std::vector<std::string> find_code_warnings(const v1::PlanDocument& head, std::size_t step_count,
                                            const step_source& step_at) {
  std::vector<std::string> lines;
  const auto add_sub_plan = [&lines](const std::string& name, const v1::PlanDocument& document) {
    if (lines.size() > code_warnings_max) return;
    const std::string prefix = "sub-plan " + name + ": ";
    for (const std::string& line : find_code_warnings(document)) lines.push_back(prefix + line);
  };
  const expr::type_lookup types = types_of_names(head);
  for (std::size_t i = 0; i < step_count && lines.size() <= code_warnings_max; ++i) {
    const v1::PlanStepSpec& step = step_at(i);
    const auto risks = find_code_risks(step, types);
    if (const auto found = risks ? find_foreign_text(*risks, step, head, types) : std::nullopt)
      lines.push_back("step " + step.name() + ": " + found->message);
    if (step.sub_plan().has_document()) add_sub_plan(step.name(), step.sub_plan().document());
  }
  for (const v1::NamedPlan& named : head.sub_plans()) add_sub_plan(named.name(), named.document());
  if (lines.size() > code_warnings_max) {
    lines.resize(code_warnings_max);
    lines.emplace_back("further warnings are not shown");
  }
  return lines;
}

std::vector<std::string> find_code_warnings(const v1::PlanDocument& document) {
  return find_code_warnings(
      document, static_cast<std::size_t>(document.steps_size()),
      [&](std::size_t index) -> const v1::PlanStepSpec& { return document.steps(static_cast<int>(index)); });
}
// NOLINTEND(misc-no-recursion)

result<void> check_strict_code(const v1::PlanStepSpec& step, const v1::PlanDocument& head,
                               const expr::type_lookup& types) {
  auto risks = find_code_risks(step, types);
  if (!risks) return invalid("task.payload", risks.failure().message);
  // A value that names the program is still one literal word.
  std::erase_if(*risks, [](const expr::code_risk& one) { return one.program.empty(); });
  const auto found = find_foreign_text(*risks, step, head, types);
  return found ? strict_refusal(found->message, found->field) : result<void>{};
}

}  // namespace hive::core
