#include "apps/hived/outgoing/address_rules.hpp"

#include <catch2/catch.hpp>
#include <string>

#include <arpa/inet.h>

namespace {

bool is_private(const std::string& text) {
  sockaddr_storage address{};
  if (text.find(':') == std::string::npos) {
    auto& v4 = reinterpret_cast<sockaddr_in&>(address);
    v4.sin_family = AF_INET;
    REQUIRE(inet_pton(AF_INET, text.c_str(), &v4.sin_addr) == 1);
  } else {
    auto& v6 = reinterpret_cast<sockaddr_in6&>(address);
    v6.sin6_family = AF_INET6;
    REQUIRE(inet_pton(AF_INET6, text.c_str(), &v6.sin6_addr) == 1);
  }
  return hive::outgoing::is_private(reinterpret_cast<sockaddr&>(address));
}

}  // namespace

TEST_CASE("addresses of this machine, of private networks and of nobody are private") {
  const auto* const address = GENERATE(
      "127.0.0.1", "127.255.1.2", "0.0.0.0", "10.1.2.3", "172.16.0.1", "172.31.255.255", "192.168.1.1",
      "169.254.169.254", "100.64.0.1", "198.18.0.1", "224.0.0.1", "255.255.255.255", "::", "::1", "fe80::1", "fc00::1",
      "fd12:3456::1", "ff02::1", "::ffff:10.0.0.1", "::127.0.0.1", "64:ff9b::a9fe:a9fe", "2002:7f00:1::1");
  CAPTURE(address);
  CHECK(is_private(address));
}

TEST_CASE("addresses of the internet are not") {
  const auto* const address = GENERATE("1.1.1.1", "8.8.8.8", "172.15.0.1", "172.32.0.1", "11.0.0.1", "192.167.1.1",
                                       "100.128.0.1", "2606:4700::1111", "::ffff:8.8.8.8", "64:ff9b::808:808");
  CAPTURE(address);
  CHECK_FALSE(is_private(address));
}
