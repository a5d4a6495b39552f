#pragma once

#include "core/state/machine_state.hpp"

namespace hive::core {

/// Internal to core: adds to the message of a function that has just ended what it leaves open. For a completed one,
/// that is its unfinished steps and children, and for any other its shielded entries. Does not store.
void name_unfinished_work(const context& on, task_id id, v1::TaskStatus& status);

}  // namespace hive::core
