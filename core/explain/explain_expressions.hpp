#pragma once

#include <cstdint>

#include "base/ids.hpp"
#include "core/tables/table.hpp"
#include "hive/v1/api.pb.h"

/// For the queries of core: the expressions of a step, with what they would give now.
namespace hive::core::views {

/// Adds those of a step of a plan, in the order in which they are asked.
void explain_expressions(const table_reader& tables, task_id id, const v1::TaskStatus& status, std::int64_t now_unix_ms,
                         v1::ExplainTaskResponse& answer);

}  // namespace hive::core::views
