#pragma once

#include "core/state/machine_state.hpp"

/// Internal to core: durable functions that have met a bug, and are retried until their code is fixed.
namespace hive::core {

/// [stores] Ends the attempt that has sent this `parked` report, and tells the plan. Returns false, and leaves the
/// attempt alone, if the report counts as an ordinary failure instead.
bool park_task(context& on, task_id id, v1::TaskStatus& status, const v1::TaskReport& report);

/// [stores] Parks a task whose attempt cannot go on until an operator acts. False if it has to stop anyway.
bool park_attempt(context& on, task_id id, v1::TaskStatus& status, const std::string& message);

/// The failure that a `parked` report stands for if it does not park its task.
v1::TaskReport::Failed failure_of(const v1::JournalParking& parked);

/// Whether retry_parked() would find a step of this suspended task whose next try it can make due now.
bool has_step_in_backoff(const context& on, task_id id, const v1::TaskStatus& status);

/// [stores] Ends the pause of a parked task. The outcome is a replay if its next attempt is on its way already.
v1::Outcome retry_parked(context& on, task_id id, v1::TaskStatus& status);

}  // namespace hive::core
