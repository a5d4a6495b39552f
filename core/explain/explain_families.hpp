#pragma once

#include "base/ids.hpp"
#include "core/tables/table.hpp"
#include "hive/v1/api.pb.h"

namespace hive::core::views {

/// Replaces the explanation of a task that waits because an ancestor is being canceled or paused, or because its family
/// is throttled.
void explain_family(const table_reader& tables, task_id id, const v1::TaskStatus& status,
                    v1::ExplainTaskResponse& answer);

}  // namespace hive::core::views
