#pragma once

#include <arpa/inet.h>

#include <string>

namespace hive::gate {

/// Whether `host` is an IPv4 or IPv6 address rather than a name.
inline bool is_address(const std::string& host) {
  in6_addr bytes{};
  return inet_pton(AF_INET, host.c_str(), &bytes) == 1 || inet_pton(AF_INET6, host.c_str(), &bytes) == 1;
}

}  // namespace hive::gate
