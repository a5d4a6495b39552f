#pragma once

#include "core/state/machine_state.hpp"

/// Internal to core: what the machine asks of the rules of schedules. They know no clock and no time zone: the next
/// time of a schedule comes with the command that takes the one before away.
namespace hive::core {

v1::Outcome apply_set_schedule(context& on, const v1::SetSchedule& command);
v1::Outcome apply_delete_schedule(context& on, const v1::DeleteSchedule& command);
v1::Outcome apply_pause_schedule(context& on, const v1::PauseSchedule& command);
v1::Outcome apply_fire_schedule(context& on, const v1::FireSchedule& command);

/// A task or a plan's parent that a schedule made (status.schedule_id) has come from this state into its present one:
/// keeps table::schedule_run. When the last one ends, what waits for that gets its timer.
void note_run(context& on, task_id id, const v1::TaskStatus& status, v1::TaskState from);

/// Whether two tasks have the same queue and function.
bool has_same_route(const v1::TaskSpec& one, const v1::TaskSpec& other);

/// Gives the waiting runs from before the schedule's `routed_seq` its present queue and function. Otherwise no worker
/// might ever take them, and later runs would wait for them. Does not store the schedule.
void move_waiting_runs(context& on, v1::Schedule& schedule);

/// Timer schedule_start.
void on_schedule_start(context& on, std::uint64_t schedule);

}  // namespace hive::core
