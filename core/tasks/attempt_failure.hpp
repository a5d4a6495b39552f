#pragma once

#include <cstdint>

#include "core/machine/machine_state.hpp"

namespace hive::core {

/// [stores] fail_attempt, for a failure that names the delay before its retry. 0: the retry policy's backoff.
void fail_attempt(context& on, task_id id, v1::TaskStatus& status, const attempt_failure& how,
                  std::int64_t retry_after_ms);

}  // namespace hive::core
