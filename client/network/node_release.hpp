#pragma once

#include <cstdint>

#include "hive/v1/api.pb.h"

namespace hive {

/// The rules level of release 1.4.0, which is the oldest that the SDK works with.
constexpr std::uint32_t oldest_node_level = 23;

/// The rules level of the node's release, which may be higher than that of its cluster. Each minor release has its own.
/// A later major release gets the highest value.
std::uint32_t release_level(const v1::HelloResponse& hello);

}  // namespace hive
