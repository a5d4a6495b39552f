#pragma once

#include <cstddef>

#include "hive/v1/node_api.pb.h"

namespace hive::core {

/// The most task types that a node's status names.
inline constexpr std::size_t status_types_max = 10'000;

/// Keeps the `count_max` types with the most unfinished tasks, then the most tasks, and adds up the rest as the type
/// "other". The types stay sorted by name.
void combine_rare_types(v1::StatusResponse& status, std::size_t count_max = status_types_max);

}  // namespace hive::core
