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

/// What becomes of the times of a schedule that have come by now. If the first is on time, they all fire. Otherwise the
/// last one fires if it is on time, and of those that were missed as many as `catch_up` says. Returns one command for
/// each that fires, in order. Each names the next, so any prefix may be proposed, and a new leader continues with the
/// rest. The first command counts the times that do not fire. Returns nothing if no time has come.
std::vector<v1::FireSchedule> due_firings(const v1::Schedule& schedule, const calendar& times,
                                          std::int64_t now_unix_ms);

}  // namespace hive::cron
