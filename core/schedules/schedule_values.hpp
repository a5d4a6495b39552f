#pragma once

#include <string>

#include "base/result.hpp"
#include "core/expr/budget.hpp"
#include "hive/v1/command.pb.h"

/// `${{ schedule.fire_time }}` and the like in what a schedule makes.
namespace hive::core {

/// Gives title and payload of a task their values; a payload that is no JSON has none. Errors as expr::expression's,
/// with the field.
result<void> fill_scheduled_task(v1::TaskSpec& spec, const v1::ScheduledTime& time, expr::budget& cost);
/// The same of a plan's arguments.
result<void> fill_scheduled_plan(v1::CreatePlan& plan, const v1::ScheduledTime& time, expr::budget& cost);

/// Returns the call with the values of this time in its arguments.
result<v1::DefinitionCall> fill_scheduled_call(v1::DefinitionCall call, const v1::ScheduledTime& time,
                                               expr::budget& cost);

}  // namespace hive::core
