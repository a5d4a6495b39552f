// Keys that share a queue take turns.
#include <catch2/catch.hpp>
#include <map>
#include <string>
#include <vector>

#include "tests/core/admission/limit_fixture.hpp"

using namespace hive;
using namespace hive::core;

namespace {

struct fair_fixture : limit_fixture {
  static v1::TaskSpec of(const std::string& key, std::uint32_t weight = 1, std::int32_t priority = 0) {
    v1::TaskSpec wanted = spec("analysis", priority);
    wanted.mutable_fairness()->set_key(key);
    wanted.mutable_fairness()->set_weight(weight);
    return wanted;
  }
  std::uint64_t created_of(const std::string& key, std::uint32_t weight = 1, std::int32_t priority = 0) {
    const auto id = created(of(key, weight, priority));
    keys[id] = key;
    return id;
  }
  /// One slot: how long each key had it, each of its tasks running for `run_ms`.
  std::map<std::string, std::int64_t> share(std::int64_t total_ms, const std::map<std::string, std::int64_t>& run_ms) {
    std::map<std::string, std::int64_t> had;
    for (const std::int64_t end = now + total_ms; now < end;) {
      const auto next = leased(worker);
      if (next.empty()) break;
      const std::string key = keys.at(next[0]);
      now += run_ms.at(key);
      had[key] += run_ms.at(key);
      REQUIRE(is_ok(complete(worker, next[0]).status()));
    }
    return had;
  }
  std::map<std::uint64_t, std::string> keys;
};

}  // namespace

TEST_CASE("a tenant of a thousand tasks does not keep one of ten waiting") {
  fair_fixture hive;
  for (int i = 0; i < 1000; ++i) hive.created_of("large");
  for (int i = 0; i < 10; ++i) hive.created_of("small");
  const auto first = hive.leased(hive.worker, 20);
  std::map<std::string, int> counts;
  for (const auto id : first) ++counts[hive.keys.at(id)];
  CHECK(counts["large"] == 10);
  CHECK(counts["small"] == 10);
  hive.check_tables();
}

TEST_CASE("keys share the time of slots, not starts") {
  fair_fixture hive;
  for (int i = 0; i < 5000; ++i) {
    hive.created_of("long");
    hive.created_of("short");
  }
  const auto had = hive.share(1'000'000, {{"long", 5000}, {"short", 250}});
  CHECK(had.at("long") == Approx(500'000).margin(10'000));
  CHECK(had.at("short") == Approx(500'000).margin(10'000));
  hive.check_tables();
}

TEST_CASE("a key of weight 3 has three times as much") {
  fair_fixture hive;
  for (int i = 0; i < 2000; ++i) {
    hive.created_of("a", 3);
    hive.created_of("b");
  }
  const auto had = hive.share(400'000, {{"a", 400}, {"b", 400}});
  CHECK(had.at("a") == Approx(300'000).margin(3'000));
}

TEST_CASE("whoever had nothing to do gets nothing for it") {
  fair_fixture hive;
  for (int i = 0; i < 3000; ++i) hive.created_of("busy");
  hive.created_of("idle");
  hive.share(300'000, {{"busy", 300}, {"idle", 300}});
  for (int i = 0; i < 1000; ++i) hive.created_of("idle");
  const auto had = hive.share(100'000, {{"busy", 300}, {"idle", 300}});
  CHECK(had.at("idle") == Approx(50'000).margin(1'000));
  hive.check_tables();
}

TEST_CASE("priority comes before fairness, and tasks without a key take turns as one more key") {
  fair_fixture hive;
  const auto first = hive.created_of("a");
  const auto plain = hive.created();
  const auto second = hive.created_of("a");
  const auto high = hive.created_of("a", 1, 5);
  const auto order = hive.leased(hive.worker, 4);
  CHECK(order == std::vector{high, plain, first, second});
}

TEST_CASE("a queue that has become empty forgets what its keys have used") {
  fair_fixture hive;
  for (int i = 0; i < 100; ++i) hive.created_of("tenant " + std::to_string(i));
  CHECK(hive.tables.size(table::fair_key) == 100);
  for (const auto id : hive.leased(hive.worker, 100)) REQUIRE(is_ok(hive.complete(hive.worker, id).status()));
  CHECK(hive.tables.size(table::fair_key) == 0);
  hive.check_tables();
}
