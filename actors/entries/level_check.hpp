#pragma once

#include <cstdint>
#include <optional>

#include "base/errc.hpp"
#include "hive/v1/command.pb.h"

namespace hive {

/// Refuses a command that the cluster's rules level cannot apply yet, before it enters the log.
std::optional<error> check_against_level(const v1::Command& command, std::uint32_t level);

}  // namespace hive
