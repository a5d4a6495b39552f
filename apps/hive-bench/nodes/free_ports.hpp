#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

namespace hive::bench {

/// Keeps a loopback port from being given to other programs, until 32 more have been reserved. A server that names the
/// port and sets SO_REUSEADDR can still listen on it. Port 0 means any free one. Returns the port, or 0 if it is taken.
std::uint16_t reserve_port(std::uint16_t port);

/// Reserved loopback ports, all different. For members of a cluster, which must know each other's ports before they
/// start. Throws std::runtime_error if there are none.
std::vector<std::uint16_t> free_ports(std::size_t count);

}  // namespace hive::bench
