#pragma once

#include "hive/v1/plan.pb.h"
#include "plan_files/local_file_finder.hpp"
#include "plan_files/yaml/yaml_reader.hpp"

namespace hive::plan_files {

/// Reads the keys files, outputs and cache of a step.
void read_file_fields(const map_reader& map, const local_file_finder& find, v1::PlanStepSpec& step);

}  // namespace hive::plan_files
