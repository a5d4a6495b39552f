#pragma once

#include <cstdint>
#include <optional>

#include "base/result.hpp"
#include "core/tables/table.hpp"
#include "core/validation/limits.hpp"
#include "hive/v1/command.pb.h"

namespace hive::core {

/// Checks that a schedule's next run after `now_unix_ms` could start this version of its definition. It reads time zone
/// data, so the rules must not call it.
result<void> check_scheduled_call(const v1::ScheduleSpec& spec, const v1::StoredDefinition& stored,
                                  const core_limits& limits, std::int64_t now_unix_ms);

/// The refusal of an old definition that would make a schedule with this work skip every run.
std::optional<error> find_schedule_refusal(const table_reader& tables, const v1::ScheduledWork& work,
                                           const core_limits& limits);

}  // namespace hive::core
