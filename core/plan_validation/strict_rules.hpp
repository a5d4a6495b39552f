#pragma once

#include <string>
#include <string_view>

#include "base/result.hpp"
#include "core/plan_validation/plan_steps.hpp"
#include "core/validation/limits.hpp"

// Makes the commands of a plan stop at their first error, and refuses steps that can give a wrong result
// (docs/use/shell-scripts.md).
namespace hive::core {

/// Adds a worker feature. Keeps the list sorted and within its limit, because the task is validated again later. The
/// error for a full list names `added_by`.
result<void> require_feature(v1::TaskSpec& task, std::string_view name, const std::string& added_by);

/// Checks the steps of a document that is otherwise valid, and makes their tasks strict. Sub-plans are left alone.
result<void> make_steps_strict(plan_steps& steps, const core_limits& limits);

/// Gives a process its strict shell, and refuses a task that can give a wrong result. Called again once a task's
/// templates are filled in, because they can choose its type, program and memory.
result<void> make_task_strict(v1::TaskSpec& task, const core_limits& limits);

/// Gives a strict process a folder of its own, copies of its inputs, and `set -u`. Its code changes only once
/// `is_filled`, that is, when it has no templates left.
result<void> guard_task(v1::TaskSpec& task, bool is_filled, const core_limits& limits);

}  // namespace hive::core
