#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "core/state/machine_state.hpp"
#include "hive/v1/limit.pb.h"

/// Internal to core: what people hold is not started (v1::Hold). A queue and a type are closed as a whole. A label is
/// looked for when a worker is about to get the task, which then stands in line at the hold. The labels of a plan
/// count for all of its steps.
namespace hive::core {

/// [stores] A task, or an array, that is about to start has labels that are held: it waits until all of these holds are
/// released. False: it has none.
bool stop_at_holds(context& on, task_id id, v1::TaskStatus& status);

/// A hold that keeps tasks of this type, or this one for its labels; nullptr: none does. Queues are not looked at.
const v1::Hold* find_hold(const context& on, task_id id, const std::string& type);

/// Since when a queued task waits for limits and workers alone: it became ready, or the last hold that kept it ended.
/// nullopt: one keeps it now.
std::optional<std::int64_t> waits_since(const context& on, const v1::TaskStatus& status, const v1::TaskSpec& spec);

/// A hold has ended: that is remembered for as long as somebody may wait whose time began anew with it.
void remember_release(context& on, v1::Hold& hold);
/// Timer hold_retention: nobody waits any more that this hold has kept.
void on_hold_timer(context& on, std::string_view name);

v1::Outcome apply_hold_tasks(context& on, const v1::HoldTasks& command);

}  // namespace hive::core
