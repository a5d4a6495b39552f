#pragma once

#include <optional>

#include "core/state/machine_state.hpp"

/// Internal to core: one task of a key at a time (Unique). The key is a row that names its task.
namespace hive::core {

/// The task that has the key now.
std::optional<task_id> find_unique_holder(const context& on, const std::string& name);
/// Whether a new task with `unique` must wait for the end of this task. `is_serial` on either of them is enough.
bool waits_for_task(const context& on, const v1::Unique& unique, task_id id, const v1::TaskStatus& status);
/// For a key that nobody holds: its last holder, if a new task with `unique` must wait for that task.
std::optional<task_id> find_previous_holder(const context& on, const v1::Unique& unique);
/// The reason of a task that is blocked until `after` has ended.
v1::Reason reason_behind(const context& on, task_id after);
/// Does not store `status`, which is that of the new task: it starts when `after` has ended.
void stand_behind(context& on, task_id after, task_id id, v1::TaskStatus& status);
/// Does not store the status.
void take_unique_key(context& on, task_id id, v1::TaskStatus& status, const v1::TaskSpec& spec);
/// Why retake_unique_key() would fail after the earlier retries of this dry run. Records only that it tried the key.
std::optional<error> try_key_retake(context& on, task_id id, std::uint64_t bulk_change_id);
/// The bulk change has ended. Erases some of those records, and arms its timer for the rest.
void erase_tried_keys(context& on, std::uint64_t bulk_change_id);
/// A final task is to run again. already_exists if another one has its key meanwhile.
std::optional<error> retake_unique_key(context& on, task_id id, v1::TaskStatus& status);
/// The task has come so far: was taken by a worker (WAITING), ended (ACTIVE), is purged (ALWAYS).
/// An array that starts gives up a key only if that is serial.
void release_unique_key(context& on, task_id id, const v1::TaskStatus& status, v1::Unique::While reached);

error key_is_held(const v1::Unique& unique, task_id holder, const v1::TaskStatus& status, const char* field);

}  // namespace hive::core
