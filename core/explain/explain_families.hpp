#pragma once

#include <cstdint>
#include <vector>

#include "base/ids.hpp"
#include "core/tables/table.hpp"
#include "hive/v1/api.pb.h"

namespace hive::core::views {

/// Replaces the explanation of a task that waits because an ancestor is being canceled or paused, or because its family
/// is throttled.
void explain_family(const table_reader& tables, task_id id, const v1::TaskStatus& status,
                    v1::ExplainTaskResponse& answer);

/// Says so if one of the holders of a full limit is an ancestor of the task that waits for it.
void explain_holders_above(const table_reader& tables, const v1::TaskStatus& status,
                           const std::vector<std::uint64_t>& holders, v1::ExplainTaskResponse& answer);

}  // namespace hive::core::views
