#pragma once

#include <cstdint>

#include "core/tables/table.hpp"
#include "hive/v1/plan.pb.h"
#include "hive/v1/task.pb.h"

/// A cancel or a pause reaches sub-plans and children one level at a time, through timers. These functions look up the
/// chain of ancestors and tell what is on its way, so that nothing starts in the meantime. They report only what will
/// arrive: a pause does not pass a durable call, and a cancel does not pass a `finally` step or a function's cleanup.
namespace hive::core {

/// In ascending order of precedence.
enum class ancestor_stop : std::uint8_t {
  none,
  pause,
  failure,     // fail_fast
  cancel,      // `always` and `finally` steps run
  cancel_all,  // they do not
};

/// What is on its way to a running plan. `none` for a plan in any other state, whose own rules apply.
ancestor_stop stop_above_plan(const table_reader& tables, std::uint64_t plan, const v1::PlanStatus& status);

/// The part of a plan's `stop` that applies to one of its steps. For an item, pass the status of its array.
ancestor_stop stop_for_step(ancestor_stop stop, const v1::PlanSpec& plan, const v1::PlanStatus& status,
                            const v1::TaskStatus& step);

/// What is on its way to a task without a plan_id: the task of a sub-plan, a called task, or an item of a called array.
ancestor_stop stop_above_task(const table_reader& tables, std::uint64_t id, const v1::TaskStatus& status);

}  // namespace hive::core
