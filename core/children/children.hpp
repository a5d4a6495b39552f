#pragma once

#include <cstdint>

#include "base/result.hpp"
#include "core/machine/machine_state.hpp"

/// Internal to core: tasks and plans that another task has started, as a call of a durable function or as a sub-plan.
namespace hive::core {

inline constexpr std::uint32_t child_depth_max = 64;

struct child_order {
  const v1::TaskSpec& task;              // the child, unless it is a plan
  const v1::CreatePlan* plan = nullptr;  // its own task is begin().parent_spec()
  v1::ParentLink link;                   // the depth is filled in
  bool has_priority = false;             // a priority of 0 does not stand for the parent's
};

/// Creates a child with its parent's priority, fairness key, trace and creator. A refusal leaves no trace. Store the
/// parent's status before the call, and load it again afterwards. A plan may have ended when this returns.
result<task_id> start_child(context& on, const child_order& order);

/// The part of start_child that ties a new task to its parent. Loads and stores the parent, but does not store
/// `status`.
void link_child(context& on, task_id child, v1::TaskStatus& status, const v1::ParentLink& link);

/// Cancels the children that the task has now and that are not detached, in later ticks. A plan may be held.
void cancel_children(context& on, task_id parent);

/// A task with a parent has ended and is stored. A plan may be held.
void on_child_ended(context& on, task_id child, const v1::TaskStatus& status);

/// Timer child_sweep.
void on_child_sweep_timer(context& on, task_id parent);
/// Timer child_end.
void on_child_end_timer(context& on, task_id child);

}  // namespace hive::core
