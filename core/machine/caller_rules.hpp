#pragma once

#include <optional>

#include "core/state/machine_state.hpp"

namespace hive::core {

/// Internal to core. Refuses the command of a caller with a scope if it is about something outside that scope, or names
/// a file that the caller may not read. A kind of command that is not listed here is refused. The rules that create
/// work check its types, queues and keys against context::scope.
std::optional<error> check_scoped_command(const context& on, const v1::Command& command);

}  // namespace hive::core
