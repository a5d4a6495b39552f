#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

namespace hive::bench {

/// Loopback ports that stay reserved until this process ends. A socket that does not listen stays bound to each, so
/// Linux chooses it for nobody else and refuses connections to it. A server that names the port and sets SO_REUSEADDR
/// can listen on it, also after a restart. Throws std::runtime_error if there are none.
std::vector<std::uint16_t> free_ports(std::size_t count);

}  // namespace hive::bench
