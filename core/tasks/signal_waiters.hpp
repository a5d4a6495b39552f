#pragma once

#include <optional>
#include <string_view>

#include "core/state/machine_state.hpp"

/// Internal to core: the index of steps and items that wait for a signal.
namespace hive::core {

/// The lowest task whose row of table::signal_wait begins with `prefix`.
std::optional<task_id> first_signal_waiter(const context& on, std::string_view prefix);

/// Arms the timer that hands signals to those tasks, if there are any.
void look_for_signals(context& on, std::string_view prefix);

/// The task has kept another signal of this name. Only arms a timer.
void on_task_signaled(context& on, task_id id, const v1::TaskStatus& status, std::string_view name);

/// The step or item waits for this signal from now on. A signal that is there already reaches it with the next tick.
void enter_signal_wait(context& on, task_id id, const v1::TaskStatus& status, std::string_view name);
/// The task stops waiting for its signal, for whatever reason.
void leave_signal_wait(context& on, task_id id, const v1::TaskStatus& status);

}  // namespace hive::core
