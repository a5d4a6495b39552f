#pragma once

#include "hive/v1/task.pb.h"

namespace hive::core {

/// The scheduled time for a rerun or a sub-plan. Without the schedule's id, it does not count as a run of the schedule.
inline v1::ScheduledTime inherited_time(v1::ScheduledTime time) {
  time.clear_schedule_id();
  time.clear_takes_turns();
  return time;
}

}  // namespace hive::core
