#pragma once

#include <optional>

#include "core/state/machine_state.hpp"

/// What the other rules ask of files and the cache.
namespace hive::core {

v1::Outcome apply_change_files(context& on, const v1::ChangeFiles& command);

/// Refuses a new task that names a tree which is not stored whole, or that has fields which only steps can have.
std::optional<error> check_task_files(const context& on, const v1::TaskSpec& spec, const field_path& path);
/// Refuses a report that names a tree which is not stored whole.
std::optional<error> check_reported_files(const context& on, const v1::TaskReport& report);

/// The task has just reached its final state. An array gathers the outputs of its items, and a step with a cache fills
/// its entry and wakes the steps that wait for it. Does not store the status.
void keep_outputs(context& on, task_id id, v1::TaskStatus& status);

}  // namespace hive::core
