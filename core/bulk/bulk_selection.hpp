#pragma once

#include <cstdint>
#include <vector>

#include "core/state/machine_state.hpp"

/// Internal to core/bulk: which tasks a bulk change takes next.
namespace hive::core {

struct found_task {
  task_id id;
  std::uint64_t looked_at_before = 0;  // BulkChange.looked_at, for a tick that stops before this task
};

/// Finds the tasks for one tick, and moves `progress` past everything that it has looked at. Leaves out the steps and
/// items that the change of their plan or array covers.
std::vector<found_task> select_tasks(const context& on, const v1::BulkChange& change, v1::BulkChange& progress);

}  // namespace hive::core
