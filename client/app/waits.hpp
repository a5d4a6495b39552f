#pragma once

#include <functional>
#include <optional>
#include <string>

#include "client/app/app_state.hpp"

/// An app's waits for tasks, with a blocked thread or with a callback. `type` is the type that the task must have, or
/// empty for any.
namespace hive::detail {

/// Blocks until the task has ended, or until `timeout`.
ending wait_for_end(app_state& state, task_id id, const std::string& type, std::optional<duration> timeout);

/// The same for a task that has probably ended, which takes only one read. Throws if this thread must not wait for it.
ending read_or_wait_for_end(app_state& state, task_id id, const std::string& type, std::optional<duration> timeout);

/// Calls `done` on the callback thread when the task has ended. Throws call_error if too many requests are open.
void call_at_end(app_state& state, task_id id, const std::string& type, std::function<void(ending)> done);

}  // namespace hive::detail
