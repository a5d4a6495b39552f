#pragma once

#include "core/queries/queries.hpp"

namespace hive::core {

/// Names the version that an unfinished run is pinned to, and says what to do if no worker has it. O(workers).
void explain_version(const table_reader& tables, task_id id, const v1::TaskStatus& status,
                     v1::ExplainTaskResponse& answer);

}  // namespace hive::core
