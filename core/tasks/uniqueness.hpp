#pragma once

#include <optional>

#include "core/machine/machine_state.hpp"

/// Internal to core: one task of a key at a time (Unique). The key is a row that names its task.
namespace hive::core {

/// The task that has the key now.
std::optional<task_id> find_unique_holder(const context& on, const std::string& name);
/// The task that has the key of this spec answers for the new one, or leaves it its place in the same queue.
bool needs_no_place(const context& on, const v1::TaskSpec& spec);
struct unique_claim {
  std::optional<v1::Outcome> answer;  // another task has the key: what the creation answers
  task_id after;                      // of a new task: it waits until this one, which is canceled, has ended
};
/// Whoever has the key of this spec gives way if the spec says so; then there is no answer, and the new task is to be
/// created.
unique_claim claim_unique_key(context& on, const v1::TaskSpec& spec);
/// Does not store `status`, which is that of the new task: it starts when `after` has ended.
void stand_behind(context& on, task_id after, task_id id, v1::TaskStatus& status);
/// [stores] That has ended.
void start_successor(context& on, task_id id);
/// Does not store the status.
void take_unique_key(context& on, task_id id, v1::TaskStatus& status, const v1::TaskSpec& spec);
/// A final task is to run again. already_exists if another one has its key meanwhile.
std::optional<error> retake_unique_key(context& on, task_id id, v1::TaskStatus& status);
/// The task has come so far: was taken by a worker (WAITING), ended (ACTIVE), is purged (ALWAYS).
void release_unique_key(context& on, task_id id, const v1::TaskStatus& status, v1::Unique::While reached);

}  // namespace hive::core
