#pragma once

#include "core/state/machine_state.hpp"

namespace hive::core {

/// Whether a worker may get this queued step or item, which has a cache. If a twin is running or has completed
/// meanwhile, the task leaves its queue to take that result, and is stored. No plan may be held.
bool admit_twin(context& on, task_id id, v1::TaskStatus& status);

}  // namespace hive::core
