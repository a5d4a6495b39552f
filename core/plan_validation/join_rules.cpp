#include "core/plan_validation/join_rules.hpp"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

/// The position of the step that decides whether a step is passed over. Nothing if it never is.
using skip_cause = std::optional<std::uint32_t>;

bool can_skip_itself(const v1::PlanStepSpec& step) {
  if (!step.condition().empty() || step.trigger() == v1::STEP_TRIGGER_FAILED) return true;
  // An approval that times out stops the steps behind it, whatever else they need.
  if (!step.wait().is_approval() && step.wait().on_timeout() == v1::ON_LIMIT_SKIP) return true;
  if (step.task().has_fan_out()) return false;  // it completes even if every item is skipped
  const auto skips = [](const v1::ExitRule& rule) { return rule.action() == v1::ExitRule::ACTION_SKIP; };
  return step.repeat().on_max() == v1::ON_LIMIT_SKIP || std::ranges::any_of(step.on_exit(), skips);
}

skip_cause skip_cause_of(const v1::PlanStepSpec& step, std::uint32_t step_index, std::set<skip_cause> of_needs) {
  if (can_skip_itself(step)) return step_index;
  const v1::StepTrigger trigger = step.trigger();
  if (trigger == v1::STEP_TRIGGER_NONE_FAILED || trigger == v1::STEP_TRIGGER_ENDED ||
      trigger == v1::STEP_TRIGGER_ALWAYS)
    return std::nullopt;
  if (trigger == v1::STEP_TRIGGER_ALL_COMPLETED) of_needs.erase(std::nullopt);
  if (of_needs.empty() || of_needs.contains(std::nullopt)) return std::nullopt;
  return of_needs.size() == 1 ? *of_needs.begin() : step_index;
}

}  // namespace

result<void> check_joins(const plan_graph& graph) {
  std::vector<skip_cause> causes(graph.order.size());
  for (const std::uint32_t at : graph.order) {
    const v1::PlanStepSpec& step = graph.steps.step(at);
    std::set<skip_cause> of_needs;
    for (const std::uint32_t need : graph.needs[at]) of_needs.insert(causes[need]);
    if (of_needs.size() > 1 && step.trigger() == v1::STEP_TRIGGER_UNSPECIFIED) {
      const std::uint32_t skipped =
          std::ranges::max(graph.needs[at], {}, [&](std::uint32_t need) { return causes[need]; });
      return invalid("steps" + index_path(at) + ".needs",
                     "step " + in_quotes(step.name()) + " would also run if " + in_quotes(graph.steps.name(skipped)) +
                         " is skipped; set 'when' ('trigger' in code) to all_completed to prevent that, or to "
                         "completed to let it run without any need that is skipped, even an approval");
    }
    causes[at] = skip_cause_of(step, at, of_needs);
  }
  return {};
}

}  // namespace hive::core
