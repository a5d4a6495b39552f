#pragma once

#include <cstdint>

#include "core/state/machine_state.hpp"

namespace hive::core {

/// How long a finished task is kept: see core/records/outcome_retention.hpp.
std::int64_t retention_of(const context& on, task_id id, const v1::TaskStatus& status);

/// Whether a child outlasts its retention by outcome: its call has not completed, and a retry of its parent must be
/// able to see how far the child got.
bool is_kept_for_retry(const context& on, task_id id, const v1::TaskStatus& status);

/// What arm_timer() does for timer_kind::retention: see core/records/retention_rows.hpp.
void arm_retention(context& on, std::int64_t due_unix_ms, task_id id);
/// Removes what arm_retention() or an earlier level has armed for this task and time, if anything.
void disarm_retention(context& on, std::int64_t due_unix_ms, task_id id);

}  // namespace hive::core
