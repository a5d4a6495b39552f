#include "apps/hived/outgoing/address_rules.hpp"

#include <algorithm>
#include <array>
#include <cstdint>
#include <cstring>
#include <optional>

#include <netinet/in.h>

namespace hive::outgoing {
namespace {

struct range {
  std::uint32_t first;
  int bits;
};

bool is_private_v4(std::uint32_t address) {
  constexpr std::array ranges{
      range{0x00000000, 8},  range{0x0a000000, 8},  range{0x64400000, 10}, range{0x7f000000, 8},  range{0xa9fe0000, 16},
      range{0xac100000, 12}, range{0xc0000000, 24}, range{0xc0a80000, 16}, range{0xc6120000, 15}, range{0xe0000000, 3}};
  return std::any_of(ranges.begin(), ranges.end(),
                     [address](const range& one) { return (address ^ one.first) >> (32 - one.bits) == 0; });
}

/// An address as 16 bytes. An IPv4 address, or an IPv6 address that leads to one, takes the form ::ffff:a.b.c.d.
using address_bytes = std::array<unsigned char, 16>;
constexpr std::size_t v4_offset = 12;
constexpr address_bytes v4_prefix{0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff};

address_bytes from_v4(const void* four_bytes) {
  address_bytes bytes = v4_prefix;
  std::memcpy(&bytes[v4_offset], four_bytes, 4);
  return bytes;
}

std::optional<address_bytes> canonical(const sockaddr& address) {
  if (address.sa_family == AF_INET) {
    sockaddr_in known{};
    std::memcpy(&known, &address, sizeof known);
    return from_v4(&known.sin_addr);
  }
  if (address.sa_family != AF_INET6) return std::nullopt;
  sockaddr_in6 known{};
  std::memcpy(&known, &address, sizeof known);
  address_bytes bytes{};
  std::memcpy(bytes.data(), &known.sin6_addr, bytes.size());
  constexpr std::array<unsigned char, v4_offset> translated{0x00, 0x64, 0xff, 0x9b};  // 64:ff9b::/96
  if (IN6_IS_ADDR_V4COMPAT(&known.sin6_addr) || std::equal(translated.begin(), translated.end(), bytes.begin()))
    return from_v4(&bytes[v4_offset]);
  if (bytes[0] == 0x20 && bytes[1] == 0x02) return from_v4(&bytes[2]);  // 6to4
  return bytes;
}

}  // namespace

bool is_private(const sockaddr& address) {
  const auto bytes = canonical(address);
  if (!bytes) return true;
  if (!std::equal(v4_prefix.begin(), v4_prefix.begin() + v4_offset, bytes->begin()))
    return (bytes->front() & 0xe0U) != 0x20;  // 2000::/3 is all that is given out
  std::uint32_t v4 = 0;
  std::memcpy(&v4, &(*bytes)[v4_offset], sizeof v4);
  return is_private_v4(ntohl(v4));
}

bool is_among(const sockaddr& address, const ifaddrs* interfaces) {
  const auto wanted = canonical(address);
  for (const ifaddrs* one = interfaces; wanted && one != nullptr; one = one->ifa_next) {
    if (one->ifa_addr != nullptr && canonical(*one->ifa_addr) == wanted) return true;
  }
  return false;
}

bool is_guarded(const sockaddr& address) {
  if (is_private(address)) return true;
  // Read for each new connection, because interfaces come and go. An address that cannot be checked is refused.
  ifaddrs* interfaces = nullptr;
  if (::getifaddrs(&interfaces) != 0) return true;
  const bool is_own = is_among(address, interfaces);
  ::freeifaddrs(interfaces);
  return is_own;
}

}  // namespace hive::outgoing
