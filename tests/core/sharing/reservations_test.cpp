// Small requests do not starve a large one.
#include <catch2/catch.hpp>
#include <string>

#include "core/machine/commands.hpp"
#include "tests/core/sharing/busy_fixture.hpp"

using namespace hive;
using namespace hive::core;

namespace {

/// A limit of 4 that small tasks of different lengths keep full.
struct crowded_fixture : busy_fixture {
  explicit crowded_fixture(bool is_total = false) {
    add_pool(8);
    REQUIRE(is_ok(set_limit("gpu", is_total ? 0 : 4, is_total ? 4 : 0).status()));
    for (int i = 0; i < 300; ++i)
      created(limited(job("small", 700 + i % 7 * 130 + i), "gpu", 1, is_total ? std::to_string(i) : ""));
    run(500);
  }
  static v1::TaskSpec large(std::int32_t priority = 1) {
    v1::TaskSpec wanted = limited(job("large"), "gpu", 4);
    wanted.set_priority(priority);
    return wanted;
  }
  std::uint64_t reserved_for() {
    rules.flush(tables);
    v1::GetLimitRequest request;
    request.set_name("gpu");
    const auto limit = get_limit(tables, request);
    REQUIRE(limit);
    if (limit->limit().has_total_reservation()) return limit->limit().total_reservation().task_id();
    return limit->keys(0).state().reservation().task_id();
  }
  /// Runs until units are reserved.
  void await_reservation(std::uint64_t task) {
    for (int step = 0; step < 1'200 && reserved_for() == 0; ++step) run(10);
    REQUIRE(reserved_for() == task);
    check_tables();
  }
};

}  // namespace

TEST_CASE("a large request gets the freed units of a limit once small ones have overtaken it for 10 s") {
  const bool is_total = GENERATE(false, true);
  const bool is_array = GENERATE(false, true);
  CAPTURE(is_total, is_array);
  crowded_fixture hive{is_total};
  const auto large = hive.created(is_array ? hive.array_of(hive.large(), 1) : hive.large());
  CHECK_THAT(hive.explain(large), Catch::Contains("may overtake it until it has waited 10s"));
  auto started = hive.run(10'000);
  CHECK(started["large"] == 0);
  CHECK(started["small"] > 30);
  hive.await_reservation(large);
  CHECK_THAT(hive.explain(large), Catch::Contains("Freed units are reserved for task " + to_string(task_id{large})));
  CHECK(hive.run(1'600)["large"] == 1);  // the longest small task
  CHECK(hive.reserved_for() == 0);
  CHECK(hive.run(3'000)["small"] > 6);
  hive.check_tables();
}

TEST_CASE("small requests use what is left beside a reservation, and explain names whom it is for") {
  busy_fixture hive;
  hive.add_pool(8);
  REQUIRE(is_ok(hive.set_limit("gpu", 4, 0, 1'000).status()));
  hive.created(hive.limited(hive.job("long", 60'000), "gpu", 2));
  hive.run(1);
  const auto large = hive.created(hive.limited(hive.job("large"), "gpu", 3));
  hive.run(1'000);
  const auto small = hive.created(hive.limited(hive.job("small", 60'000), "gpu"));
  CHECK(hive.run(5'000).empty());
  CHECK_THAT(hive.explain(small), Catch::Contains("2 of 4 in use. Freed units are reserved for task " +
                                                  to_string(task_id{large}) + ", which needs 3."));
  CHECK(to_error(hive.update(small, v1::TASK_STATE_RUNNING).status()).code == errc::failed_precondition);
  CHECK(hive.node_status().tasks(0).held_up() == 2);
  hive.check_tables();
  CHECK(hive.run(54'000) == busy_fixture::starts{{"large", 1}, {"small", 1}});
}

TEST_CASE("nothing is reserved for a large request that is behind the small ones, or could not start anyway") {
  const std::string reason = GENERATE("lower priority", "no worker", "paused queue", "held label", "another limit");
  CAPTURE(reason);
  crowded_fixture hive;
  auto large = hive.large(reason == "lower priority" ? -1 : 1);
  if (reason == "no worker") large.add_required_capabilities("rare");
  if (reason == "paused queue") large.set_queue("night");
  if (reason == "held label") large.add_labels()->set_key("stop");
  if (reason == "another limit") large = hive.limited(large, "site");
  REQUIRE(is_ok(hive.pause("night", true).status()));
  REQUIRE(is_ok(hive.hold("site", "", 3'600'000).status()));
  v1::Command hold;
  hold.mutable_hold_tasks()->set_name("label:stop=");
  hold.mutable_hold_tasks()->set_is_held(true);
  REQUIRE(is_ok(hive.apply(hold).status()));
  hive.created(large);
  hive.run(9'000);
  for (int step = 0; step < 50; ++step) {
    hive.run(100);
    REQUIRE(hive.running.size() == 4);
  }
  hive.check_tables();
}

TEST_CASE("a reservation ends when its task stops waiting or can no longer start") {
  const std::string change = GENERATE("cancel", "delay", "pause", "lower limit", "no total", "delete");
  CAPTURE(change);
  crowded_fixture hive{/*is_total=*/true};
  hive.created([&] {
    auto holder = hive.limited(hive.job("long", 600'000), "gpu");
    holder.set_priority(2);
    return holder;
  }());
  auto wanted = hive.large();
  wanted.set_queue("night");
  const auto large = hive.created(wanted);
  hive.await_reservation(large);
  v1::Command command;
  if (change == "cancel") hive.cancel(large);
  if (change == "pause") hive.pause("night", true);
  if (change == "lower limit") hive.set_limit("gpu", 0, 3);
  if (change == "no total") hive.set_limit("gpu", 4, 0);
  if (change == "delete") command.mutable_delete_limit()->set_name("gpu");
  if (change == "delay") {
    command.mutable_move_task()->set_task_id(large);
    command.mutable_move_task()->set_delay_ms(60'000);
  }
  if (command.body_case() != v1::Command::BODY_NOT_SET) REQUIRE(is_ok(hive.apply(command).status()));
  hive.check_tables();
  CHECK(hive.run(3'000)["small"] >= 2);
  CHECK(hive.reserved_for() == 0);
  hive.check_tables();
}

TEST_CASE("reserved units go back to small requests while the workers of the large one stay busy") {
  crowded_fixture hive;
  auto wanted = hive.large();
  wanted.set_type("rare");  // only the fixture's own worker fits, and that makes no offer
  hive.await_reservation(hive.created(wanted));
  CHECK(hive.run(10'000)["small"] == 0);
  CHECK(hive.run(8'000)["small"] > 15);
  hive.check_tables();
}

TEST_CASE("two large requests that need the same two limits do not reserve each other into a deadlock") {
  busy_fixture hive;
  hive.add_pool(16);
  for (const std::string name : {"a", "b"}) {
    REQUIRE(is_ok(hive.set_limit(name, 4, 0, 1'000).status()));
    for (int i = 0; i < 100; ++i) hive.created(hive.limited(hive.job("small", 700 + i * 13), name));
  }
  hive.run(1);
  for (const std::uint32_t units : {3U, 4U}) {
    auto large = hive.limited(hive.limited(hive.job("large"), "a", units), "b", 7 - units);
    large.set_priority(1);
    hive.created(large);
  }
  CHECK(hive.run(9'000)["large"] == 2);
  hive.check_tables();
}

TEST_CASE("a task that needs one unit each of two limits is not starved by tasks that need one of them") {
  const std::uint32_t max_running = GENERATE(1U, 3U);
  const bool has_own_worker = GENERATE(false, true);
  CAPTURE(max_running, has_own_worker);
  busy_fixture hive;
  hive.add_pool(16);
  hive.add_pool(1, "rare");
  for (const std::string name : {"a", "b"}) {
    REQUIRE(is_ok(hive.set_limit(name, max_running, 0, 2'000).status()));
    for (int i = 0; i < 60; ++i) hive.created(hive.limited(hive.job("one", 700 + i * 13), name));
    hive.run(331);  // so that the limits are not free at the same time
  }
  auto wanted = hive.limited(hive.limited(hive.job("both"), "a"), "b");
  wanted.set_priority(1);
  if (has_own_worker) wanted.set_type("rare");
  const auto both = hive.created(wanted);
  CHECK(hive.run(1'900)["both"] == 0);
  bool is_explained = false;
  for (int step = 0; step < 300 && hive.status(both).attempt() == 0; ++step) {
    is_explained = is_explained || hive.explain(both).find("are reserved for task") != std::string::npos;
    hive.run(10);
  }
  CHECK(hive.status(both).attempt() == 1);
  CHECK(is_explained);
  hive.check_tables();
}

TEST_CASE("a task that waits for its own key keeps no unit of a shared limit idle") {
  busy_fixture hive;
  hive.add_pool(16);
  REQUIRE(is_ok(hive.set_limit("db", 2, 0, 1'000).status()));
  REQUIRE(is_ok(hive.set_limit("user", 1, 0, 1'000).status()));
  const auto of_user = [&](const std::string& user, std::int64_t run_ms) {
    return hive.limited(hive.limited(hive.job(user, run_ms), "db"), "user", 1, user);
  };
  hive.create_many(of_user("slow", 60'000), 2);
  hive.created(hive.keyed(of_user("slow", 60'000)));
  hive.create_many(of_user("quick", 100), 60);
  CHECK(hive.run(5'000) == busy_fixture::starts{{"slow", 1}, {"quick", 50}});
  hive.check_tables();
}

TEST_CASE("the wait before a reservation is checked") {
  busy_fixture hive;
  REQUIRE(is_ok(hive.set_limit("gpu", 4, 0, 1'000).status()));
  const auto negative = hive.set_limit("gpu", 4, 0, -1).status();
  CHECK(negative.code() == v1::ERROR_CODE_INVALID_ARGUMENT);
  CHECK(negative.field() == "limit.reserve_after_ms");
}
