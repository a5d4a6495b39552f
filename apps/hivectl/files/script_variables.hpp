#pragma once

#include <string>
#include <vector>

#include "apps/hivectl/files/local_files.hpp"
#include "base/packed_plan.hpp"

namespace hive::hivectl {

/// Warns of local scripts that name a variable, such as HIVE_FIRE_TIME, that the key of their cached step does not
/// cover. The node cannot, because it reads no files. Searches only the files that a command names: at most 1,000, of
/// up to 256 KiB each. Returns at most ten lines.
std::vector<std::string> find_unkeyed_variables(const packed_plan& plan, const local_files& files);

}  // namespace hive::hivectl
