// What people hold is not started: queues, types, and tasks with a label.
#include <catch2/catch.hpp>
#include <string>

#include "core/queries/queries.hpp"
#include "tests/core/admission/limit_fixture.hpp"

using namespace hive;
using namespace hive::core;

namespace {

struct hold_fixture : limit_fixture {
  v1::Outcome hold(const std::string& name, bool is_held = true, const std::string& why = "broken") {
    v1::Command command;
    command.mutable_hold_tasks()->set_name(name);
    command.mutable_hold_tasks()->set_is_held(is_held);
    command.mutable_hold_tasks()->set_message(why);
    return apply(std::move(command));
  }
  static v1::TaskSpec of_team(const std::string& team, v1::TaskSpec wanted = spec()) {
    wanted.add_labels()->set_key("team");
    wanted.mutable_labels(0)->set_value(team);
    return wanted;
  }
  std::string explain(std::uint64_t id) {
    rules.flush(tables);
    const auto why = explain_task(tables, task_id{id}, now, [](worker_id) { return worker_liveness{}; });
    REQUIRE(why);
    return why->summary();
  }
};

}  // namespace

TEST_CASE("a held type starts nothing, with and without limits, and others go on") {
  hold_fixture hive;
  REQUIRE(is_ok(hive.set("api", 5).status()));
  hive.created();
  const auto limited = hive.created(limit_fixture::asking({"api"}));
  const auto other = hive.created(limit_fixture::spec("report"));
  REQUIRE(is_ok(hive.hold("type:analysis").status()));
  REQUIRE(hive.out.events.size() == 1);
  CHECK(hive.out.events.front().hold().name() == "hold.created");
  CHECK(hive.hold("type:analysis").is_replay());
  CHECK(hive.rules.startable() == 1);
  CHECK(hive.leased(hive.worker, 10) == std::vector<std::uint64_t>{other});
  CHECK_FALSE(hive.rules.has_ready_for(worker_id{hive.worker.id()}));
  hive.created();  // of a signature that is known, and of a new one
  auto elsewhere = hold_fixture::spec();
  elsewhere.set_queue("night");
  hive.created(elsewhere);
  CHECK(hive.lease_count() == 0);
  CHECK(to_error(hive.update(limited, v1::TASK_STATE_RUNNING).status()).code == errc::failed_precondition);
  CHECK(hive.explain(limited) == "Tasks of type \"analysis\" are held: broken.");
  hive.check_tables();
  REQUIRE(is_ok(hive.hold("type:analysis", false).status()));
  CHECK(hive.lease_count() == 4);
  CHECK(hive.hold("type:analysis", false).is_replay());
  CHECK(to_error(hive.hold("type:never held", false).status()).code == errc::not_found);
  hive.check_tables();
}

TEST_CASE("the hold of a paused restore keeps every type, and leaves other holds as they are") {
  hold_fixture hive;
  REQUIRE(is_ok(hive.set("api", 5).status()));
  const auto limited = hive.created(limit_fixture::asking({"api"}));
  hive.created(limit_fixture::spec("report"));
  REQUIRE(is_ok(hive.hold("type:analysis").status()));
  REQUIRE(is_ok(hive.hold("type:report").status()));
  REQUIRE(is_ok(hive.hold("restore").status()));
  REQUIRE(is_ok(hive.hold("type:analysis", false).status()));
  const auto later = hive.created();
  CHECK(hive.rules.startable() == 0);
  CHECK(hive.lease_count() == 0);
  CHECK(to_error(hive.update(limited, v1::TASK_STATE_RUNNING).status()).code == errc::failed_precondition);
  CHECK(hive.explain(limited) == "All tasks are held: broken.");
  hive.check_tables();
  REQUIRE(is_ok(hive.hold("restore", false).status()));
  CHECK(hive.leased(hive.worker, 10) == std::vector<std::uint64_t>{limited, later});
  hive.check_tables();
}

TEST_CASE("tasks with a held label wait at the hold, hold up no others, and start with its release") {
  hold_fixture hive;
  REQUIRE(is_ok(hive.set("api", 1).status()));
  std::vector<std::uint64_t> held;
  for (int i = 0; i < 5; ++i) held.push_back(hive.created(hold_fixture::of_team("web")));
  held.push_back(hive.created(hold_fixture::of_team("web", limit_fixture::asking({"api"}))));
  const auto free = hive.created(hold_fixture::of_team("data", limit_fixture::asking({"api"})));
  const auto plain = hive.created();
  REQUIRE(is_ok(hive.hold("label:team=web").status()));
  CHECK(hive.explain(held.front()) == "Tasks with the label team=web are held: broken.");
  CHECK(hive.leased(hive.worker, 10) == std::vector<std::uint64_t>{free, plain});
  CHECK(hive.rules.startable() == 0);
  CHECK_FALSE(hive.rules.has_ready_for(worker_id{hive.worker.id()}));
  CHECK(hive.explain(held.front()) == "Tasks with the label team=web are held: broken.");
  hive.check_tables();
  REQUIRE(is_ok(hive.complete(hive.worker, free).status()));
  CHECK(hive.lease_count() == 0);
  REQUIRE(is_ok(hive.hold("label:team=web", false).status()));
  CHECK(hive.leased(hive.worker, 10) == held);
  REQUIRE(is_ok(hive.fail(hive.worker, held.front(), 1, true).status()));
  hive.check_tables();
}

TEST_CASE("a held array starts no more items, and goes on where it was") {
  hold_fixture hive;
  auto wanted = hold_fixture::of_team("web");
  wanted.mutable_fan_out()->set_range_first(1);
  wanted.mutable_fan_out()->set_range_last(100);
  hive.created(wanted);
  CHECK(hive.leased(hive.worker, 3).size() == 3);
  REQUIRE(is_ok(hive.hold("label:team=web").status()));
  CHECK(hive.lease_count(10) == 0);
  hive.check_tables();
  REQUIRE(is_ok(hive.hold("label:team=web", false).status()));
  CHECK(hive.lease_count(1000) == 97);
  hive.check_tables();
}

TEST_CASE("a queue timeout counts anew from the release of what held the task") {
  for (const std::string name : {"type:analysis", "label:team=web", "queue:default", "restore"}) {
    CAPTURE(name);
    hold_fixture hive;
    auto wanted = hold_fixture::of_team("web");
    wanted.mutable_timeouts()->set_queue_ms(10'000);
    const auto id = hive.created(wanted);
    hive.now += 5'000;
    REQUIRE(is_ok(hive.hold(name).status()));
    for (int i = 0; i < 7; ++i) {
      hive.now += 5'000;
      REQUIRE(is_ok(hive.tick().status()));
    }
    CHECK(hive.status(id).state() == v1::TASK_STATE_QUEUED);
    REQUIRE(is_ok(hive.hold(name, false).status()));
    for (int i = 0; i < 99; ++i) {
      hive.now += 100;
      REQUIRE(is_ok(hive.tick().status()));
    }
    CHECK(hive.status(id).state() == v1::TASK_STATE_QUEUED);
    hive.now += 100;
    REQUIRE(is_ok(hive.tick().status()));
    CHECK(hive.status(id).reason() == v1::REASON_QUEUE_TIMEOUT);
    hive.check_tables();
  }
}

TEST_CASE("a tiny queue timeout of a held task fires once a second, not without pause") {
  hold_fixture hive;
  REQUIRE(is_ok(hive.hold(GENERATE("label:team=web", "queue:default")).status()));
  auto wanted = hold_fixture::of_team("web");
  wanted.mutable_timeouts()->set_queue_ms(1);
  const auto id = hive.created(wanted);
  hive.now += 1;
  REQUIRE(is_ok(hive.tick().status()));
  CHECK(hive.status(id).state() == v1::TASK_STATE_QUEUED);
  CHECK(hive.rules.next_due_unix_ms(hive.tables) == hive.now + 1'000);
  hive.check_tables();
}

TEST_CASE("a hold is listed with who made it and why, paused queues too, and a wrong name is refused") {
  hold_fixture hive;
  for (const char* const name : {"type:a", "label:team=web", "queue:night"}) REQUIRE(is_ok(hive.hold(name).status()));
  const auto holds = list_holds(hive.tables, {});
  REQUIRE(holds);
  REQUIRE(holds->holds_size() == 3);
  CHECK(holds->holds(0).name() == "label:team=web");
  CHECK(holds->holds(1).name() == "queue:night");
  CHECK(holds->holds(1).reason() == "broken");
  CHECK(holds->holds(1).created_unix_ms() == hive.now);
  for (const char* const name : {"", "type", "type:", "label:team", "label:=web", "worker:a", "queue:a\nb"}) {
    CAPTURE(name);
    const auto refused = hive.hold(name);
    CHECK(to_error(refused.status()).code == errc::invalid_argument);
    CHECK(refused.status().field() == "name");
  }
}

TEST_CASE("there may be 10,000 holds") {
  hold_fixture hive;
  for (int i = 0; i < 10'000; ++i) REQUIRE(is_ok(hive.hold("type:" + std::to_string(i)).status()));
  const auto refused = hive.hold("type:one more");
  CHECK(to_error(refused.status()).code == errc::failed_precondition);
  CHECK_THAT(refused.status().message(), Catch::Contains("there are 10000 holds already"));
  REQUIRE(is_ok(hive.hold("type:7", false).status()));
  CHECK(is_ok(hive.hold("type:one more").status()));
}

TEST_CASE("a second hold with another reason gives it that, and keeps who made the first one and when") {
  for (const std::string name : {"type:analysis", "queue:default"}) {
    CAPTURE(name);
    hold_fixture hive;
    const auto since = hive.now;
    REQUIRE(is_ok(hive.hold(name).status()));
    hive.now += 1'000;
    CHECK(hive.hold(name, true, "").is_replay());
    CHECK_FALSE(hive.hold(name, true, "still broken").is_replay());
    const auto holds = list_holds(hive.tables, {});
    REQUIRE(holds);
    REQUIRE(holds->holds_size() == 1);
    CHECK(holds->holds(0).reason() == "still broken");
    CHECK(holds->holds(0).created_unix_ms() == since);
  }
}

TEST_CASE("tasks that are held do not wait for a turn of their key of fairness") {
  hold_fixture hive;
  const auto of = [](const std::string& key, const std::string& type) {
    v1::TaskSpec wanted = hold_fixture::spec(type);
    wanted.mutable_fairness()->set_key(key);
    wanted.mutable_fairness()->set_weight(1);
    return wanted;
  };
  REQUIRE(is_ok(hive.hold("type:held").status()));
  hive.created(of("a", "held"));
  for (int i = 0; i < 20; ++i) hive.created(of("b", "analysis"));
  for (const auto id : hive.leased(hive.worker, 10)) {
    hive.now += 1'000;
    REQUIRE(is_ok(hive.complete(hive.worker, id).status()));
  }
  REQUIRE(is_ok(hive.hold("type:held", false).status()));
  for (int i = 0; i < 20; ++i) hive.created(of("a", "held"));
  // It did not save up turns while it could not start.
  int of_a = 0;
  REQUIRE(is_ok(hive.offer(hive.worker, 10).status()));
  for (const auto& made : hive.out.assignments) of_a += made.message.spec().fairness().key() == "a" ? 1 : 0;
  CHECK(of_a == 5);
  hive.check_tables();
}
