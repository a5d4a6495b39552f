#pragma once

#include <string_view>

#include "core/machine/machine_state.hpp"

/// Internal to core: steps and items that wait for a signal to their plan.
namespace hive::core {

/// The plan's parent task has kept another signal of this name. Only arms a timer.
void on_plan_signaled(context& on, plan_id plan, std::string_view name);

/// The task has stopped waiting for its signal, for whatever reason. Called with each change of its state.
void leave_signal_wait(context& on, task_id id, const v1::TaskStatus& status);

/// Timer signal_wait.
void on_signal_timer(context& on, std::string_view prefix);

}  // namespace hive::core
