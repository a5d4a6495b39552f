#pragma once

#include <functional>
#include <set>
#include <utility>

#include "base/ids.hpp"
#include "core/tables/table.hpp"
#include "hive/v1/api.pb.h"

namespace hive::core {

/// The attempts that the node has ended, but that a worker still lists in its heartbeats.
using hung_attempts = std::set<std::pair<task_id, attempt>>;

/// Adds details on the task's own hung attempts and, if it waits for a worker, on those that occupy matching workers.
/// O(workers).
void explain_hangs(const table_reader& tables, task_id id, const std::function<hung_attempts(worker_id)>& hung_of,
                   v1::ExplainTaskResponse& answer);

}  // namespace hive::core
