#pragma once

#include <string>
#include <vector>

#include "base/packed_plan.hpp"

namespace hive::plan_files {

/// What a valid plan says and most likely does not mean, one line each: ten at most, and one that there are more.
std::vector<std::string> find_warnings(const packed_plan& plan);

/// Only the warnings of core/plan_validation/code_warnings.hpp. They also apply to imported plans.
std::vector<std::string> find_result_warnings(const packed_plan& plan);

}  // namespace hive::plan_files
