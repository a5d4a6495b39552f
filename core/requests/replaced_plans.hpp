#pragma once

#include "core/state/machine_state.hpp"

namespace hive::core {

/// The plan that can no longer be retried once this rerun is committed; not set if there is none. For the rerun of a
/// sub-plan it is the outermost plan, if that has ended. failed_precondition if a retry has come first.
result<plan_id> find_replaced_plan(const context& on, const v1::PlanSpec& rerun, const v1::CommitPlan& command);

}  // namespace hive::core
