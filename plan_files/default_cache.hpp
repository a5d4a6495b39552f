#pragma once

#include <set>
#include <string>

#include "base/packed_plan.hpp"

namespace hive::plan_files {

/// Removes the cache from those of the named steps that have no outputs, and whose result nothing in the plan reads.
/// Such a step works only by side effects, which a hit would leave out.
void uncache_side_effects(std::set<std::string> names, packed_plan& plan);

}  // namespace hive::plan_files
