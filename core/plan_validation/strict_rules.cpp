#include "core/plan_validation/strict_rules.hpp"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>

#include "base/worker_features.hpp"
#include "core/expr/strict_shell.hpp"
#include "core/plan_validation/code_warnings.hpp"
#include "core/plan_validation/expression_names.hpp"
#include "core/plan_validation/gate_rules.hpp"
#include "core/plan_validation/result_rules.hpp"
#include "core/plan_validation/strict_refusal.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

result<void> set_shell_payload(v1::TaskSpec& task, std::string payload, const core_limits& limits) {
  if (payload.size() > limits.payload_bytes_max) {
    return invalid("task.payload", "has more than " + std::to_string(limits.payload_bytes_max) +
                                       " bytes with the options of its strict shell");
  }
  task.set_payload(std::move(payload));
  return {};
}

/// An array of sub-plans goes on after a failure by default, but not if the plan itself asks for fail_fast.
void apply_written_fail_fast(v1::PlanStepSpec& step, const v1::PlanDocument& head) {
  if (head.failure_policy() != v1::FAILURE_POLICY_FAIL_FAST) return;
  if (!step.has_sub_plan() || !step.task().has_fan_out()) return;
  v1::FanOut& items = *step.mutable_task()->mutable_fan_out();
  if (!items.has_max_failures() && !items.has_max_failures_percent()) items.set_max_failures(0);
}

result<void> make_step_strict(v1::PlanStepSpec& step, const v1::PlanDocument& head, const expr::type_lookup& types,
                              const core_limits& limits) {
  if (const auto found = find_unreachable_step(step)) return strict_refusal(found->message, found->field);
  apply_written_fail_fast(step, head);
  if (auto made = make_task_strict(*step.mutable_task(), limits); !made) return made;
  if (auto checked = check_strict_code(step, head, types); !checked) return checked;
  return guard_task(*step.mutable_task(), !step.has_templates(), limits);
}

}  // namespace

result<void> require_feature(v1::TaskSpec& task, std::string_view name, const std::string& added_by) {
  auto& names = *task.mutable_worker_features();
  if (std::find(names.begin(), names.end(), name) != names.end()) return {};
  if (std::cmp_greater_equal(names.size(), task_features_max)) {
    return invalid("task.worker_features", "at most " + std::to_string(task_features_max - 1) + " entries, because " +
                                               added_by + " adds '" + std::string{name} + "'");
  }
  task.add_worker_features(std::string{name});
  std::sort(names.begin(), names.end());
  return {};
}

result<void> make_task_strict(v1::TaskSpec& task, const core_limits& limits) {
  for (const auto& found : {find_outputs_in_cwd(task), find_memory_without_unit(task)}) {
    if (found) return strict_refusal(found->message, found->field);
  }
  if (task.type() != "process") return {};
  auto payload = expr::with_strict_shell(task.payload());
  if (!payload) return invalid("task.payload", payload.failure().message);
  if (auto set = set_shell_payload(task, *std::move(payload), limits); !set) return set;
  return require_feature(task, worker_feature::background_wait, "a strict plan");
}

result<void> guard_task(v1::TaskSpec& task, bool is_filled, const core_limits& limits) {
  if (task.type() != "process") return {};
  for (const std::string_view name : {worker_feature::guarded_steps, worker_feature::guarded_inputs}) {
    // A step can fail with this refusal, so its words are stored, and must be those of rules level 23.
    if (auto added = require_feature(task, name, "the edition"); !added) return added;
  }
  return is_filled ? set_shell_payload(task, expr::with_unset_check(task.payload()), limits) : result<void>{};
}

result<void> make_steps_strict(plan_steps& steps, const core_limits& limits) {
  const expr::type_lookup types = types_of_names(steps.head());
  auto changed = steps.change_each([&](std::uint32_t at, v1::PlanStepSpec& step) -> result<void> {
    const auto made = make_step_strict(step, steps.head(), types, limits);
    return made ? made : within("steps" + index_path(at) + ".", made.failure());
  });
  if (!changed) return changed;
  const auto gate = find_open_gate(steps.size(), [&](std::size_t at) -> const v1::PlanStepSpec& {
    return steps.step(static_cast<std::uint32_t>(at));
  });
  return gate ? strict_refusal(*gate, "steps") : result<void>{};
}

}  // namespace hive::core
