#pragma once

#include <optional>

#include "base/result.hpp"
#include "core/validation/limits.hpp"
#include "hive/v1/command.pb.h"

namespace hive::core {

/// Checks the fields of a new plan that do not depend on its steps or on the tables.
std::optional<error> check_plan_head(const v1::BeginPlan& command, const core_limits& limits);

}  // namespace hive::core
