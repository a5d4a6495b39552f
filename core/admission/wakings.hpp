#pragma once

#include "core/state/machine_state.hpp"

/// Internal to core: the signature that a durable function has while it is queued. It names the journal level and the
/// version that the run needs. If the function continues after a suspension, rates and max_queued do not apply to it.
namespace hive::core {

/// Does not store. The task is about to be queued. A task that is still held keeps its signature.
void sign_for_queue(context& on, v1::TaskStatus& status);
/// May store. Gives a waking whose worker did not start it that signature back.
void sign_again(context& on, task_id id, v1::TaskStatus& status);
/// May store. If the task is queued, its signature gets the level and version of its run.
void sign_queued_run(context& on, task_id id, v1::TaskStatus& status);
/// The task is about to be leased: gives it its usual signature, which later attempts need.
void sign_for_lease(context& on, task_id id, v1::TaskStatus& status);
/// Does not store. The same for a task that has ended, so that the history uses no signatures of old versions.
void sign_for_end(context& on, v1::TaskStatus& status);

}  // namespace hive::core
