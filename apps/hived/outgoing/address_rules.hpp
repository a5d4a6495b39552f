#pragma once

#include <ifaddrs.h>
#include <sys/socket.h>

namespace hive::outgoing {

/// Whether the address leads to this machine, to the network around it or to nobody in particular, and not to the
/// internet: loopback, link-local, private, shared (RFC 6598), unspecified and multicast ones, also as IPv6 addresses
/// of IPv4 ones.
bool is_private(const sockaddr& address);

/// Whether the address belongs to one of `interfaces`, a list as getifaddrs returns it.
bool is_among(const sockaddr& address, const ifaddrs* interfaces);

/// Whether webhooks must not reach the address: it is private, or is one of this machine's own, public or not.
bool is_guarded(const sockaddr& address);

}  // namespace hive::outgoing
