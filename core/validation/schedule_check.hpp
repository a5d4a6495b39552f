#pragma once

#include "base/result.hpp"
#include "core/validation/limits.hpp"
#include "hive/v1/schedule.pb.h"

namespace hive::core {

constexpr std::uint32_t catch_up_max_max = 1'000;
constexpr std::uint32_t catch_up_max_default = 100;

/// What the rules rely on, besides the times (core/cron/calendar.hpp): name, policies, ranges, and what it makes, whose
/// task or plan is normal already. invalid_argument with the field within the spec.
result<void> check_schedule(const v1::ScheduleSpec& spec, const core_limits& limits);

}  // namespace hive::core
