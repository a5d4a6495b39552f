#pragma once

#include <cstdint>

#include "base/result.hpp"
#include "core/state/machine_state.hpp"

/// Internal to core: tasks and plans that another task has started, as a call of a durable function or as a sub-plan.
namespace hive::core {

struct child_order {
  const v1::TaskSpec& task;              // the child, unless it is a plan
  const v1::CreatePlan* plan = nullptr;  // its own task is begin().parent_spec()
  v1::ParentLink link;                   // the depth is filled in
  bool has_priority = false;             // a priority of 0 does not stand for the parent's
};

/// Creates a child with its parent's priority, fairness key, trace and creator. A refusal leaves no trace. Store the
/// parent's status before the call, and load it again afterwards. A plan may have ended when this returns.
result<task_id> start_child(context& on, const child_order& order);

/// Who has created the task, or its plan.
std::string creator_of(const context& on, const v1::TaskStatus& status);

/// Timer child_sweep.
void on_child_sweep_timer(context& on, task_id parent);
/// Timer child_end.
void on_child_end_timer(context& on, task_id child);

/// Timer family_turn.
void on_family_turn(context& on, std::uint64_t root);

}  // namespace hive::core
