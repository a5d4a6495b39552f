#pragma once

#include <cstdint>

#include "core/tables/table.hpp"
#include "hive/v1/command.pb.h"

/// Internal to migration: finds old plans, which are those that were stored without edition 2028, and tells which of
/// them could give another result under today's rules.
namespace hive::migration {

/// The rules level of release 2.0, at which no rule knows how old plans behaved.
inline constexpr std::uint32_t converted_level = 24;

/// Whether any stored plan, schedule or version of a definition is old, even one that has ended.
bool has_old_plans(const core::table_reader& tables);

/// Whether the command stores an old plan, schedule or definition.
bool brings_old_plan(const v1::Command& command);

/// For a stored plan: whether a step could differ that may still run.
bool plan_could_differ(const core::table_reader& tables, std::uint64_t id, const v1::PlanSpec& plan);

/// For the plan of a schedule, which fires its steps as they are stored.
bool schedule_could_differ(const v1::ScheduledWork& work);

/// Validating a plan again also changes how its shell code and commands are run. Each start of a definition does that.
bool could_differ_if_stored_again(const v1::CreatePlan& plan);

}  // namespace hive::migration
