#pragma once

#include "base/result.hpp"
#include "core/state/machine_state.hpp"

namespace hive::core {

/// The stored form of the parent task that a new plan is to create.
result<v1::TaskSpec> plan_parent_spec(const context& on, const v1::BeginPlan& command);

}  // namespace hive::core
