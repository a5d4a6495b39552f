#pragma once

#include <string_view>

#include "core/state/machine_state.hpp"

/// Internal to core: steps and items that wait for a signal. A signal goes to the plan's parent task, where the waits
/// take one each, in the order of their ids. That includes the waits of its sub-plans. It can also go to one step or
/// item.
namespace hive::core {

/// [stores] Completes a waiting step or item with a signal to it or to a plan or step around it. False: there is none.
bool end_with_signal(context& on, task_id id, v1::TaskStatus& status, std::string_view name);

/// Timer signal_wait.
void on_signal_timer(context& on, std::string_view prefix);

}  // namespace hive::core
