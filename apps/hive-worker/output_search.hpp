#pragma once

#include <filesystem>
#include <set>
#include <stop_token>
#include <string>
#include <vector>

#include "base/result.hpp"
#include "hive/v1/task.pb.h"

namespace hive::apps {

/// What a task has left for one of its outputs.
struct found_output {
  std::filesystem::path base;
  std::vector<std::string> paths;  // from `base`; none is inside another; empty if the output is missing
};

/// Looks for an output in a task's folder. A glob never matches the paths in `inputs`. Fails if a folder that may hold
/// matches cannot be read, if there are more matches than a tree has paths, or once `stop` is requested.
result<found_output> find_output(const std::filesystem::path& folder, const std::set<std::string>& inputs,
                                 const v1::OutputSpec& output, const std::stop_token& stop);

}  // namespace hive::apps
