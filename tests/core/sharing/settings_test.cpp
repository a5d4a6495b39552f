// Changed rates, and what counts against a queue's max_queued.
#include <catch2/catch.hpp>
#include <string>

#include "tests/core/sharing/busy_fixture.hpp"

using namespace hive;
using namespace hive::core;

namespace {

constexpr std::int64_t one_hour_ms = 3'600'000;

/// Sets the rate of the limit "api", of its key "acme", or of the queue "default".
void set_rate_of(busy_fixture& hive, const std::string& what, std::uint32_t count, std::int64_t per_ms,
                 std::uint32_t burst = 0) {
  v1::Rate rate;
  rate.set_count(count);
  rate.set_per_ms(per_ms);
  rate.set_burst(burst);
  v1::Command command;
  if (what == "queue") {
    command.mutable_set_queue()->mutable_queue()->set_name("default");
    *command.mutable_set_queue()->mutable_queue()->mutable_rate() = rate;
  } else {
    v1::Limit& limit = *command.mutable_set_limit()->mutable_limit();
    limit.set_name("api");
    if (what == "key") limit.add_keys()->set_key("acme");
    *(what == "key" ? limit.mutable_keys(0)->mutable_rate() : limit.mutable_rate()) = rate;
  }
  REQUIRE(is_ok(hive.apply(command).status()));
}

}  // namespace

TEST_CASE("a changed rate applies at once") {
  const std::string what = GENERATE("limit", "key", "queue");
  CAPTURE(what);
  busy_fixture hive;
  hive.add_pool(200);
  hive.create_many(hive.limited(hive.job("a"), "api", 1, "acme"), 150);

  SECTION("a raised rate does not wait out the old interval") {
    set_rate_of(hive, what, 1, one_hour_ms);
    CHECK(hive.run(1'000)["a"] == 1);
    set_rate_of(hive, what, 10, 1'000);
    CHECK(hive.run(1'000)["a"] == 10);
  }
  SECTION("a raised burst grants only the difference") {
    set_rate_of(hive, what, 100, one_hour_ms, 10);
    CHECK(hive.run(1)["a"] == 10);
    set_rate_of(hive, what, 1'000, one_hour_ms, 100);
    CHECK(hive.run(1)["a"] == 90);
  }
  SECTION("after a lowered rate, the next start is one new interval away") {
    set_rate_of(hive, what, 100, 1'000, 100);
    CHECK(hive.run(1)["a"] == 100);
    set_rate_of(hive, what, 1, 60'000);
    CHECK(hive.run(59'000)["a"] == 0);
    CHECK(hive.run(2'000)["a"] == 1);
  }
  SECTION("setting the same rate again grants nothing") {
    for (int i = 0; i < 5; ++i) {
      set_rate_of(hive, what, 1, one_hour_ms);
      CHECK(hive.run(1'000)["a"] == (i == 0 ? 1 : 0));
    }
  }
  hive.check_tables();
}

TEST_CASE("an array counts as one task against a queue's max_queued") {
  busy_fixture hive;
  REQUIRE(is_ok(hive.set_queue("default", [](v1::Queue& queue) { queue.set_max_queued(5); }).status()));
  const auto array = hive.created(hive.array_of(hive.job("a"), 1'000'000));
  REQUIRE(hive.lease_count(3) == 3);
  hive.rules.flush(hive.tables);
  if (GENERATE(false, true)) REQUIRE(hive.rules.load(hive.tables));
  hive.create_many(hive.job("b"), 4);
  const auto refused = hive.create(hive.array_of(hive.job("b"), 2)).status();
  CHECK(refused.code() == v1::ERROR_CODE_RESOURCE_EXHAUSTED);
  CHECK_THAT(refused.message(), Catch::Contains("5 tasks are waiting"));
  REQUIRE(is_ok(hive.cancel(array).status()));
  hive.created(hive.job("b"));
  CHECK_FALSE(is_ok(hive.create(hive.job("b")).status()));
  hive.check_tables();
}
