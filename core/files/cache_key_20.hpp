#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/ids.hpp"
#include "core/tables/table.hpp"
#include "hive/v1/task.pb.h"

/// The cache key of plans that were submitted at rules level 20. They keep it after an upgrade.
namespace hive::core {

/// The part of the key that stands for the outputs of a step's needs. It is the same for all items of an array.
std::string level_20_hash_of_needs(const table_reader& tables, task_id id, const v1::TaskStatus& status);

/// The key of a step or an item whose needs have ended, with its parts. `filled` is its spec after templates.
v1::CacheStatus level_20_cache_key_of(const table_reader& tables, task_id id, const v1::TaskStatus& status,
                                      const v1::TaskSpec& filled, std::string_view needs_hash);

/// The names of the parts in which two such keys differ.
std::vector<std::string> level_20_differing_parts(std::string_view key_parts, std::string_view other);

}  // namespace hive::core
