#pragma once

#include <cstdint>
#include <optional>

#include "base/ids.hpp"
#include "core/state/machine_state.hpp"
#include "core/validation/field_path.hpp"
#include "core/validation/limits.hpp"

/// Internal to core: checks and creates a task.
namespace hive::core {

/// invalid_argument for a retry policy that is out of range. `path` ends with a dot.
std::optional<error> check_retry(const v1::RetryPolicy& retry, const core_limits& limits, const field_path& path);
/// Cheap defensive check of a spec that a facade has normalized: sizes, order of the sorted lists,
/// ranges. invalid_argument with the field's path. Does not look at limits.signatures_max.
std::optional<error> check_spec(const core_limits& limits, const v1::TaskSpec& spec, const field_path& path);
/// The same of what makes it an array.
std::optional<error> check_items(const context& on, const v1::TaskSpec& spec, const field_path& path);

/// `spec` asks for other workers than it did. The task waits for none now, and its status is for the caller to store.
/// resource_exhausted as check_signature.
std::optional<error> change_signature(context& on, v1::TaskStatus& status, const v1::TaskSpec& spec);
/// The first status of a task: times, priority, signature (interned), flags; state still UNSPECIFIED.
v1::TaskStatus new_status(context& on, const v1::TaskSpec& spec);
/// The next `count` task ids, in order; returns the first.
task_id take_task_ids(context& on, std::uint64_t count = 1);
/// Writes spec, status, index and timers of a new task, its idempotency row, counts it and emits task.created
/// and, if it may run now, task.queued. The spec has been checked; ids must be taken in order.
/// `items`: if it is an array. `after`: it waits until that task has ended.
v1::TaskStatus create_task(context& on, task_id id, const v1::TaskSpec& spec, std::uint64_t content_hash,
                           const item_values* items = nullptr, task_id after = {});

/// The total timeout of a task that has one counts from now (creation, retry by hand, start of its plan). Does not
/// store. create_task does it by itself.
void arm_total_timeout(context& on, task_id id, v1::TaskStatus& status, const v1::TaskSpec& spec);
/// Since when it counts.
std::int64_t total_since(const v1::TaskStatus& status);

}  // namespace hive::core
