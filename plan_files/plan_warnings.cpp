#include "plan_files/plan_warnings.hpp"

#include <algorithm>
#include <unordered_set>
#include <utility>

#include "core/plan_validation/code_warnings.hpp"

namespace hive::plan_files {
namespace {

constexpr std::size_t warnings_max = 10;

}  // namespace

std::vector<std::string> find_warnings(const packed_plan& plan) {
  std::vector<std::string> warnings = plan.warnings();
  for (std::string& line : find_result_warnings(plan)) warnings.push_back(std::move(line));
  std::unordered_set<std::string_view> conditional;
  std::vector<std::size_t> plain;  // steps that do not say when they run
  v1::PlanStepSpec step;
  for (std::size_t i = 0; i < plan.size() && warnings.size() <= warnings_max; ++i) {
    plan.read_step(i, step);
    if (!step.condition().empty()) {
      conditional.insert(plan.name(i));
    } else if (step.trigger() == v1::STEP_TRIGGER_UNSPECIFIED && !step.needs().empty()) {
      plain.push_back(i);
    }
  }
  for (std::size_t i = 0; !conditional.empty() && i < plain.size() && warnings.size() <= warnings_max; ++i) {
    plan.read_step(plain[i], step);
    if (std::all_of(step.needs().begin(), step.needs().end(),
                    [&](const auto& need) { return conditional.contains(need); }))
      warnings.push_back("step " + step.name() +
                         ": all of its needs have an 'if', so it is skipped when none of them runs; set 'when: "
                         "completed' if you intend that, or else 'when: none_failed'");
  }
  warnings.resize(std::min(warnings.size(), warnings_max + 1));
  if (warnings.size() > warnings_max) warnings.back() = "further warnings are not shown";
  return warnings;
}

std::vector<std::string> find_result_warnings(const packed_plan& plan) {
  v1::PlanStepSpec step;
  return core::find_code_warnings(plan.head(), plan.size(), [&](std::size_t i) -> const v1::PlanStepSpec& {
    plan.read_step(i, step);
    return step;
  });
}

}  // namespace hive::plan_files
