// A node announces that its certificate expires.
#include <catch2/catch.hpp>

#include <cmath>
#include <ctime>
#include <string>

#include "tests/http_connection.hpp"
#include "tests/integration/support/tls_fixture.hpp"

namespace hive::test {
namespace {

/// By the node's metric; -1 without one.
long days_until_expiry(const node& server) {
  const std::string name = "\nhive_gate_certificate_expiry_time_seconds ";
  const std::string page = http_get(server.metrics_port(), "/metrics").body;
  const auto at = page.find(name);
  if (at == std::string::npos) return -1;
  return std::lround((std::stod(page.substr(at + name.size())) - static_cast<double>(std::time(nullptr))) / 86'400);
}

}  // namespace

TEST_CASE("a node warns before its certificate expires, and its metric follows the certificate in use") {
  secure_node secure;
  CHECK(eventually([&] { return days_until_expiry(secure.server) == 365; }));
  CHECK_THAT(secure.server.hived().output(), !Catch::Contains("expires soon"));
  secure.issued.tls({"rotate", "n1", "--days", "3"});
  CHECK(secure.wait_logged("expires soon", "days_left=2"));
  CHECK(days_until_expiry(secure.server) == 3);
  secure.issued.tls({"rotate", "n1", "--days", "100"});
  CHECK(eventually([&] { return days_until_expiry(secure.server) == 100; }));
}

TEST_CASE("a node without TLS has no expiry metric, which would fire the alert") {
  CHECK(days_until_expiry(node{}) == -1);
}

}  // namespace hive::test
