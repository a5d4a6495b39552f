#pragma once

#include <cstdint>

#include "core/records/family_rows.hpp"
#include "core/state/machine_state.hpp"

/// Internal to core: slows a family down while it has too much pending work.
///
/// Three things create work: a step that starts its sub-plan, an array that queues items, and a function that makes
/// calls. Each waits in table::family_throttled while family_pending_max is pending at higher tiers, so the deepest
/// work always goes on. Queued tasks may depend on throttled ones in ways that hive cannot see, so throttled work also
/// gets turns at a low rate, however much is pending. A small branch of a plan does not wait at all.
namespace hive::core {

// Both are part of the rules.
inline constexpr std::uint32_t tasks_per_turn = 10;

inline constexpr std::int64_t turn_pause_ms_min = 100;

/// Whether a step or item has to wait before it starts its sub-plan. If so, resume_sub_plan() is called later.
bool throttle_sub_plan(context& on, task_id id, const v1::TaskStatus& status);

/// How many of `wanted` items a running array may start now. With 0, it has been held up.
std::uint32_t throttle_items(context& on, task_id id, const v1::TaskStatus& status, std::uint32_t wanted);

/// [stores] Whether a queued task has to wait, because it is likely to make calls. If so, it has left its queue.
/// Otherwise the caller stores the status.
bool throttle_task(context& on, task_id id, v1::TaskStatus& status);

/// A function has made a call. If its tier is throttled, other tasks of its type wait from now on.
void note_call(context& on, const v1::TaskStatus& caller, const v1::FamilyPlace& child);

v1::FamilyLoad load_of_family(const context& on, std::uint64_t root);

}  // namespace hive::core
