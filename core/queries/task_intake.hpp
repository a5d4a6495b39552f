#pragma once

#include <cstdint>

#include "base/result.hpp"
#include "core/queries/request_defaults.hpp"
#include "core/tables/table.hpp"
#include "core/validation/limits.hpp"
#include "hive/v1/task.pb.h"

namespace hive::core {

/// Checks a task that a client or function asks for, and gives it the form in which it enters the log. Returns its
/// content hash, or 0 if it has no idempotency key. `queue_defaults` may be null if no queue has defaults for its
/// tasks. Applies the request defaults, which do not count for the hash.
result<std::uint64_t> prepare_task(v1::TaskSpec& spec, const core_limits& limits, const table_reader* queue_defaults,
                                   const char* path, std::uint32_t fallback_attempts = fallback_attempts_default);

}  // namespace hive::core
