#pragma once

#include "core/state/machine_state.hpp"

namespace hive::core {

/// Internal to core: the command ResolveStep for a plan, whose task has the status `parent`. Its fields are valid.
v1::Outcome resolve_plan_step(context& on, const v1::TaskStatus& parent, const v1::ResolveStepRequest& command);

}  // namespace hive::core
