#pragma once

#include <cstdint>
#include <string_view>

#include "base/ids.hpp"
#include "core/records/timer_rows.hpp"
#include "core/tables/keys.hpp"
#include "core/tables/table.hpp"

/// Reads table::failed_timer, which has the timers that were set aside because their rule threw.
namespace hive::core {

/// The task, array or plan that cannot continue without this timer. Unset for a timer that only cleans up, or that
/// serves tasks which have nothing else in common. Never throws broken_invariant.
task_id owner_of_timer(const table_reader& tables, std::string_view row, std::string_view value);

/// Whether tasks may wait for this timer although it has no owner.
bool is_shared_timer(std::string_view row);

/// The number of timers that were set aside, up to 1,000. A task that could not be failed counts until it has ended.
std::uint64_t count_failed_timers(const table_reader& tables);

/// Whether the task exists and has not ended.
bool is_unfinished(const table_reader& tables, task_id id);

/// The array of an item, or the plan of a step. Unset for other tasks. Never throws broken_invariant.
task_id container_of(const table_reader& tables, task_id id);

}  // namespace hive::core
