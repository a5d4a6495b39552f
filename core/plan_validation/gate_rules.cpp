#include "core/plan_validation/gate_rules.hpp"

#include <optional>
#include <unordered_map>
#include <utility>

namespace hive::core {
namespace {

/// A step that can end without having been passed, and without failing the steps behind it.
struct weak_gate {
  std::string weakness;   // completes "the step also runs if ..."
  bool succeeds = false;  // it then counts as succeeded; otherwise it is passed over
  const char* remedy = "";
};

std::optional<weak_gate> weak_gate_of(const v1::PlanStepSpec& step) {
  constexpr const char* require_all = "set 'when: all_completed' to prevent that, or 'when: completed' to allow it";
  constexpr const char* check_answer = "check the answer with an 'if'";
  if (step.wait().is_approval()) {
    const std::string approval = "the approval " + step.name();
    if (step.allow_failure() || !step.failure_condition().empty())
      return weak_gate{approval + " fails, because that has 'allow_failure'", true, check_answer};
    if (step.task().has_fan_out() && step.wait().on_timeout() == v1::ON_LIMIT_SKIP)
      return weak_gate{"some items of " + approval + " time out", true, check_answer};
    if (!step.condition().empty()) return weak_gate{approval + " is skipped by its 'if'", false, require_all};
  }
  if (step.repeat().on_max() == v1::ON_LIMIT_SKIP && !step.task().has_fan_out())
    return weak_gate{step.name() + " is skipped by 'on_max'", false, require_all};
  return std::nullopt;
}

bool runs_past(const v1::PlanStepSpec& step, const std::string& name, const weak_gate& gate) {
  const bool reads_gate = step.condition().find(name) != std::string::npos ||
                          step.task().fan_out().items().find("steps." + name) != std::string::npos;
  if (reads_gate) return false;
  if (step.trigger() == v1::STEP_TRIGGER_ALL_COMPLETED) return gate.succeeds;
  return step.trigger() == v1::STEP_TRIGGER_UNSPECIFIED && (gate.succeeds || step.needs_size() > 1);
}

}  // namespace

std::optional<std::string> find_open_gate(std::size_t step_count, const step_source& step_at) {
  std::unordered_map<std::string, weak_gate> gates;
  for (std::size_t i = 0; i < step_count; ++i) {
    const v1::PlanStepSpec& step = step_at(i);
    if (auto gate = weak_gate_of(step)) gates.emplace(step.name(), *std::move(gate));
  }
  for (std::size_t i = 0; !gates.empty() && i < step_count; ++i) {
    const v1::PlanStepSpec& step = step_at(i);
    for (const std::string& need : step.needs()) {
      const auto gate = gates.find(need);
      if (gate == gates.end() || !runs_past(step, need, gate->second)) continue;
      return "step " + step.name() + ": it also runs if " + gate->second.weakness + "; " + gate->second.remedy;
    }
  }
  return std::nullopt;
}

}  // namespace hive::core
