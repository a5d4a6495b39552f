#pragma once

#include <cstdint>

#include "base/ids.hpp"
#include "core/state/machine_state.hpp"
#include "core/validation/limits.hpp"
#include "hive/v1/task.pb.h"

namespace hive::core {

/// Attempts that a task has; the default if the policy says 0.
std::uint32_t attempts_of(const v1::RetryPolicy& policy, const core_limits& limits);

/// How many more attempts of a held task may fail, including the current one; at least 1. A step's retry condition or
/// retry time, or a total timeout, can end the task sooner. A persistent child always has at least 2.
std::uint32_t attempts_left_of(const v1::TaskStatus& status, const v1::RetryPolicy& policy, const core_limits& limits);

/// Delay before the next attempt after `failures` (from 1) failed ones: min(max, initial * multiplier^(failures-1)),
/// less the jitter: a hash of task and attempt, so that every node gets the same. Integers only, no overflow.
std::int64_t backoff_ms(const v1::RetryPolicy& policy, const core_limits& limits, std::uint32_t failures, task_id id,
                        std::uint32_t attempt_number);

/// Pause before a task that was given back `returns` (from 1) times in a row is offered again: twice as long each time.
std::int64_t return_backoff_ms(const core_limits& limits, std::uint32_t returns);

/// Whether an attempt that is due then is within the step's retry_time_ms. The first failure notes when that is over.
bool is_in_retry_time(const context& on, v1::TaskStatus& status, std::int64_t due_unix_ms);

}  // namespace hive::core
