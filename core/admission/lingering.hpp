#pragma once

#include <cstdint>

#include "core/state/machine_state.hpp"

/// Internal to core: attempts that a client has ended while a worker was running them.
///
/// The task changes its state at once, and may even be retried or purged. The attempt lingers: it keeps its units of
/// limits and its place in the queue's max_running until the worker has stopped it, is lost, or the grace period ends.
namespace hive::core {

/// Call instead of free_units(). False, and nothing changes, if the task holds no resources and none of its units is
/// bounded.
bool linger(context& on, task_id id, const v1::TaskStatus& status, worker_id worker);

/// The worker no longer runs this attempt. False if it was not lingering.
bool end_lingering(context& on, worker_id worker, task_id id, std::uint32_t attempt_number);
/// The worker runs no attempt other than those in `running`.
void end_lingering(context& on, worker_id worker, const google::protobuf::RepeatedPtrField<v1::TaskAttempt>& running);
/// Ends the task's lingering attempts whose grace period is over.
void end_overdue_lingering(context& on, task_id id);

}  // namespace hive::core
