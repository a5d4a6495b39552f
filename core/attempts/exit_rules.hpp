#pragma once

#include <string>

#include "core/state/machine_state.hpp"

namespace hive::core {

/// [stores] What a step says of the code with which its process has ended comes before its retry policy. False: it says
/// nothing of this one. `outcome`: the result of the task, as its worker reported it.
bool end_by_exit_rule(context& on, task_id id, v1::TaskStatus& status, const std::string& outcome);

}  // namespace hive::core
