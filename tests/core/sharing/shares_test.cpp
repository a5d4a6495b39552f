// Busy tenants and queues get their shares at once, whatever others do.
#include <catch2/catch.hpp>
#include <string>

#include "tests/core/sharing/busy_fixture.hpp"

using namespace hive;
using namespace hive::core;

namespace {

/// Adds a tenant "c" that is stuck for this reason.
void add_stuck_tenant(busy_fixture& hive, const std::string& reason) {
  auto stuck = busy_fixture::keyed(busy_fixture::job("c", reason == "one long task" ? 60'000 : 50));
  if (reason == "no worker") stuck.set_type("gpu");
  if (reason == "a lower priority") stuck.set_priority(-1);
  if (reason == "a rate") {
    REQUIRE(is_ok(hive.set("api", 0, 1, 5'000).status()));
    return hive.create_many(busy_fixture::limited(stuck, "api"), 20);
  }
  hive.created(stuck);
}

void check_equal_shares(busy_fixture& hive, const std::string& one, const std::string& other) {
  for (int second = 0; second < 3; ++second) {
    CAPTURE(second);
    auto started = hive.run(1'000);
    CHECK(started[one] >= 30);
    CHECK(started[one] == Approx(started[other]).margin(6));
  }
}

}  // namespace

TEST_CASE("a stuck tenant does not let a newcomer starve the others") {
  const std::string reason = GENERATE("no worker", "a rate", "a lower priority", "one long task");
  CAPTURE(reason);
  busy_fixture hive;
  hive.add_pool(reason == "one long task" ? 5 : 4);
  add_stuck_tenant(hive, reason);
  hive.create_many(hive.keyed(hive.job("a")), 700);
  hive.run(6'000);
  hive.create_many(hive.keyed(hive.job("b")), 300);
  check_equal_shares(hive, "a", "b");
  hive.check_tables();
}

TEST_CASE("a tenant that was stuck has saved up no turns") {
  busy_fixture hive;
  hive.add_pool(4);
  REQUIRE(is_ok(hive.hold("api", "", 6'000).status()));
  hive.create_many(hive.limited(hive.keyed(hive.job("c")), "api"), 300);
  hive.create_many(hive.keyed(hive.job("a")), 700);
  CHECK(hive.run(6'000)["c"] == 0);
  check_equal_shares(hive, "a", "c");
  hive.check_tables();
}

TEST_CASE("tasks without a fairness key take turns as one more key") {
  const bool are_older = GENERATE(true, false);
  const bool has_limit = GENERATE(true, false);
  CAPTURE(are_older, has_limit);
  busy_fixture hive;
  hive.add_pool(4);
  const auto plain = has_limit ? hive.limited(hive.job("none"), "db") : hive.job("none");
  const auto tenant = hive.keyed(hive.job("a"));
  hive.create_many(are_older ? plain : tenant, 400);
  hive.run(2'000);
  hive.create_many(are_older ? tenant : plain, 200);
  check_equal_shares(hive, "a", "none");
  hive.run(10'000);
  CHECK(hive.tables.size(table::fair_key) == 0);
  hive.check_tables();
}

TEST_CASE("arrays of different tenants share the slots of one offer") {
  busy_fixture hive;
  hive.add_pool(40);
  hive.created(hive.array_of(hive.job("none"), 100));
  hive.created(hive.array_of(hive.keyed(hive.job("a")), 100));
  hive.created(hive.array_of(hive.keyed(hive.job("b"), 2), 100));
  CHECK(hive.run(1) == busy_fixture::starts{{"a", 10}, {"b", 20}, {"none", 10}});
  hive.check_tables();
}

TEST_CASE("weights hold among those that share a worker while others run much more elsewhere") {
  const bool are_queues = GENERATE(true, false);
  CAPTURE(are_queues);
  busy_fixture hive;
  hive.add_pool(4);
  hive.add_pool(30, "gpu");
  const auto add = [&](v1::TaskSpec wanted, std::uint32_t weight) {
    if (are_queues) {
      wanted.set_queue(wanted.title());
      hive.set_queue(wanted.title(), [&](v1::Queue& queue) { queue.set_weight(weight); });
    }
    hive.created(hive.array_of(are_queues ? wanted : hive.keyed(wanted, weight), 10'000));
  };
  auto elsewhere = hive.job("a", 170);
  elsewhere.set_type("gpu");
  add(elsewhere, 1);
  add(hive.job("b", 190), 3);
  add(hive.job("c", 210), 1);
  auto started = hive.run(6'000);
  CHECK(started["b"] * 190 == Approx(18'000).epsilon(0.15));
  CHECK(started["c"] * 210 == Approx(6'000).epsilon(0.3));
  hive.check_tables();
}

TEST_CASE("a tenant does not pay twice for long tasks that ran while it had nothing else") {
  busy_fixture hive;
  hive.add_pool(4);
  hive.create_many(hive.keyed(hive.job("c", 10'000)), 2);
  hive.create_many(hive.keyed(hive.job("a")), 800);
  hive.run(9'900);
  hive.create_many(hive.keyed(hive.job("c")), 300);
  hive.run(2'000);
  check_equal_shares(hive, "a", "c");
}

TEST_CASE("a leap of the log's clock is not charged to whoever holds a slot then") {
  constexpr std::int64_t day_ms = 24LL * 3600 * 1000;
  busy_fixture hive;
  hive.add_pool(1);
  hive.create_many(hive.keyed(hive.job("a")), 50);
  hive.create_many(hive.keyed(hive.job("b")), 50);
  hive.run(25);
  hive.now += day_ms;
  REQUIRE(is_ok(hive.note_gap(day_ms).status()));
  CHECK(hive.run(1'000) == busy_fixture::starts{{"a", 10}, {"b", 10}});
}
