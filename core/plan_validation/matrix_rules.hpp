#pragma once

#include <optional>

#include "base/errc.hpp"
#include "hive/v1/task.pb.h"

namespace hive::core {

/// Finds what would silently run other combinations than were meant: an `exclude` with a key that is no axis or a value
/// that its axis does not have, and an axis named `include` or `exclude`. Also refuses written-out items
/// that are too many to expand. What expressions give is not looked at.
/// invalid_argument, with a field of the FanOut.
std::optional<error> check_matrix(const v1::FanOut& fan_out);

}  // namespace hive::core
