#pragma once

#include <cstdint>

#include "base/ids.hpp"
#include "hive/v1/api.pb.h"

namespace hive::core {

/// Adds the bug that has parked a task, and what to do about it.
void explain_parking(task_id id, const v1::TaskStatus& status, std::int64_t now_unix_ms,
                     v1::ExplainTaskResponse& answer);

/// Adds the concurrency units that a workflow keeps while it waits.
void explain_kept_units(const v1::TaskStatus& status, v1::ExplainTaskResponse& answer);

/// Adds a persistent step that keeps failing, and lost work.
void explain_failing_work(task_id id, const v1::TaskStatus& status, v1::ExplainTaskResponse& answer);

}  // namespace hive::core
