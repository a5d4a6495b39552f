#pragma once

#include <cstdint>
#include <limits>

#include "core/state/machine_state.hpp"
#include "core/tasks/task_transitions.hpp"

/// Internal to core: an attempt whose worker was asked to stop it, by a cancel or a timeout.
///
/// The task stays leased or running until the worker confirms, the worker is lost, or the grace period ends. Its limit
/// units, its unique key and its schedule's overlap guard therefore stay taken while the process may still run.
namespace hive::core {

/// Tells the task's worker, if it has one, to stop the attempt.
void revoke(context& on, task_id id, const v1::TaskStatus& status, v1::Reason reason);

/// Makes the grace period end within `grace_ms` (0: the default). Never extends one that has begun. Does not store.
void limit_grace(context& on, task_id id, v1::TaskStatus& status, std::int64_t grace_ms);

/// [stores] Asks the worker to stop an attempt because `timeout` (the run or total timeout) has passed. Returns false,
/// and does nothing, if there is no worker to wait for: the caller then ends the attempt at once.
bool stop_for_timeout(context& on, task_id id, v1::TaskStatus& status, v1::Reason timeout, const stored_text& text);

/// When a held task is stopped: the earlier end of its run and total timeout.
struct run_limit {
  std::int64_t due_unix_ms = std::numeric_limits<std::int64_t>::max();  // that value: never
  bool is_total = false;
};
run_limit run_limit_of(const v1::TaskStatus& status, const v1::TaskSpec& spec);

/// Arms the run timeout of a fresh lease, if it has one.
void arm_run_timeout(context& on, task_id id, const v1::TaskStatus& status, const v1::TaskSpec& spec);

/// How a task that is undoing its work will end.
ending ending_of_undo(const v1::TaskStatus& status);

}  // namespace hive::core
