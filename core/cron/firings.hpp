#pragma once

#include <cstdint>
#include <vector>

#include "core/cron/calendar.hpp"
#include "hive/v1/command.pb.h"

namespace hive::cron {

/// A time that is no later than this after its start is on time, whatever `catch_up` says: another node may have had to
/// take over the lead.
constexpr std::int64_t late_ms_max = 60'000;

/// When a time starts: later by a hash of the schedule's name, at most `jitter_ms` and half the way to the time after.
std::int64_t start_of(const v1::ScheduleSpec& spec, const calendar& times, std::int64_t fire_unix_ms);

/// What becomes of the times of a schedule that have come by now: the one that is on time fires, and of those that were
/// missed as many as `catch_up` says. One command for each that fires, in their order, each of which names the next: so
/// a node that takes over in between goes on with the rest. What is not made up for is counted in the first one.
/// Nothing if no time has come.
std::vector<v1::FireSchedule> due_firings(const v1::Schedule& schedule, const calendar& times,
                                          std::int64_t now_unix_ms);

}  // namespace hive::cron
