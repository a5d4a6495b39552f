#include "core/validation/scoped_steps.hpp"

#include <algorithm>

#include "base/task_scope.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {

bool runs_on_worker(const v1::PlanStep& step, const v1::TaskSpec& task) {
  return !is_built_in_step_type(task.type()) || (!step.needs_no_worker() && step.sub_plan() == 0);
}

std::optional<error> check_step_scope(const v1::TaskScope& scope, const v1::PlannedStep& planned, bool inherits_queue) {
  const v1::TaskSpec& task = planned.task();
  const v1::StepPlacement& placement = planned.step().placement();
  if (!runs_on_worker(planned.step(), task)) return std::nullopt;
  auto refusal = placement.type().empty() ? check_type_in_scope(scope, task.type(), {}) : std::nullopt;
  const bool is_queue_known = placement.queue().empty() && !(inherits_queue && task.queue().empty());
  if (!refusal && is_queue_known) refusal = check_queue_in_scope(scope, task.queue(), {});
  if (refusal) refusal->message.insert(0, "step " + in_quotes(planned.step().name()) + ": ");
  return refusal;
}

std::optional<error> check_head_scope(const v1::TaskScope& scope, const v1::TaskSpec& parent,
                                      const v1::PlanDocuments& documents) {
  // A plan with another type could pass for a task of that type, and get its signals.
  if (!parent.type().empty() && parent.type() != plan_task_type) {
    if (auto refusal = check_type_in_scope(scope, parent.type(), "parent_spec.")) return refusal;
  }
  for (const v1::PreparedPlan& document : documents.plans()) {
    if (std::ranges::any_of(document.head().parameters(), is_file_key, &v1::PlanParameter::name)) {
      return error{errc::permission_denied,
                   "with a scope, no parameter of a sub-plan may end in $file or contain a backslash", "parameters"};
    }
    for (const v1::PlannedStep& step : document.steps()) {
      auto refusal = check_step_scope(scope, step, /*inherits_queue=*/true);
      if (!refusal) continue;
      refusal->message.insert(0, "in a sub-plan, ");
      return refusal;
    }
  }
  return std::nullopt;
}

std::optional<error> check_plan_scope(const v1::TaskScope& scope, const v1::CreatePlan& plan) {
  for (const v1::PlannedStep& step : plan.steps()) {
    if (auto refusal = check_step_scope(scope, step)) return refusal;
  }
  return check_head_scope(scope, plan.begin().parent_spec(), plan.begin().documents());
}

bool has_fixed_places(const v1::CreatePlan& plan) {
  return std::ranges::all_of(plan.steps(), [](const v1::PlannedStep& one) {
    const v1::PlanStep& step = one.step();
    return step.sub_plan() == 0 && step.placement().type().empty() && step.placement().queue().empty();
  });
}

}  // namespace hive::core
