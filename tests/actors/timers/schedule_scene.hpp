#pragma once

#include <string>
#include <vector>

#include "core/records/event_rows.hpp"
#include "hive/v1/schedule.pb.h"
#include "persistence/store.hpp"

namespace hive::test {

/// A request for a schedule that makes tasks of type noop every so many milliseconds.
inline v1::SetScheduleRequest schedule_every(const std::string& name, std::int64_t every_ms,
                                             v1::OverlapPolicy overlap = v1::OVERLAP_POLICY_ALLOW) {
  v1::SetScheduleRequest request;
  request.mutable_spec()->set_name(name);
  request.mutable_spec()->set_every_ms(every_ms);
  request.mutable_spec()->set_overlap(overlap);
  request.mutable_spec()->mutable_task()->set_type("noop");
  return request;
}

/// The times of all events of schedules with this name, in order.
inline std::vector<std::int64_t> times_told(const core::table_reader& tables, const std::string& event_name) {
  std::vector<std::int64_t> times;
  core::scan_events(tables, 0, [&](const v1::Event& event) {
    if (event.has_schedule() && event.schedule().name() == event_name) times.push_back(event.schedule().fire_unix_ms());
    return true;
  });
  return times;
}

}  // namespace hive::test
