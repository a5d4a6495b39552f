#pragma once

#include "core/state/machine_state.hpp"

/// Internal to core: keeps work from starting while a cancel or a pause is on its way down to it.
///
/// Steps and items are parked as if their own plan were paused. When the cancel or the pause arrives, it finds them
/// there. If the ancestor is resumed first, a timer of kind ancestor_check releases them.
namespace hive::core {

/// [stores] Takes a queued task out of its queue if an ancestor is being canceled or paused. Returns whether it did.
bool hold_task_for_ancestor(context& on, task_id id, v1::TaskStatus& status);
/// The same for the items of a running array. Stores the array's record.
bool hold_array_for_ancestor(context& on, task_id id, const v1::TaskStatus& status);

/// Timer ancestor_check.
void on_ancestor_check(context& on, task_id id);

}  // namespace hive::core
