#pragma once

#include <optional>
#include <string>

#include "base/ids.hpp"
#include "core/state/machine_state.hpp"

/// Internal to core: a task's spec and result.
namespace hive::core {

/// The status of a task that clients may see: not of a step of a staged plan.
std::optional<v1::TaskStatus> load_visible_status(const context& on, task_id id);
/// Stores what this attempt left as the task's result; if it left none, drops what an earlier one left. Does not store
/// the status.
void put_result(context& on, task_id id, v1::TaskStatus& status, const std::string& payload,
                const std::string& content_type);

/// For a task that has none yet. A large payload gets a row of its own.
void insert_spec(context& on, task_id id, const v1::TaskSpec& spec);
/// The same for one that may have one.
void replace_spec(context& on, task_id id, const v1::TaskSpec& spec);

}  // namespace hive::core
