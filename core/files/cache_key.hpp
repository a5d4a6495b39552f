#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/ids.hpp"
#include "core/tables/table.hpp"
#include "hive/v1/task.pb.h"

namespace hive::core {

/// The key of a step or an item whose needs have ended, with its parts. `filled` is its spec after templates. The key
/// covers the type, the payload, the required capabilities, the outputs of its needs, the item, the input files, the
/// declared outputs and cache.version. It depends on no name of a step, id or time.
v1::CacheStatus cache_key_of(const table_reader& tables, task_id id, const v1::TaskStatus& status,
                             const v1::TaskSpec& filled);

/// The part of the key that stands for the outputs of a step's needs. It is the same for all items of an array.
std::string hash_of_needs(const table_reader& tables, task_id id, const v1::TaskStatus& status);
/// cache_key_of() for a caller that has that part already.
v1::CacheStatus cache_key_of(const table_reader& tables, task_id id, const v1::TaskStatus& status,
                             const v1::TaskSpec& filled, std::string_view needs_hash);

/// The names of the parts in which two keys differ.
std::vector<std::string> differing_parts(std::string_view key_parts, std::string_view other);

}  // namespace hive::core
