#pragma once

#include <functional>
#include <string>

#include "base/result.hpp"
#include "hive/v1/task.pb.h"

namespace hive::plan_files {

/// Gives the reference to a file or folder on this machine. Its owner uploads the file before the plan is submitted.
using local_file_finder = std::function<result<v1::FileRef>(const std::string& path)>;

}  // namespace hive::plan_files
