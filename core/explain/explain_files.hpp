#pragma once

#include "base/ids.hpp"
#include "core/tables/table.hpp"
#include "hive/v1/api.pb.h"

namespace hive::core {

/// Adds what the cache said of a task, and what its files wait for. A caller with a scope is not told who made a
/// file, because any task may have stored the same content first.
void explain_files(const table_reader& tables, task_id id, const v1::TaskStatus& status, bool has_scope,
                   v1::ExplainTaskResponse& answer);

}  // namespace hive::core
