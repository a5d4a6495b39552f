#pragma once

#include "core/machine/machine_state.hpp"

namespace hive::core {

/// Gives an array that has ended one folder for each declared output, with 0000/, 0001/ and so on for its items. An
/// output that exceeds the limits of a tree gets no file. Does not store the status.
void gather_array_outputs(context& on, task_id id, v1::TaskStatus& status);

}  // namespace hive::core
