#pragma once

#include "base/ids.hpp"
#include "core/tables/table.hpp"
#include "hive/v1/api.pb.h"

namespace hive::core::views {

/// Says so if an unfinished task depends on a timer that was set aside after an internal error.
void explain_failed_rules(const table_reader& tables, task_id id, v1::ExplainTaskResponse& answer);

}  // namespace hive::core::views
