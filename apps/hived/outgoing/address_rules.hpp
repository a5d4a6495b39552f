#pragma once

#include <sys/socket.h>

namespace hive::outgoing {

/// Whether the address leads to this machine, to the network around it or to nobody in particular, and not to the
/// internet: loopback, link-local, private, shared (RFC 6598), unspecified and multicast ones, also as IPv6 addresses
/// of IPv4 ones.
bool is_private(const sockaddr& address);

}  // namespace hive::outgoing
