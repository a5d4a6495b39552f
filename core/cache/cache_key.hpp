#pragma once

#include "base/ids.hpp"
#include "core/tables/table.hpp"
#include "hive/v1/task.pb.h"

namespace hive::core {

/// The key of a step or an item whose needs have ended, with its parts. `filled` is its spec after templates. The key
/// covers the type, the payload, the required capabilities, the outputs of its needs, the item, the input files, the
/// declared outputs and cache.version. It depends on no name of a step, id or time.
v1::CacheStatus cache_key_of(const table_reader& tables, task_id id, const v1::TaskStatus& status,
                             const v1::TaskSpec& filled);

}  // namespace hive::core
