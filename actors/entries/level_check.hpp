#pragma once

#include <cstdint>
#include <optional>

#include "base/errc.hpp"
#include "hive/v1/command.pb.h"

namespace hive {

/// Refuses a command that the cluster's rules level cannot apply yet, before it enters the log. Removes the fields with
/// `on_older = DROP` instead: SDKs send them unasked, so they must not fail a rolling upgrade.
std::optional<error> fit_to_level(v1::Command& command, std::uint32_t level);

}  // namespace hive
