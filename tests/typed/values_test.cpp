#include "client/test_node.hpp"

#include <catch2/catch.hpp>

namespace {
TEST_CASE("a test node that cannot start says why") {
  CHECK_THROWS_WITH(hive::test_node({.arguments = {"--set", "no.such=1"}}), Catch::Contains("no.such"));
}
TEST_CASE("a test node starts") {
  hive::test_node node;
  CHECK(node.options().endpoint.starts_with("127.0.0.1:"));
}
}  // namespace
