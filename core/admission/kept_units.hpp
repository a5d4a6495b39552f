#pragma once

#include <optional>

#include "core/state/machine_state.hpp"

/// Internal to core: workflows that keep the units of their concurrency limits between attempts.
///
/// A held task always has its units through its lease. When the attempt of a run with `keeps_limits` ends, they pass to
/// a row of table::kept_units, which names the signature of that attempt. While such a task is queued, its signature
/// asks for 0 units, so only holds and rates can delay it. The next lease takes the units back from the row.
namespace hive::core {

/// Whether the task has a row in table::kept_units.
inline bool is_keeping_units(const v1::TaskStatus& status) {
  return status.has_kept_units() && !is_held(status.state());
}

/// Whether the task is held, and will keep its units when this attempt ends. An attempt that a client drives by hand
/// keeps only what the task had kept before.
inline bool is_keeping_attempt(const v1::TaskStatus& status) {
  if (!is_held(status.state())) return false;
  return status.worker_id() != 0 ? status.run().keeps_limits() : status.has_kept_units();
}

/// Does not store. The task has left the state `from`: begins or ends the keeping of its units. Call it before the
/// units of a lease are freed, so that nobody sees them free in between. `was_keeping`: is_keeping_attempt() before.
void update_kept_units(context& on, task_id id, v1::TaskStatus& status, v1::TaskState from, bool was_keeping);

/// Does not store. The task gives up any units that it keeps. It must not be queued.
void release_kept_units(context& on, task_id id, v1::TaskStatus& status);

/// May store. A task that has just been queued no longer asks for the units that it keeps.
void sign_as_keeper(context& on, task_id id, v1::TaskStatus& status);

/// May store. take_units() for a queued task that keeps its units.
void take_kept_units(context& on, task_id id, v1::TaskStatus& status);

/// Whether a workflow that keeps units waits for this task, through any number of calls, plans and arrays.
bool is_below_keeper(const context& on, const v1::TaskStatus& status);

/// How a workflow waits for other work: it calls a child, or asks a receiver.
enum class awaited_work : std::uint8_t { child, receiver };

/// failed_precondition if work below `caller` that asks for these limits could wait forever for units that `caller`, or
/// a workflow above it, keeps. Keys that are templates pass.
std::optional<error> check_below_keepers(const context& on, task_id caller,
                                         const google::protobuf::RepeatedPtrField<v1::LimitUse>& asked,
                                         awaited_work work = awaited_work::child);
/// The same for a task, plan or step that a call is creating, and for a step whose templates have got their values.
std::optional<error> check_new_work_below_keepers(const context& on, const v1::TaskSpec& spec);

}  // namespace hive::core
