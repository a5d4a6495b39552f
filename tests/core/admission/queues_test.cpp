// What queues do besides holding tasks up: they are full, and share slots by their weights.
#include <catch2/catch.hpp>
#include <map>
#include <string>

#include "core/queries/queries.hpp"
#include "tests/core/admission/limit_fixture.hpp"

using namespace hive;
using namespace hive::core;

namespace {

struct queue_fixture : limit_fixture {
  static v1::TaskSpec in(const std::string& queue, std::int32_t priority = 0) {
    v1::TaskSpec wanted = spec("analysis", priority);
    wanted.set_queue(queue);
    return wanted;
  }
  /// One slot for so long, all tasks running 100 ms: how many each queue got.
  std::map<std::string, int> share(int tasks) {
    std::map<std::string, int> got;
    for (int i = 0; i < tasks; ++i) {
      const auto next = leased(worker);
      REQUIRE(next.size() == 1);
      ++got[out.assignments.front().message.spec().queue()];
      now += 100;
      REQUIRE(is_ok(complete(worker, next.front()).status()));
    }
    return got;
  }
};

}  // namespace

TEST_CASE("a queue that is full refuses new tasks until one is taken") {
  queue_fixture hive;
  REQUIRE(is_ok(hive.set_queue("night", [](v1::Queue& queue) { queue.set_max_queued(2); }).status()));
  hive.created(queue_fixture::in("night"));
  auto unique = queue_fixture::in("night");
  unique.mutable_unique()->set_key("k");
  unique.mutable_unique()->set_lasting(v1::Unique::ACTIVE);
  unique.mutable_unique()->set_on_conflict(v1::Unique::RETURN);
  const auto known = hive.created(unique);
  const auto refused = hive.create(queue_fixture::in("night"));
  CHECK(to_error(refused.status()).code == errc::resource_exhausted);
  CHECK(refused.status().field() == "spec.queue");
  CHECK_THAT(refused.status().message(), Catch::Contains("2 tasks are waiting"));
  CHECK(hive.create(unique).id() == known);  // nothing new is asked for
  hive.created();                            // another queue
  REQUIRE(hive.leased(hive.worker, 1).size() == 1);
  hive.created(queue_fixture::in("night"));
  CHECK_FALSE(is_ok(hive.create(queue_fixture::in("night")).status()));
  hive.check_tables();
}

TEST_CASE("queues share slots by their weights, as soon as one has a weight") {
  queue_fixture hive;
  for (int i = 0; i < 200; ++i) {
    hive.created(queue_fixture::in("web", 5));  // priority decides within a queue
    hive.created(queue_fixture::in("night"));
  }
  CHECK(hive.share(20)["web"] == 20);
  REQUIRE(is_ok(hive.set_queue("web", [](v1::Queue& queue) { queue.set_weight(3); }).status()));
  const auto got = hive.share(100);
  CHECK(got.at("web") >= 74);
  CHECK(got.at("web") <= 76);
  hive.check_tables();
  REQUIRE(is_ok(hive.set_queue("web", [](v1::Queue&) {}).status()));
  CHECK(hive.share(20)["web"] == 20);
  hive.rules.flush(hive.tables);
  CHECK(hive.tables.size(table::fair_key) == 0);
  hive.check_tables();
}

TEST_CASE("a queue that had nothing to do gets nothing for it later, and leaves its slots to others meanwhile") {
  queue_fixture hive;
  REQUIRE(is_ok(hive.set_queue("web", [](v1::Queue& queue) { queue.set_weight(1); }).status()));
  for (int i = 0; i < 200; ++i) hive.created(queue_fixture::in("web"));
  CHECK(hive.share(100)["web"] == 100);
  for (int i = 0; i < 100; ++i) hive.created(queue_fixture::in("night"));
  CHECK(hive.share(40)["night"] <= 21);
  hive.check_tables();
}

TEST_CASE("a queue that starts nothing holds no other up, and gets nothing for it when it goes on") {
  queue_fixture hive;
  REQUIRE(is_ok(hive.set_queue("a", [](v1::Queue& queue) { queue.set_weight(1); }).status()));
  REQUIRE(is_ok(hive.pause("paused", true).status()));
  for (int i = 0; i < 100; ++i) {
    hive.created(queue_fixture::in("paused"));
    for (int k = 0; k < 3; ++k) hive.created(queue_fixture::in("a"));
  }
  CHECK(hive.share(100)["a"] == 100);
  for (int i = 0; i < 100; ++i) hive.created(queue_fixture::in("new"));
  auto got = hive.share(40);
  CHECK(got["a"] >= 19);
  CHECK(got["new"] >= 19);
  REQUIRE(is_ok(hive.pause("paused", false).status()));
  got = hive.share(60);
  for (const std::string queue : {"a", "new", "paused"}) CHECK(got[queue] >= 19);
  hive.check_tables();
}

TEST_CASE("arrays share slots by the weights of their queues, also within one offer") {
  queue_fixture hive;
  REQUIRE(is_ok(hive.set_queue("three", [](v1::Queue& queue) { queue.set_weight(3); }).status()));
  for (const std::string queue : {"one", "three"}) {
    auto wanted = queue_fixture::in(queue);
    wanted.mutable_fan_out()->set_range_first(0);
    wanted.mutable_fan_out()->set_range_last(99);
    hive.created(wanted);
  }
  REQUIRE(is_ok(hive.offer(hive.worker, 40).status()));
  std::map<std::string, int> got;
  for (const auto& made : hive.out.assignments) ++got[made.message.spec().queue()];
  CHECK(got["three"] >= 26);
  CHECK(got["three"] + got["one"] == 40);
  hive.check_tables();
}

TEST_CASE("the status of a node names the queues and limits for which most tasks wait") {
  queue_fixture hive;
  hive.created(queue_fixture::in("night"));
  v1::StatusResponse status = hive.node_status();
  CHECK(status.queues_size() == 0);  // nobody has set one
  for (int i = 0; i < 105; ++i) REQUIRE(is_ok(hive.set("limit-" + std::to_string(i), 1).status()));
  hive.created(limit_fixture::asking({"limit-104"}));
  hive.created(limit_fixture::asking({"limit-104"}));
  REQUIRE(hive.leased(hive.worker, 2).size() == 2);
  status = hive.node_status();
  REQUIRE(status.queues_size() == 2);
  CHECK(status.queues(0).name() == "default");
  CHECK(status.queues(0).waiting() == 1);
  CHECK(status.queues(0).oldest_queued_unix_ms() == hive.now);
  CHECK(status.queues(1).running() == 1);
  REQUIRE(status.limits_size() == 101);
  CHECK(status.limits(0).name() == "limit-104");
  CHECK(status.limits(0).used() == 1);
  CHECK(status.limits(0).waiting() == 1);
  CHECK(status.limits(100).name() == "other");
}

TEST_CASE("a paused queue keeps its settings until it goes on") {
  queue_fixture hive;
  REQUIRE(is_ok(hive.pause("night", true).status()));
  v1::Command command;
  command.mutable_delete_queue()->set_name("night");
  CHECK(to_error(hive.apply(command).status()).code == errc::failed_precondition);
  REQUIRE(is_ok(hive.pause("night", false).status()));
  CHECK(is_ok(hive.apply(command).status()));
}
