#pragma once

#include <optional>

#include "core/state/machine_state.hpp"

/// Internal to core: retries of single items, and of the failed items of an array that has completed.
namespace hive::core {

/// The rule of the command RetryTask. It passes everything but items and completed arrays on to apply_retry_task.
v1::Outcome apply_retry(context& on, const v1::RetryTask& command);

/// Why apply_retry() would refuse a task that is not parked, apart from a unique key that is taken. Changes nothing.
std::optional<error> check_any_retry(const context& on, task_id id, const v1::TaskStatus& status);

/// Why this item, or the failed items of this completed array, cannot be retried now. Changes nothing.
std::optional<error> check_item_retry(const context& on, task_id id, const v1::TaskStatus& status);

}  // namespace hive::core
