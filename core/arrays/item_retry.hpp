#pragma once

#include <optional>

#include "core/machine/machine_state.hpp"

/// Internal to core: retries of single items, and of the failed items of an array that has completed. From level 20.
namespace hive::core {

/// The rule of the command RetryTask. It passes everything but items and completed arrays on to apply_retry_task.
v1::Outcome apply_retry(context& on, const v1::RetryTask& command);

/// Why this item, or the failed items of this completed array, cannot be retried now. Changes nothing.
std::optional<error> check_item_retry(const context& on, task_id id, const v1::TaskStatus& status);

/// Whether the task is a completed array with failed or canceled items that a retry can run again.
bool has_completed_with_failures(const context& on, const v1::TaskStatus& status);

/// Whether the step has `allow_failure`. The retry of a failed or canceled plan leaves such failures alone, in an array
/// as in any other step.
inline bool allows_failures(const v1::PlanStep& step) {
  return step.allow_failure() || !step.failure_condition().empty();
}

/// Notes that a completed step runs items again. Its condition is not evaluated again, and later retries of the plan
/// leave the steps behind it alone. A plan may be held.
void mark_reopened(context& on, const v1::TaskStatus& step);
bool is_reopened(const context& on, const v1::TaskStatus& step);

}  // namespace hive::core
