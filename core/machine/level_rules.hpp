#pragma once

#include "core/state/machine_state.hpp"

/// Checks and raises the rules level.
namespace hive::core {

/// Throws table_error, failed_precondition, if this program does not know the rules of that level.
void check_level(std::uint64_t level);
v1::Outcome apply_raise_rules(context& on, const v1::RaiseRules& command);

}  // namespace hive::core
