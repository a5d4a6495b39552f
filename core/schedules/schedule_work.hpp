#pragma once

#include "core/state/machine_state.hpp"

/// Internal to core/schedules: the stored form of the task or plan that a schedule creates.
namespace hive::core {

/// What SetSchedule stores. The work has a row of its own, so that a firing does not rewrite it; the spec keeps enough
/// of it for a list.
struct schedule_content {
  v1::ScheduleSpec spec;
  v1::ScheduledWork work;
};
schedule_content content_of(const context& on, const v1::SetSchedule& command);

/// Whether the command asks for what the schedule already is.
bool is_same_schedule(const context& on, const v1::Schedule& known, const v1::SetSchedule& command);

/// Reads the work for one firing, with the defaults that its queues have now. Throws broken_invariant if it is missing.
v1::ScheduledWork load_work(const context& on, const v1::Schedule& schedule);

}  // namespace hive::core
