#include "core/requests/plan_part.hpp"

#include <algorithm>
#include <set>
#include <string>

#include "core/admission/admission.hpp"
#include "core/admission/signature_budget.hpp"
#include "core/plan_validation/step_rules.hpp"
#include "core/state/plan_record.hpp"
#include "core/state/step_path.hpp"
#include "core/tasks/task_creation.hpp"
#include "core/validation/scoped_steps.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

std::optional<error> check_needs(const v1::PlanStep& step, std::uint32_t index, const core_limits& limits,
                                 const field_path& path) {
  if (static_cast<std::uint64_t>(step.needs_size()) > limits.step_needs_max) {
    return invalid(path + "needs", "at most " + std::to_string(limits.step_needs_max) + " needs, got " +
                                       std::to_string(step.needs_size()));
  }
  for (int i = 0; i < step.needs_size(); ++i) {
    if (step.needs(i) >= index) return invalid(path + "needs" + index_path(i), "must be below the step's own index");
    if (i > 0 && step.needs(i) <= step.needs(i - 1)) {
      return invalid(path + "needs" + index_path(i), "needs must be in ascending order, without duplicates");
    }
  }
  return std::nullopt;
}

/// What of a part needs the whole part to check.
struct part_names {
  std::set<std::string_view> steps;
  std::set<std::string> new_signatures;
  std::uint32_t first_finally = 0;  // index of the first `finally` step; of the whole plan if there is none
};

std::optional<error> check_rules(const v1::PlannedStep& planned, bool is_array, std::uint32_t index, part_names& names,
                                 const field_path& path) {
  const v1::PlanStep& step = planned.step();
  if (is_ruled(step)) {
    if (auto wrong = check_step_rules(step, path + "step.")) return wrong;
  }
  if (is_array) {
    if (auto wrong = check_array_rules(step, path + "step.")) return wrong;
  }
  if (step.is_finally()) names.first_finally = std::min(names.first_finally, index);
  if (index > names.first_finally && !step.is_finally()) {
    return invalid(path + "step.is_finally", "`finally` steps must come last");
  }
  const bool needs_others =
      step.is_finally() && !step.needs().empty() && step.needs(0) < names.first_finally;  // they ascend
  if (needs_others) return invalid(path + "step.needs", "a `finally` step can need only other `finally` steps");
  return std::nullopt;
}

std::optional<error> check_step(const context& on, const arrival& to, std::uint32_t index,
                                const v1::PlannedStep& planned, part_names& names, const field_path& path) {
  const core_limits& limits = on.state.limits;
  const v1::PlanStep& step = planned.step();
  const v1::TaskSpec& task = planned.task();
  if (auto named = check_name(step.name(), limits.name_bytes_max, path + "step.name"); !named) return named.failure();
  const bool is_known = to.plan.is_set() && on.tables.get(table::plan_step_name, step_name_key(to.plan, step.name()));
  if (is_known || !names.steps.insert(step.name()).second) {
    return invalid(path + "step.name", "duplicate step name " + in_quotes(step.name()));
  }
  if (auto wrong = check_needs(step, index, limits, path + "step.")) return wrong;
  const bool is_array = task.has_fan_out();
  if (auto wrong = check_rules(planned, is_array, index, names, path)) return wrong;
  if (auto wrong = check_spec(limits, task, path + "task.")) return wrong;
  if (auto wrong = check_items(on, task, path + "task.")) return wrong;
  if (auto wrong = check_asks(on, task, path + "task.")) return wrong;
  if (!task.idempotency_key().empty()) {
    return invalid(path + "task.idempotency_key", "a step cannot have an idempotency key; set it on the plan");
  }
  if (task.has_unique()) return invalid(path + "task.unique", "a step cannot have a unique key");
  std::string canonical = signature_table::canonical(task);
  if (on.state.signatures.has_tasks(canonical)) return std::nullopt;
  names.new_signatures.insert(std::move(canonical));
  if (is_below_signatures_max(on, names.new_signatures.size())) return std::nullopt;
  auto failure = check_signature_budget(on, asker_of_new(on, to.plan), names.new_signatures.size());
  if (failure) failure->field = path + "task";
  return failure;
}

}  // namespace

std::optional<error> check_part_scope(const v1::PlanSpec& plan, const step_list& steps) {
  for (int i = 0; plan.has_scope() && i < steps.size(); ++i) {
    if (auto denied = check_step_scope(plan.scope(), steps[i])) return denied;
  }
  return std::nullopt;
}

std::optional<error> check_part(const context& on, const arrival& to, const step_list& steps) {
  if (static_cast<std::uint64_t>(steps.size()) > to.step_count - to.first_index) {
    return invalid("steps", "more steps than the plan's " + std::to_string(to.step_count));
  }
  part_names names;
  names.first_finally = to.first_finally;
  std::uint64_t edges = 0;
  for (int i = 0; i < steps.size(); ++i) {
    const std::uint32_t index = to.first_index + static_cast<std::uint32_t>(i);
    auto wrong = check_step(on, to, index, steps[i], names, refused_step_path(steps[i]));
    if (wrong) return wrong;
    edges += static_cast<std::uint64_t>(steps[i].step().needs_size());
  }
  if (edges > to.edges_left) return invalid("steps", "more needs than the plan's edge_count");
  return std::nullopt;
}

}  // namespace hive::core
