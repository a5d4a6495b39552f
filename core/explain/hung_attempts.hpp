#pragma once

#include <string>
#include <vector>

#include "base/ids.hpp"
#include "core/tables/table.hpp"
#include "hive/v1/api.pb.h"

/// The `unhealthy` workers below have only their ids and the live fields `hung`, `hung_handlers` and `is_blocked`.
namespace hive::core {

/// Adds details on the task's own hung handlers, and on the hung or blocked workers that it waits for.
void explain_hangs(const table_reader& tables, task_id id, std::vector<v1::Worker> unhealthy,
                   v1::ExplainTaskResponse& answer);

/// The workers, with their records, at which tasks wait because the worker is blocked or has hung slots.
std::vector<v1::Worker> find_delaying_workers(const table_reader& tables, std::vector<v1::Worker> unhealthy);

/// One sentence on a worker that is blocked or has hung slots.
std::string describe_lost_slots(const v1::Worker& worker);

}  // namespace hive::core
