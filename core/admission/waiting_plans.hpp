#pragma once

#include "core/state/machine_state.hpp"

/// Internal to core: the index of plans that wait for their limits.
namespace hive::core {

/// The row of a waiting plan in table::plan_line.
inline key plan_line_key(const ready_place& place) { return key{}.u32(place.inverted_priority).u64(place.task); }

inline ready_place place_of_plan(std::string_view row) { return {read_u32(row, 0), read_u64(row, 4)}; }
inline ready_place place_of_plan(task_id parent, const v1::TaskStatus& status) {
  return place_of_plan(key{}.inverted_priority(status.priority()).u64(parent.value));
}

/// The parent is blocked for its limits now, or not any more. put_index and erase_index call these.
void put_plan_line(context& on, task_id parent, const v1::TaskStatus& status);
void erase_plan_line(context& on, task_id parent, const v1::TaskStatus& status);
void load_plan_line(machine_state& state, const table_reader& tables);
/// Lists the waiting plans at keys that their signatures have got since they began to wait.
void stand_plans_at_keys(machine_state& state, const table_reader& tables);

}  // namespace hive::core
