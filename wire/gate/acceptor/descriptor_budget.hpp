#pragma once

#include <cstdint>

#include "wire/gate/acceptor/acceptor.hpp"

namespace hive::gate {

/// For the node itself: the store, the log, copies and backups, the pages for operators (256 connections), the other
/// members. With fewer than 1,024 in all, half of them.
constexpr std::uint64_t own_descriptors = 512;

/// What it takes for so many connections, with room for those that have not shown who they are.
std::uint64_t descriptors_for(std::uint32_t connections);
/// Lowers connections_max and pending_max to what so many descriptors allow: at most a fifth for those that are
/// pending.
void fit_limits(acceptor_limits& limits, std::uint64_t descriptors);

}  // namespace hive::gate
