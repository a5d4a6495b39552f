#pragma once

#include <cstdint>

#include "core/state/machine_state.hpp"

/// Internal to core: the links between a task and the children that it has started.
namespace hive::core {

inline constexpr std::uint32_t child_depth_max = 64;

/// The row of table::child for a child that has not ended.
inline key child_row(std::uint64_t parent, std::uint64_t child) { return key{}.u64(parent).u64(child); }

/// While children are being canceled: the next one to look at, and the first id that is too new.
inline key sweep_row(task_id parent) { return child_row(parent.value, 0); }

/// Steps and items have no link of their own: they are as deep as their plan or array.
std::uint32_t depth_of(const context& on, const v1::TaskStatus& status);

/// Ties a new task to its parent. Loads and stores the parent, but does not store `status`.
void link_child(context& on, task_id child, v1::TaskStatus& status, const v1::ParentLink& link);

/// Cancels the children that the task has now and that are not detached, in later ticks. A plan may be held.
void cancel_children(context& on, task_id parent);

}  // namespace hive::core
