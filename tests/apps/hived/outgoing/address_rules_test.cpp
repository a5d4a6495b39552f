#include "apps/hived/outgoing/address_rules.hpp"

#include <catch2/catch.hpp>
#include <string>

#include <arpa/inet.h>

namespace {

sockaddr_storage address_of(const std::string& text) {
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
  return address;
}

bool is_private(const std::string& text) {
  auto address = address_of(text);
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

TEST_CASE("a public address of one of the machine's interfaces is its own, in every spelling") {
  auto v4 = address_of("203.0.113.7");
  auto v6 = address_of("2001:db8::7");
  ifaddrs last{};
  last.ifa_addr = reinterpret_cast<sockaddr*>(&v6);
  ifaddrs without_address{};
  without_address.ifa_next = &last;
  ifaddrs first{};
  first.ifa_addr = reinterpret_cast<sockaddr*>(&v4);
  first.ifa_next = &without_address;
  const auto is_own = [&first](const char* text) {
    auto address = address_of(text);
    return hive::outgoing::is_among(reinterpret_cast<sockaddr&>(address), &first);
  };
  for (const char* const own : {"203.0.113.7", "::ffff:203.0.113.7", "64:ff9b::cb00:7107", "2001:db8::7"})
    CHECK(is_own(own));
  for (const char* const other : {"203.0.113.8", "2001:db8::8"}) CHECK_FALSE(is_own(other));
}

TEST_CASE("the guard refuses every address that this machine has") {
  ifaddrs* interfaces = nullptr;
  REQUIRE(::getifaddrs(&interfaces) == 0);
  for (const ifaddrs* one = interfaces; one != nullptr; one = one->ifa_next)
    CHECK((one->ifa_addr == nullptr || hive::outgoing::is_guarded(*one->ifa_addr)));
  ::freeifaddrs(interfaces);
  auto other = address_of("203.0.113.8");
  CHECK_FALSE(hive::outgoing::is_guarded(reinterpret_cast<sockaddr&>(other)));
}
