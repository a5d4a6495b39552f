#include "core/admission/plan_units.hpp"

#include <algorithm>
#include <string>

#include "core/state/step_path.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

bool is_template_key(const v1::LimitUse& use) { return use.key().find("${{") != std::string::npos; }

std::ptrdiff_t count_keys(const limit_uses& held, const std::string& name) {
  return std::count_if(held.begin(), held.end(), [&](const v1::LimitUse& use) { return use.name() == name; });
}

/// The most units of a limit that runs of a plan can hold together, up to `total`.
std::uint64_t most_held(const limit_table& limits, const limit_uses& held, const std::string& name,
                        std::uint32_t total) {
  std::uint64_t units = 0;
  for (const v1::LimitUse& use : held) {
    if (use.name() != name) continue;
    const std::uint32_t max_running = limits.bounds_of_row(key_row(name, use.key())).max_running;
    units += max_running == 0 ? total : max_running;
  }
  return std::min<std::uint64_t>(units, total);
}

/// The units of a limit that a step needs beyond those of its plan.
std::uint64_t units_beyond_plan(const limit_uses& held, const v1::TaskSpec& step, const std::string& name) {
  const auto keys_held = count_keys(held, name);
  std::uint64_t units = 0;
  for (const v1::LimitUse& use : step.limits()) {
    if (use.name() != name || is_template_key(use)) continue;
    const std::uint32_t lent = units_held(held, use);
    // cover_step() raises the plan's units, which can exceed the total only if it holds several keys.
    if (lent == 0 || keys_held > 1) units += units_beyond_loan(use.units(), lent, 0);
  }
  return units;
}

/// The most units that the step may ask of the key of `use`, which its plan holds. An expression counts if that is the
/// plan's only key of the limit, and if so many units fit.
std::uint32_t most_asked(const context& on, const limit_uses& held, const v1::LimitUse& use, const v1::TaskSpec& step) {
  std::uint32_t units = units_held(step.limits(), use);
  if (count_keys(held, use.name()) != 1) return units;
  const std::uint32_t max = on.state.signatures.limits().bounds_of_row(key_row(use.name(), use.key())).max_running;
  for (const v1::LimitUse& asked : step.limits()) {
    const bool may_be_same = asked.name() == use.name() && is_template_key(asked);
    if (may_be_same && (max == 0 || asked.units() <= max)) units = std::max(units, asked.units());
  }
  return units;
}

}  // namespace

bool cover_step(const context& on, limit_uses& held, const v1::TaskSpec& step) {
  bool is_raised = false;
  for (v1::LimitUse& use : held) {
    const std::uint32_t asked = most_asked(on, held, use, step);
    if (asked <= use.units() || is_template_key(use)) continue;
    use.set_units(asked);
    is_raised = true;
  }
  return is_raised;
}

std::optional<error> check_step_units(const context& on, const limit_uses& held, const v1::TaskSpec& step,
                                      const field_path& path) {
  if (held.empty()) return std::nullopt;
  const limit_table& limits = on.state.signatures.limits();
  for (int i = 0; i < step.limits_size(); ++i) {
    const std::string& name = step.limits(i).name();
    const std::uint32_t total = limits.bounds_of_row(total_row(name)).max_running;
    const std::uint64_t by_plans = most_held(limits, held, name, total);
    const std::uint64_t needed = units_beyond_plan(held, step, name);
    if (by_plans == 0 || by_plans + needed <= total) continue;
    return error{errc::invalid_argument,
                 "the step could wait for its own plan forever: runs of the plan can hold " + std::to_string(by_plans) +
                     " of the " + std::to_string(total) + " units that limit " + in_quotes(name) +
                     " allows in total, and the step needs " + std::to_string(needed) +
                     " more; name the step's key in the plan's limits too, or raise the total",
                 path + "limits" + index_path(i)};
  }
  return std::nullopt;
}

std::optional<error> check_part_units(const context& on, const limit_uses& held,
                                      const google::protobuf::RepeatedPtrField<v1::PlannedStep>& steps) {
  for (int i = 0; i < steps.size() && !held.empty(); ++i) {
    if (auto wrong = check_step_units(on, held, steps[i].task(), refused_step_path(steps[i]) + "task.")) return wrong;
  }
  return std::nullopt;
}

void leave_out_outer_limits(const v1::PlanSpec& plan, google::protobuf::RepeatedPtrField<v1::LimitUse>& asked) {
  const auto& held = plan.outer_limits();
  const auto is_held_outside = [&](const v1::LimitUse& use) {
    return std::any_of(held.begin(), held.end(),
                       [&](const v1::LimitUse& one) { return one.name() == use.name() && one.key() == use.key(); });
  };
  asked.erase(std::remove_if(asked.begin(), asked.end(), is_held_outside), asked.end());
}

}  // namespace hive::core
