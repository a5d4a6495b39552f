#pragma once

#include <optional>
#include <string>

#include "core/state/machine_state.hpp"

/// Internal to core: what happens when a new task asks for a unique key that another one holds.
namespace hive::core {

struct unique_claim {
  std::optional<v1::Outcome> answer;  // another task has the key: what the creation answers
  task_id after;                      // of a new task: it waits until this one has ended
  std::string warning = {};           // of a new task: the key's holder has another type
};

/// Whether the task, plan or array has been canceled or has run out of time, and only waits for workers to stop.
bool is_being_stopped(const context& on, task_id id, const v1::TaskStatus& status);
/// The task that has the key of this spec answers for the new one, or leaves it its place in the same queue.
bool needs_no_place(const context& on, const v1::TaskSpec& spec);
/// Whoever has the key of this spec gives way if the spec says so; then there is no answer, and the new task is to be
/// created. A guarded entity never gives way, and once interrupted leaves its key only to its own rerun.
unique_claim claim_unique_key(context& on, const v1::TaskSpec& spec, task_id rerun_of = {});
/// [stores] `ended` has ended, and `id` was next in line. If `ended` itself still waited for `before_ended`, `id` takes
/// its place instead of starting.
void start_successor(context& on, task_id ended, task_id before_ended, task_id id);

}  // namespace hive::core
