#pragma once

#include "core/state/plan_record.hpp"

/// Internal to core: what the plan rules and the rules of sub-plans share.
namespace hive::core {

/// [stores the step] Does the next part of creating or retrying the sub-plan of a running step, and arms a timer for
/// the rest. After a failure, nothing of a new sub-plan is left.
result<void> start_sub_plan(context& on, const plan_record& outer, task_id id, v1::TaskStatus& status);

}  // namespace hive::core
