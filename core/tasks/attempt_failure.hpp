#pragma once

#include <cstdint>

#include "core/machine/machine_state.hpp"

namespace hive::core {

/// [stores] fail_attempt, for a failure that names the delay before its retry. 0: the retry policy's backoff.
void fail_attempt(context& on, task_id id, v1::TaskStatus& status, const attempt_failure& how,
                  std::int64_t retry_after_ms);

/// invalid_argument for a retry policy that is out of range. `path` ends with a dot.
std::optional<error> check_retry(const v1::RetryPolicy& retry, const core_limits& limits, const field_path& path);

/// What is stored of an exception that a worker has reported.
v1::TaskError kept_error(const v1::TaskError& reported, std::uint32_t attempt_number);

/// failed_precondition for a report of an attempt that the worker does not hold.
error stale_report(const v1::TaskReport& report, worker_id worker, const v1::TaskStatus& status);

}  // namespace hive::core
