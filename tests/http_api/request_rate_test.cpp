#include "http_api/request_rate.hpp"

#include <catch2/catch.hpp>

using namespace hive::gateway;
using namespace std::chrono_literals;

TEST_CASE("each identity has its own requests a second, a second's worth of them at once") {
  request_rate rate(10);
  const request_rate::clock::time_point start{1h};
  for (int i = 0; i < 10; ++i) CHECK(rate.admit("token a", start));
  CHECK_FALSE(rate.admit("token a", start));
  CHECK(rate.admit("token b", start));
  CHECK_FALSE(rate.admit("token a", start + 99ms));
  CHECK(rate.admit("token a", start + 100ms));
  CHECK_FALSE(rate.admit("token a", start + 100ms));
  // Who was refused does not pay for it, and silence saves no more than a second's worth.
  int passed = 0;
  for (int i = 0; i < 100; ++i) passed += rate.admit("token a", start + 1min) ? 1 : 0;
  CHECK(passed == 10);
}

TEST_CASE("without a limit all pass") {
  request_rate rate(0);
  for (int i = 0; i < 100'000; ++i) REQUIRE(rate.admit("token a", {}));
}
