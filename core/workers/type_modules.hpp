#pragma once

#include <optional>

#include "core/state/machine_state.hpp"

/// Internal to core: two functions of one name in different modules must not share a task type.
namespace hive::core {

/// already_exists if another live worker could take the same tasks, but has one of the types from a different module.
/// O(live workers) if the spec names modules.
std::optional<error> check_type_modules(const context& on, const v1::WorkerSpec& spec);

}  // namespace hive::core
