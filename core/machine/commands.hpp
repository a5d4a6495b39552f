#pragma once

#include <cstdint>

#include "core/state/machine_state.hpp"
#include "hive/v1/command.pb.h"

namespace hive::core {

/// New work, which is refused while the store is full; what ends or removes work goes on.
bool needs_room(const v1::Command& command);

/// By its kind; invalid_argument for a command without a body.
v1::Outcome apply_command(context& on, const v1::Command& command);

}  // namespace hive::core
