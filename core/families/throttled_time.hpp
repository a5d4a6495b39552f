#pragma once

#include <cstdint>

#include "core/state/machine_state.hpp"

/// Internal to core: the run timeout of a step or item does not count time in which all work of its sub-plan was
/// throttled. A throttled task needs no such care, because its own run and queue timeouts start when it goes on.
namespace hive::core {

/// A run timeout is over. If all work below the step is throttled, arms the timer again and returns true.
bool postpone_run_timeout(context& on, task_id id, const v1::TaskStatus& status);

/// Call before a throttled task goes on. Extends the run timeouts of the enclosing steps that had nothing else to do.
void extend_run_timeouts_above(context& on, const v1::TaskStatus& throttled, std::int64_t waited_ms);

}  // namespace hive::core
