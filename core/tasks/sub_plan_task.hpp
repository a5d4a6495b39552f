#pragma once

#include "core/state/machine_state.hpp"

/// Internal to core: a step or item that runs a sub-plan. These functions only arm timers, in which core/sub_plans
/// acts on the sub-plan, so they may be called while a plan_record is held.
namespace hive::core {

inline bool is_timeout(v1::Reason reason) {
  return reason == v1::REASON_RUN_TIMEOUT || reason == v1::REASON_TOTAL_TIMEOUT;
}

/// The row of table::sub_plan that a step or item has while it runs.
inline key running_key(const v1::TaskStatus& status, task_id id) { return key{}.u64(status.plan_id()).u64(id.value); }

/// Begins an attempt of a step or item with a sub-plan. Does not store the status.
void open_sub_plan(context& on, task_id id, v1::TaskStatus& status);

/// [stores] Cancels the sub-plan of a running step. When it has ended, the attempt ends for `reason`: a timeout fails
/// it, and any other reason cancels the step.
void stop_sub_plan(context& on, task_id id, v1::TaskStatus& status, v1::Reason reason, const stored_text& text);

/// The step forgets its sub-plan, which is purged. Does not store the status.
void drop_sub_plan(context& on, v1::TaskStatus& status);

}  // namespace hive::core
