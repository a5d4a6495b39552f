#pragma once

#include "core/state/machine_state.hpp"

/// Internal to core: the signature of a durable function that continues after a suspension.
namespace hive::core {

/// Does not store. The task is about to be queued. If it continues after a suspension, it gets a signature that rates
/// and max_queued do not apply to; otherwise it loses that.
void sign_for_queue(context& on, v1::TaskStatus& status);
/// May store. Gives that signature back to a waking whose worker did not start it.
void sign_again(context& on, task_id id, v1::TaskStatus& status);
/// A waking is about to be leased: gives it its usual signature, which later attempts need.
void sign_for_lease(context& on, task_id id, v1::TaskStatus& status);

}  // namespace hive::core
