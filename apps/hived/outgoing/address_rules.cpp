#include "apps/hived/outgoing/address_rules.hpp"

#include <algorithm>
#include <array>
#include <cstdint>
#include <cstring>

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

bool is_private_v6(const in6_addr& address) {
  const auto* const bytes = address.s6_addr;
  const auto embedded = [bytes](int at) {
    return (std::uint32_t{bytes[at]} << 24U) | (std::uint32_t{bytes[at + 1]} << 16U) |
           (std::uint32_t{bytes[at + 2]} << 8U) | bytes[at + 3];
  };
  if (IN6_IS_ADDR_V4MAPPED(&address) || IN6_IS_ADDR_V4COMPAT(&address)) return is_private_v4(embedded(12));
  constexpr std::array<unsigned char, 12> translated{0x00, 0x64, 0xff, 0x9b};  // 64:ff9b::/96
  if (std::equal(translated.begin(), translated.end(), bytes)) return is_private_v4(embedded(12));
  if (bytes[0] == 0x20 && bytes[1] == 0x02) return is_private_v4(embedded(2));  // 6to4
  const bool is_global = (bytes[0] & 0xe0U) == 0x20;                            // 2000::/3 is all that is given out
  return !is_global;
}

}  // namespace

bool is_private(const sockaddr& address) {
  if (address.sa_family == AF_INET) {
    sockaddr_in known{};
    std::memcpy(&known, &address, sizeof known);
    return is_private_v4(ntohl(known.sin_addr.s_addr));
  }
  if (address.sa_family == AF_INET6) {
    sockaddr_in6 known{};
    std::memcpy(&known, &address, sizeof known);
    return is_private_v6(known.sin6_addr);
  }
  return true;
}

}  // namespace hive::outgoing
