#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/result.hpp"
#include "hive/v1/command.pb.h"

/// Compares the steps of a plan with a scope, as far as their types and queues are known before the plan runs.
namespace hive::core {

/// The type of a plan's own task, unless its submitter chooses one.
inline constexpr std::string_view plan_task_type = "plan";

/// Whether a step of this type joins, waits, ends its plan, runs a sub-plan, or has no type yet.
inline bool is_built_in_step_type(std::string_view type) { return type.starts_with("plan."); }

/// Whether a JSON key of this name could make its value a reference to a file. Escapes could spell one too.
inline bool is_file_key(std::string_view name) {
  return name.ends_with("$file") || name.find('\\') != std::string_view::npos;
}

/// Whether a worker will get the step's task.
bool runs_on_worker(const v1::PlanStep& step, const v1::TaskSpec& task);

/// permission_denied if the step has a fixed type or queue outside the scope. `inherits_queue`: a step without a queue
/// will get that of the step that runs its plan.
std::optional<error> check_step_scope(const v1::TaskScope& scope, const v1::PlannedStep& planned,
                                      bool inherits_queue = false);
/// The same for the plan's own task, and for the steps of its sub-plans.
std::optional<error> check_head_scope(const v1::TaskScope& scope, const v1::TaskSpec& parent,
                                      const v1::PlanDocuments& documents);
/// Both together.
std::optional<error> check_plan_scope(const v1::TaskScope& scope, const v1::CreatePlan& plan);

/// Whether check_plan_scope() sees every type and queue that a run of the plan can have.
bool has_fixed_places(const v1::CreatePlan& plan);

}  // namespace hive::core
