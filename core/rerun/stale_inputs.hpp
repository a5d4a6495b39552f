#pragma once

#include "base/ids.hpp"
#include "core/tables/table.hpp"
#include "hive/v1/task.pb.h"

namespace hive::core {

/// Whether a step that has ended, or a part of it, was given other inputs than its needs have now. This happens when
/// the failed items of an array are retried after a later step has read the array.
bool has_stale_inputs(const table_reader& tables, task_id id, const v1::TaskStatus& status);

/// Whether a step within the sub-plans of this step has stale inputs.
bool has_stale_sub_plan(const table_reader& tables, task_id id);

}  // namespace hive::core
