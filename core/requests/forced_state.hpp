#pragma once

#include "core/state/machine_state.hpp"

/// Internal to core: an update with `force`, which sets a task's state from any other.
namespace hive::core {

/// [stores] Makes the task queued, completed, failed or canceled, as the update says; for running, makes it queued and
/// checks that it can start, which is left to the caller. The task is in a different state before. Checks everything
/// before its first write.
std::optional<error> force_state(context& on, task_id id, v1::TaskStatus& status, const v1::UpdateTaskStatus& update);

}  // namespace hive::core
