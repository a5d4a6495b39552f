#pragma once

#include <cstdint>
#include <optional>

#include "base/errc.hpp"
#include "hive/v1/plan.pb.h"

/// Waits for the next time of a cron line. Machines differ in their time zone data, and all members must find the same
/// time: so the offsets of the zone travel with the step.
namespace hive::core {

/// Whether this machine can read line and zone. Not for the rules.
std::optional<error> check_cron_wait(const v1::StepWait& wait);

/// Gives a step that has passed that check the offsets which this machine knows. Not for the rules.
void add_zone_offsets(v1::PlanStep& step);

/// When the wait ends if it begins now; it depends on the step alone.
std::int64_t end_of_cron_wait(const v1::PlanStep& step, std::int64_t now_unix_ms);

}  // namespace hive::core
