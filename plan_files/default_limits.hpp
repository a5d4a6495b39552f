#pragma once

#include "core/validation/limits.hpp"

namespace hive::plan_files {

/// Files are read without a node, so they are checked against the default limits.
inline const core::core_limits limits;

}  // namespace hive::plan_files
