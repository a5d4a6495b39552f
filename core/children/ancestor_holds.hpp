#pragma once

#include <optional>

#include "core/plans/plan_record.hpp"
#include "core/scope/ancestor_stops.hpp"

/// Internal to core: keeps work from starting while a cancel or a pause is on its way down to it, from rules level 21.
///
/// Steps and items are parked as if their own plan were paused. When the cancel or the pause arrives, it finds them
/// there. If the ancestor is resumed first, a timer of kind ancestor_check releases them.
namespace hive::core {

/// What keeps steps of this plan from starting, apart from the plan's own state.
ancestor_stop stop_above(const context& on, const plan_record& plan);
/// The same for one step or item. A durable function that has begun is never held.
ancestor_stop stop_above(const context& on, const plan_record& plan, const v1::TaskStatus& step);

/// Arms the timer that releases what was held in this plan, or in this array that is no step.
void arm_ancestor_check(context& on, task_id id);

/// [stores] Takes a queued task out of its queue if an ancestor is being canceled or paused. Returns whether it did.
bool hold_task_for_ancestor(context& on, task_id id, v1::TaskStatus& status);
/// The same for the items of a running array. Stores the array's record.
bool hold_array_for_ancestor(context& on, task_id id, const v1::TaskStatus& status);

/// Timer ancestor_check.
void on_ancestor_check(context& on, task_id id);

}  // namespace hive::core
