// What limits and queues let start, with a clock that is turned by hand.
#include <catch2/catch.hpp>
#include <string>
#include <vector>

#include "core/queries/queries.hpp"
#include "tests/core/admission/limit_fixture.hpp"
#include "tests/core/sharing/counted_usage.hpp"

using namespace hive;
using namespace hive::core;

TEST_CASE("no more tasks run at a time than a limit says, and each end lets the next one start") {
  limit_fixture hive;
  REQUIRE(is_ok(hive.set("gpu", 2).status()));
  for (int i = 0; i < 5; ++i) hive.created(limit_fixture::asking({"gpu"}));
  const auto first = hive.leased(hive.worker, 100);
  REQUIRE(first.size() == 2);
  CHECK(hive.rules.startable() == 0);
  CHECK_FALSE(hive.rules.has_ready_for(worker_id{hive.worker.id()}));
  CHECK(hive.lease_count() == 0);
  hive.check_tables();
  REQUIRE(is_ok(hive.complete(hive.worker, first[1]).status()));
  CHECK(hive.rules.startable() == 3);
  CHECK(hive.lease_count() == 1);
  hive.check_tables();
}

TEST_CASE("each key of a limit is counted by itself") {
  limit_fixture hive;
  REQUIRE(is_ok(hive.set("api", 1).status()));
  for (const char* key : {"api:a", "api:a", "api:b", "api", "api:c", "api:c"})
    hive.created(limit_fixture::asking({key}));
  CHECK(hive.lease_count() == 4);
  hive.check_tables();
}

TEST_CASE("a thousand tasks of higher priority that wait for a full limit hold up no other") {
  limit_fixture hive;
  REQUIRE(is_ok(hive.set("full", 1).status()));
  for (int i = 0; i < 1000; ++i) hive.created(limit_fixture::asking({"full"}, 10));
  const auto plain = hive.created();
  const auto leases = hive.leased(hive.worker, 2);
  REQUIRE(leases.size() == 2);
  CHECK(leases[1] == plain);
}

TEST_CASE("priority decides among tasks with and without limits") {
  limit_fixture hive;
  REQUIRE(is_ok(hive.set("gpu", 5).status()));
  const auto low = hive.created(limit_fixture::asking({"gpu"}, -1));
  const auto plain = hive.created();
  const auto high = hive.created(limit_fixture::asking({"gpu:x"}, 1));
  CHECK(hive.leased(hive.worker, 3) == std::vector<std::uint64_t>{high, plain, low});
}

TEST_CASE("a task gets all that it asks for, or nothing") {
  limit_fixture hive;
  REQUIRE(is_ok(hive.set("a", 1).status()));
  REQUIRE(is_ok(hive.set("b", 1).status()));
  const auto holder = hive.created(limit_fixture::asking({"b"}));
  REQUIRE(hive.lease_count() == 1);
  hive.created(limit_fixture::asking({"a", "b"}));
  const auto other = hive.created(limit_fixture::asking({"a"}));
  // The one that waits for b holds nothing of a.
  CHECK(hive.leased(hive.worker, 5) == std::vector<std::uint64_t>{other});
  REQUIRE(is_ok(hive.complete(hive.worker, holder).status()));
  CHECK(hive.lease_count() == 0);
  REQUIRE(is_ok(hive.complete(hive.worker, other).status()));
  CHECK(hive.lease_count() == 1);
  hive.check_tables();
}

TEST_CASE("units count, and more than there are is refused") {
  limit_fixture hive;
  REQUIRE(is_ok(hive.set("mem", 4).status()));
  auto large = limit_fixture::asking({"mem"});
  large.mutable_limits(0)->set_units(3);
  hive.created(large);
  hive.created(large);
  hive.created(limit_fixture::asking({"mem"}));
  CHECK(hive.lease_count() == 2);  // the second large one lets the small one pass
  large.mutable_limits(0)->set_units(5);
  const auto refused = hive.create(large);
  CHECK(refused.status().code() == v1::ERROR_CODE_INVALID_ARGUMENT);
  CHECK(refused.status().field() == "spec.limits[0].units");
  CHECK(refused.status().message() == "the task asks for 5 units, but limit \"mem\" allows only 4");
}

TEST_CASE("two people who change a limit at the same time do not undo each other's change") {
  limit_fixture hive;
  REQUIRE(is_ok(hive.set("gpu", 2).status()));
  v1::Command command;
  command.mutable_set_limit()->mutable_limit()->set_name("gpu");
  command.mutable_set_limit()->mutable_limit()->set_changed_unix_ms(hive.now);
  hive.now += 1;
  CHECK(is_ok(hive.apply(command).status()));
  CHECK(hive.apply(command).status().field() == "changed_unix_ms");
}

TEST_CASE("an array whose items fail before they start leaves room for others in the same offer") {
  limit_fixture hive;
  REQUIRE(is_ok(hive.set("gpu", 5).status()));
  for (int i = 0; i < 3; ++i) {
    auto array = limit_fixture::asking({"gpu"}, 3 - i);
    array.mutable_fan_out()->set_range_first(1);
    array.mutable_fan_out()->set_range_last(2);
    hive.created(array);
  }
  CHECK(hive.lease_count() == 5);
  hive.check_tables();
}

TEST_CASE("units come back however a task ends: lost worker, retry, cancel, timeout, return") {
  limit_fixture hive;
  REQUIRE(is_ok(hive.set("one", 1).status()));
  const auto id = hive.created(limit_fixture::asking({"one"}));
  const auto other = hive.registered("other");
  REQUIRE(hive.leased(other) == std::vector<std::uint64_t>{id});
  REQUIRE(is_ok(hive.end_worker(other, true).status()));
  CHECK(hive.rules.startable() == 1);
  REQUIRE(hive.lease_count() == 1);
  REQUIRE(is_ok(hive.fail(hive.worker, id, 2, true).status()));  // it backs off
  const auto second = hive.created(limit_fixture::asking({"one"}));
  CHECK(hive.leased(hive.worker) == std::vector<std::uint64_t>{second});
  hive.now += 60'000;
  REQUIRE(is_ok(hive.tick().status()));
  CHECK(hive.lease_count() == 0);
  REQUIRE(is_ok(hive.cancel(second).status()));
  REQUIRE(is_ok(hive.confirm_cancel(hive.worker, second).status()));
  CHECK(hive.leased(hive.worker) == std::vector<std::uint64_t>{id});
  hive.check_tables();
  REQUIRE(is_ok(hive.complete(hive.worker, id, 3).status()));
  REQUIRE(is_ok(hive.retry(second).status()));
  CHECK(hive.lease_count() == 1);
  hive.check_tables();
}

TEST_CASE("a limit can be changed and deleted while tasks run, and a lower one stops none") {
  limit_fixture hive;
  REQUIRE(is_ok(hive.set("n", 3).status()));
  for (int i = 0; i < 10; ++i) hive.created(limit_fixture::asking({"n"}));
  const auto first = hive.leased(hive.worker, 100);
  REQUIRE(first.size() == 3);
  REQUIRE(is_ok(hive.set("n", 1).status()));
  REQUIRE(is_ok(hive.complete(hive.worker, first[0]).status()));
  REQUIRE(is_ok(hive.complete(hive.worker, first[1]).status()));
  CHECK(hive.lease_count() == 0);
  REQUIRE(is_ok(hive.set("n", 2).status()));
  CHECK(hive.lease_count() == 1);
  v1::Command remove;
  remove.mutable_delete_limit()->set_name("n");
  REQUIRE(is_ok(hive.apply(remove).status()));
  CHECK(hive.lease_count() == 6);
  hive.check_tables();
  CHECK(hive.apply(remove).status().code() == v1::ERROR_CODE_NOT_FOUND);
}

TEST_CASE("a rate lets tasks start evenly, and no more than it says in any time") {
  limit_fixture hive;
  REQUIRE(is_ok(hive.set("api", 0, 10, 1000).status()));  // one each 100 ms
  for (int i = 0; i < 100; ++i) hive.created(limit_fixture::asking({"api"}));
  std::size_t started = 0;
  for (const std::int64_t end = hive.now + 5000; hive.now < end; hive.now += 7) {
    REQUIRE(is_ok(hive.tick().status()));
    const std::size_t now = hive.lease_count();
    CHECK(now <= 1);
    started += now;
  }
  CHECK(started >= 49);
  CHECK(started <= 51);
  hive.check_tables();
}

TEST_CASE("what a worker gives back counts for a rate only if it has started it") {
  for (const bool was_started : {false, true}) {
    CAPTURE(was_started);
    limit_fixture hive;
    REQUIRE(is_ok(hive.set("api", 0, 1, 3'600'000).status()));
    const auto id = hive.created(limit_fixture::asking({"api"}));
    REQUIRE(hive.lease_count() == 1);
    if (was_started) REQUIRE(is_ok(hive.start(hive.worker, id).status()));
    auto back = limit_fixture::report(id, 1);
    back.mutable_returned()->set_is_untouched(true);
    REQUIRE(is_ok(hive.say(hive.worker, back).status()));
    for (int i = 0; i < 60; ++i) {  // a task that was given back pauses for some seconds
      hive.now += 1'000;
      REQUIRE(is_ok(hive.tick().status()));
    }
    CHECK(hive.lease_count() == (was_started ? 0 : 1));
    hive.check_tables();
  }
}

TEST_CASE("after a pause a rate lets its burst start at once, and then goes on evenly") {
  limit_fixture hive;
  REQUIRE(is_ok(hive.set("api", 0, 1, 1000, 5).status()));
  for (int i = 0; i < 20; ++i) hive.created(limit_fixture::asking({"api"}));
  CHECK(hive.lease_count() == 5);
  hive.now += 1000;
  REQUIRE(is_ok(hive.tick().status()));
  CHECK(hive.lease_count() == 1);
  hive.now += 60'000;
  REQUIRE(is_ok(hive.tick().status()));
  CHECK(hive.lease_count() == 5);
  hive.check_tables();
  // Long after the last one nothing of the key is left in the tables.
  hive.now += 60'000;
  REQUIRE(is_ok(hive.tick().status()));
  CHECK(hive.tables.size(table::limit_key) == 0);
}

TEST_CASE("a key that is held rests, the later of two ends counts, and it can be released") {
  limit_fixture hive;
  hive.created(limit_fixture::asking({"api:a"}));
  hive.created(limit_fixture::asking({"api:b"}));
  REQUIRE(is_ok(hive.hold("api", "a", 30'000).status()));
  REQUIRE(is_ok(hive.hold("api", "a", 10'000).status()));
  CHECK(hive.lease_count() == 1);
  hive.now += 20'000;
  REQUIRE(is_ok(hive.tick().status()));
  CHECK(hive.lease_count() == 0);
  hive.check_tables();
  hive.now += 10'000;
  REQUIRE(is_ok(hive.tick().status()));
  CHECK(hive.lease_count() == 1);
  hive.created(limit_fixture::asking({"api:a"}));
  REQUIRE(is_ok(hive.hold("api", "a", 30'000).status()));
  CHECK(hive.lease_count() == 0);
  REQUIRE(is_ok(hive.hold("api", "a", 0).status()));
  CHECK(hive.lease_count() == 1);
}

TEST_CASE("a worker that was told to come back later lets all tasks of the same key rest") {
  limit_fixture hive;
  const auto id = hive.created(limit_fixture::asking({"api:a"}));
  hive.created(limit_fixture::asking({"api:a"}));
  hive.created(limit_fixture::asking({"api:b"}));
  REQUIRE(hive.lease_count(1) == 1);
  auto said = machine_fixture::report(id, 1);
  said.mutable_failed()->set_is_retryable(true);
  said.mutable_failed()->set_message("429");
  said.mutable_failed()->set_hold_limits_ms(20'000);
  REQUIRE(is_ok(hive.say(hive.worker, said).status()));
  CHECK(hive.lease_count() == 1);
  hive.now += 20'000;
  REQUIRE(is_ok(hive.tick().status()));
  CHECK(hive.lease_count() == 2);
  said.mutable_failed()->set_hold_limits_ms(3'600'001);
  CHECK(hive.say(hive.worker, said).status().field() == "failed.hold_limits_ms");
}

TEST_CASE("a paused queue starts nothing, and others go on") {
  limit_fixture hive;
  auto night = machine_fixture::spec();
  night.set_queue("night");
  hive.created(night);
  const auto plain = hive.created();
  REQUIRE(is_ok(hive.pause("night", true).status()));
  CHECK(hive.pause("night", true).is_replay());
  CHECK(hive.leased(hive.worker, 5) == std::vector<std::uint64_t>{plain});
  hive.created();
  REQUIRE(is_ok(hive.pause("default", true).status()));
  CHECK(hive.lease_count() == 0);
  CHECK(hive.rules.startable() == 0);
  hive.check_tables();
  REQUIRE(is_ok(hive.pause("default", false).status()));
  REQUIRE(is_ok(hive.pause("night", false).status()));
  CHECK(hive.lease_count() == 2);
}

TEST_CASE("a queue has so many tasks at workers as it may, also within one offer") {
  limit_fixture hive;
  v1::Command set;
  set.mutable_set_queue()->mutable_queue()->set_name("default");
  set.mutable_set_queue()->mutable_queue()->set_max_running(3);
  REQUIRE(is_ok(hive.apply(set).status()));
  for (int i = 0; i < 10; ++i) hive.created();
  const auto first = hive.leased(hive.worker, 100);
  CHECK(first.size() == 3);
  REQUIRE(is_ok(hive.complete(hive.worker, first[0]).status()));
  CHECK(hive.lease_count() == 1);
  hive.check_tables();
}

TEST_CASE("a worker takes tasks of the queues that it names") {
  limit_fixture hive;
  auto spec = machine_fixture::worker_spec("night worker");
  spec.add_queues("night");
  const auto worker = hive.register_worker(spec).worker();
  hive.created();
  auto night = machine_fixture::spec();
  night.set_queue("night");
  const auto id = hive.created(night);
  CHECK(hive.leased(worker, 5) == std::vector<std::uint64_t>{id});
}

TEST_CASE("a client cannot start a task by hand that a limit holds up") {
  limit_fixture hive;
  REQUIRE(is_ok(hive.set("one", 1).status()));
  const auto first = hive.created(limit_fixture::asking({"one"}));
  const auto second = hive.created(limit_fixture::asking({"one"}));
  REQUIRE(is_ok(hive.update(first, v1::TASK_STATE_RUNNING).status()));
  const auto refused = hive.update(second, v1::TASK_STATE_RUNNING);
  CHECK(refused.status().code() == v1::ERROR_CODE_FAILED_PRECONDITION);
  CHECK(refused.status().message() == "limit \"one\" has no free capacity");
  REQUIRE(is_ok(hive.update(first, v1::TASK_STATE_COMPLETED).status()));
  CHECK(is_ok(hive.update(second, v1::TASK_STATE_RUNNING).status()));
}

TEST_CASE("items of an array hold units like tasks") {
  limit_fixture hive;
  REQUIRE(is_ok(hive.set("two", 2).status()));
  auto array = limit_fixture::asking({"two"});
  array.mutable_fan_out()->set_range_first(1);
  array.mutable_fan_out()->set_range_last(10);
  const auto id = hive.created(array);
  std::size_t ended = 0;
  while (hive.status(id).state() == v1::TASK_STATE_RUNNING) {
    const auto items = hive.leased(hive.worker, 100);
    REQUIRE(items.size() == 2);
    CHECK(hive.lease_count() == 0);
    for (const auto item : items) REQUIRE(is_ok(hive.complete(hive.worker, item).status()));
    ended += items.size();
    hive.check_tables();
  }
  CHECK(ended == 10);
  CHECK(hive.status(id).state() == v1::TASK_STATE_COMPLETED);
}

TEST_CASE("ten thousand keys that were used once leave room for others") {
  limit_fixture hive;
  REQUIRE(is_ok(hive.set("tenant", 1).status()));
  constexpr int keys = 25'000;
  for (int i = 0; i < keys; ++i) {
    const auto id = hive.created(limit_fixture::asking({"tenant:" + std::to_string(i)}));
    REQUIRE(hive.leased(hive.worker) == std::vector<std::uint64_t>{id});
    REQUIRE(is_ok(hive.complete(hive.worker, id).status()));
  }
  hive.rules.flush(hive.tables);
  CHECK(hive.tables.size(table::signature) <= 10'002);
  hive.check_tables();
}

TEST_CASE("limits are listed with what is used and who waits, set or not") {
  limit_fixture hive;
  REQUIRE(is_ok(hive.set("api", 1).status()));
  for (const char* key : {"api:a", "api:a", "api:b", "unset"}) hive.created(limit_fixture::asking({key}));
  const auto leases = hive.leased(hive.worker, 10);
  REQUIRE(leases.size() == 3);
  const auto all = all_limits(hive);
  REQUIRE(all.size() == 2);
  CHECK(all[0].limit().name() == "api");
  CHECK(all[0].is_set());
  CHECK(all[0].used() == 2);
  CHECK(all[0].waiting() == 1);
  CHECK_FALSE(all[1].is_set());
  v1::GetLimitRequest wanted;
  wanted.set_name("api");
  const auto one = get_limit(hive.tables, wanted);
  REQUIRE(one);
  REQUIRE(one->keys_size() == 2);
  CHECK(one->keys(0).key() == "a");
  REQUIRE(one->keys(0).holders_size() == 1);
  CHECK(one->keys(0).holders(0).task_id() == leases[0]);
  CHECK(one->keys(0).holders(0).worker_id() == hive.worker.id());
  wanted.set_name("nobody");
  CHECK(get_limit(hive.tables, wanted).failure().code == errc::not_found);
  CHECK(hive.node_status().tasks(0).held_up() == 1);
}

TEST_CASE("explain names every obstacle, who has what is waited for, and when it is due") {
  limit_fixture hive;
  const auto explain = [&](std::uint64_t id) {
    hive.rules.flush(hive.tables);
    const auto answer = explain_task(hive.tables, task_id{id}, hive.now, [](worker_id) {
      return worker_liveness{true, 5};
    });
    REQUIRE(answer);
    std::string all = answer->summary();
    for (const auto& detail : answer->details()) all += "\n" + detail;
    return std::pair{all, answer->due_unix_ms()};
  };
  REQUIRE(is_ok(hive.set("one", 1).status()));
  const auto first = hive.created(limit_fixture::asking({"one"}));
  REQUIRE(hive.lease_count() == 1);
  const auto second = hive.created(limit_fixture::asking({"api:a", "one"}));
  REQUIRE(is_ok(hive.hold("api", "a", 30'000).status()));
  const auto [text, due] = explain(second);
  CHECK_THAT(text, Catch::Matchers::StartsWith("The limit \"api\", key \"a\" is held until"));
  CHECK_THAT(text, Catch::Contains("Waiting for limit \"one\": 1 of 1 in use."));
  CHECK_THAT(text, Catch::Contains("Task " + to_string(task_id{first}) + " has held it since"));
  CHECK(due == hive.now + 30'000);
  REQUIRE(is_ok(hive.pause("default", true).status()));
  CHECK_THAT(explain(second).first, Catch::Matchers::StartsWith("Its queue \"default\" is paused."));
}

TEST_CASE("a total holds for all keys of a limit together, also when it is set while tasks run") {
  limit_fixture hive;
  const auto set_total = [&](std::uint32_t total) {
    v1::Command command;
    command.mutable_set_limit()->mutable_limit()->set_name("api");
    command.mutable_set_limit()->mutable_limit()->set_max_running(2);
    command.mutable_set_limit()->mutable_limit()->set_total(total);
    REQUIRE(is_ok(hive.apply(std::move(command)).status()));
  };
  for (const char* const key : {"api:a", "api:a", "api:a", "api:b", "api:c", "api:d"})
    hive.created(limit_fixture::asking({key}));
  set_total(0);
  const auto first = hive.leased(hive.worker, 1);
  set_total(3);
  hive.check_tables();
  CHECK(hive.lease_count() == 2);  // another one of a, and one of b
  CHECK(hive.lease_count() == 0);
  hive.check_tables();
  REQUIRE(is_ok(hive.complete(hive.worker, first.front()).status()));
  CHECK(hive.lease_count() == 1);
  set_total(0);
  CHECK(hive.lease_count() == 2);
  hive.check_tables();
  auto large = limit_fixture::asking({"api:a", "api:b"});
  for (auto& use : *large.mutable_limits()) use.set_units(2);
  set_total(3);
  const auto refused = hive.create(large);
  CHECK(to_error(refused.status()).code == errc::invalid_argument);
  CHECK(refused.status().field() == "spec.limits[1].units");
  large.mutable_limits(0)->set_units(1);
  CHECK(is_ok(hive.create(large).status()));
}
