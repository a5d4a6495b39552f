#pragma once

#include "hive/v1/task.pb.h"
#include "plan_files/yaml/yaml_reader.hpp"

namespace hive::plan_files {

/// Keys of a step that is an array: what its items are, and how many may run and fail.
extern const std::vector<std::string> item_keys;

/// Reads those that `map` has into `task`.
void read_fan_out(const map_reader& map, v1::TaskSpec& task);

}  // namespace hive::plan_files
