#pragma once

#include <cstdint>

#include "base/ids.hpp"
#include "core/tables/table.hpp"
#include "hive/v1/api.pb.h"

namespace hive::core::views {

/// Explains a step that runs a sub-plan, waits for a signal or was reused, and the parent task of a sub-plan or a
/// rerun. Replaces the general explanation where that would mislead.
void explain_sub_plans(const table_reader& tables, task_id id, const v1::TaskStatus& status, std::int64_t now_unix_ms,
                       v1::ExplainTaskResponse& answer);

}  // namespace hive::core::views
