#include <arpa/inet.h>

#include <algorithm>
#include <array>
#include <cctype>

#include "base/text.hpp"
#include "config/config.hpp"

namespace hive::config {

namespace {

constexpr std::size_t host_bytes_max = 253;  // of a DNS name

error refuse_endpoint(const std::string& text, const std::string& field, const std::string& why) {
  return {errc::invalid_argument, field + " must be HOST:PORT, found \"" + text + "\": " + why, field};
}

bool is_host_character(char letter) {
  return std::isalnum(static_cast<unsigned char>(letter)) != 0 || letter == '.' || letter == '-' || letter == '_';
}

bool is_ipv6(const std::string& host) {
  std::array<unsigned char, sizeof(in6_addr)> bytes{};
  return inet_pton(AF_INET6, host.c_str(), bytes.data()) == 1;
}

bool is_digits_and_dots(const std::string& host) {
  return std::all_of(host.begin(), host.end(),
                     [](char letter) { return letter == '.' || (letter >= '0' && letter <= '9'); });
}

bool is_ipv4(const std::string& host) {
  std::array<unsigned char, sizeof(in_addr)> bytes{};
  return inet_pton(AF_INET, host.c_str(), bytes.data()) == 1;
}

}  // namespace

result<endpoint> parse_endpoint(const std::string& text, const std::string& field) {
  if (text.find("://") != std::string::npos)
    return refuse_endpoint(text, field, "leave out the scheme; this is not a URL");
  const std::size_t colon = text.rfind(':');
  if (colon == std::string::npos) return refuse_endpoint(text, field, "the port is missing");
  const std::string port_text = text.substr(colon + 1);
  endpoint parsed{.host = text.substr(0, colon), .port = 0};

  if (parsed.host.size() >= 2 && parsed.host.front() == '[' && parsed.host.back() == ']') {
    parsed.host = parsed.host.substr(1, parsed.host.size() - 2);
    if (!is_ipv6(parsed.host)) return refuse_endpoint(text, field, "the brackets must contain an IPv6 address");
  } else {
    if (parsed.host.empty()) return refuse_endpoint(text, field, "the host is missing");
    if (parsed.host.find(':') != std::string::npos)
      return refuse_endpoint(text, field, "an IPv6 address needs brackets, as in [::1]:7117");
    const bool is_name = std::all_of(parsed.host.begin(), parsed.host.end(), is_host_character);
    if (!is_name || parsed.host.size() > host_bytes_max)
      return refuse_endpoint(text, field, "the host is not a name or an address");
    if (is_digits_and_dots(parsed.host) && !is_ipv4(parsed.host))
      return refuse_endpoint(text, field, "the host is not an IPv4 address");
  }

  const auto port = parse_number<std::uint16_t>(port_text);
  if (!port) return refuse_endpoint(text, field, "the port must be a number from 0 to 65535");
  parsed.port = *port;
  return parsed;
}

result<endpoint> parse_reachable_endpoint(const std::string& text, const std::string& field) {
  auto parsed = parse_endpoint(text, field);
  if (parsed && parsed->port == 0)
    return error{errc::invalid_argument, field + " must name a port from 1 to 65535, found \"" + text + "\"", field};
  return parsed;
}

result<peer> parse_peer(const std::string& text, const std::string& field) {
  const std::size_t equals = text.find('=');
  peer parsed;
  parsed.node_id = parse_number<std::uint64_t>(text.substr(0, equals)).value_or(0);
  if (equals == std::string::npos || parsed.node_id == 0) {
    return error{errc::invalid_argument,
                 field + " must be NODE_ID=HOST:PORT with a NODE_ID of 1 or more, found \"" + text + "\"", field};
  }
  auto address = parse_reachable_endpoint(text.substr(equals + 1), field);
  if (!address) return address.failure();
  parsed.address = std::move(*address);
  return parsed;
}

std::string to_string(const endpoint& address) {
  const bool needs_brackets = address.host.find(':') != std::string::npos;
  const std::string host = needs_brackets ? "[" + address.host + "]" : address.host;
  return host + ":" + std::to_string(address.port);
}

result<std::vector<endpoint>> parse_endpoints(const std::string& text, const std::string& field) {
  std::vector<endpoint> all;
  for (const std::string_view one : split(text, ',')) {
    auto address = parse_reachable_endpoint(std::string{trim(one, " \t\n\v\f\r")}, field);
    if (!address) return address.failure();
    const auto is_same = [&](const endpoint& known) { return to_string(known) == to_string(*address); };
    if (std::none_of(all.begin(), all.end(), is_same)) all.push_back(std::move(*address));
  }
  return all;
}

std::string to_string(const std::vector<endpoint>& addresses) {
  return join(addresses, ",", [](const endpoint& one) { return to_string(one); });
}

bool is_loopback(const std::string& host) {
  if (host == "localhost") return true;
  if (is_ipv4(host)) return host.starts_with("127.");
  in6_addr address{};
  return inet_pton(AF_INET6, host.c_str(), &address) == 1 && IN6_IS_ADDR_LOOPBACK(&address);
}

}  // namespace hive::config
