#pragma once

#include <cstdint>

#include "core/tasks/task_transitions.hpp"

/// Internal to core: the commands about one task. Each checks everything before its first write.
namespace hive::core {

/// Why no new task can have this spec. `path` is the spec's field, with a dot.
std::optional<error> check_task_form(const context& on, const v1::TaskSpec& spec, const char* path);
/// Why a new task cannot have the files, limits or signature that its well-formed spec asks for.
std::optional<error> check_task_needs(const context& on, const v1::TaskSpec& spec, const char* path);

// Why a command would refuse this task. They change nothing. A retry also needs its unique key and its plan's consent.
std::optional<error> check_task_cancel(const context& on, task_id id, const v1::TaskStatus& status);
std::optional<error> check_task_retry(const context& on, task_id id, const v1::TaskStatus& status);
std::optional<error> check_task_purge(const context& on, task_id id, const v1::TaskStatus& status);
std::optional<error> check_task_move(const context& on, const v1::MoveTask& command, const v1::TaskStatus& status);

/// Creates a task that may take over the unique key of `rerun_of`, if that is set.
v1::Outcome create_task_or_rerun(context& on, const v1::CreateTask& command, task_id rerun_of);
v1::Outcome apply_create_task(context& on, const v1::CreateTask& command);
v1::Outcome apply_update_task_status(context& on, const v1::UpdateTaskStatus& command);
v1::Outcome apply_cancel_task(context& on, const v1::CancelTask& command);
/// The same for a rule that cancels a task. `grace_ms`: 0 for the default.
v1::Outcome cancel_task(context& on, task_id id, const stored_text& why, std::int64_t grace_ms = 0);
v1::Outcome apply_retry_task(context& on, const v1::RetryTask& command);
v1::Outcome apply_purge_task(context& on, const v1::PurgeTask& command);

v1::Outcome apply_move_task(context& on, const v1::MoveTask& command);
/// Whether the task is a step or item that waits for a retry, which a move with a delay of 0 can start.
bool is_part_in_backoff(const v1::TaskStatus& status);
/// task.purged, then all its rows go. Not for steps and plan parents.
void purge_single_task(context& on, task_id id, const v1::TaskStatus& status);

/// cancel_task with a reason of the caller's. Without `may_undo`, a durable function stops like any other task.
v1::Outcome cancel_task_for(context& on, task_id id, const ending& how, std::int64_t grace_ms = 0,
                            bool may_undo = true);

}  // namespace hive::core
