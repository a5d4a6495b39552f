#pragma once

#include <functional>
#include <optional>
#include <string>

#include "client/app/app_state.hpp"

/// An app's waits for tasks, with a blocked thread or with a callback.
namespace hive::detail {

/// Gives `spec` an idempotency key unless it has one, and returns what will be known of its task, except the id.
known_task identify(v1::TaskSpec& spec);

/// Blocks until the task has ended, or until `timeout`.
ending wait_for_end(app_state& state, const known_task& task, std::optional<duration> timeout);

/// The same for a task that has probably ended, which takes only one read. Throws if this thread must not wait for it.
ending read_or_wait_for_end(app_state& state, const known_task& task, std::optional<duration> timeout);

/// Calls `done` on the callback thread when the task has ended. Throws call_error if too many requests are open.
void call_at_end(app_state& state, const known_task& task, std::function<void(ending)> done);

}  // namespace hive::detail
