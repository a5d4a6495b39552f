// What can go before its retention is over, and what the commands leave behind by which it goes.
#include "core/queries/history.hpp"
#include "core/machine/limit_rules.hpp"
#include "tests/core/machine/machine_fixture.hpp"
#include "tests/core/plans/plan_fixture.hpp"

using namespace hive;
using namespace hive::core;
using ids = std::vector<std::uint64_t>;

namespace {

constexpr std::int64_t retention_ms = core_limits{}.retention_ms;
constexpr std::uint64_t any_bytes = 1ULL << 40;
constexpr std::size_t payload_bytes = 10'000;

v1::TaskSpec large_spec() {
  auto spec = machine_fixture::spec();
  spec.set_payload(std::string(payload_bytes, 'x'));
  return spec;
}

struct history_fixture : machine_fixture {
  using machine_fixture::machine_fixture;
  /// Ends `later_ms` after the last one. Tasks that end in the same second are found in the order of their ids.
  void end(std::uint64_t task, std::int64_t later_ms = 1) {
    now += later_ms;
    REQUIRE(is_ok(cancel(task).status()));
  }
  [[nodiscard]] ended_tasks find(std::int64_t before, std::string_view after = {},
                                 std::uint64_t bytes = any_bytes) const {
    return find_ended_tasks(tables, after, {before, retention_ms, bytes});
  }
};

v1::Command limits_command(const core_limits& limits) {
  v1::Command command;
  *command.mutable_set_limits() = set_limits(limits);
  return command;
}

}  // namespace

TEST_CASE("tasks are found in the order of their ends, and what waits, runs or has just ended is not") {
  history_fixture hive;
  const ids made{hive.created(), hive.created(), hive.created(), hive.created(), hive.created()};
  hive.end(made[3], 1'000);
  hive.end(made[0], 1'000);
  hive.end(made[4], 1'000);
  const auto found = hive.find(hive.now);
  CHECK(found.ids == ids{made[3], made[0]});
  CHECK(found.ended_unix_ms == hive.now - 2'000);
  CHECK(found.looked_to.empty());
  CHECK(found.parents.empty());
  CHECK(hive.find(hive.now + 1).ids == ids{made[3], made[0], made[4]});
}

TEST_CASE("a task that was retried counts from its last end") {
  history_fixture hive;
  const ids made{hive.created(), hive.created()};
  hive.end(made[0], 1'000);
  REQUIRE(is_ok(hive.retry(made[0]).status()));
  CHECK(hive.find(hive.now + 1).ids.empty());
  hive.end(made[1], 1'000);
  hive.end(made[0], 1'000);
  CHECK(hive.find(hive.now).ids == ids{made[1]});
  const auto found = hive.find(hive.now + 1);
  CHECK(found.ids == ids{made[1], made[0]});
  CHECK(found.ended_unix_ms == hive.now - 1'000);
}

TEST_CASE("tasks that ended before the retention became longer are found, each once") {
  history_fixture hive;
  const ids made{hive.created(), hive.created()};
  hive.end(made[0]);
  REQUIRE(is_ok(hive.retry(made[0]).status()));
  hive.end(made[0]);
  hive.end(made[1]);
  CHECK(find_ended_tasks(hive.tables, {}, {hive.now + 1, 2 * retention_ms, any_bytes}).ids == made);
}

TEST_CASE("a look goes on where the one before it ended, and says when there is no more") {
  history_fixture hive;
  ids made;
  for (int i = 0; i < 5; ++i) made.push_back(hive.created(large_spec()));
  for (const auto task : made) hive.end(task);
  ids seen;
  std::string after;
  int looks = 0;
  do {
    const auto found = hive.find(hive.now + 1, after, payload_bytes * 3 / 2);
    seen.insert(seen.end(), found.ids.begin(), found.ids.end());
    after = found.looked_to;
    ++looks;
  } while (!after.empty());
  CHECK(seen == made);
  CHECK(looks == 3);
}

TEST_CASE("a look finds 1,000 tasks at most, however small they are") {
  history_fixture hive;
  ids made;
  for (int i = 0; i < 1'001; ++i) made.push_back(hive.created());
  for (const auto task : made) hive.end(task);
  const auto found = hive.find(hive.now + 1);
  CHECK(found.ids.size() == 1'000);
  CHECK(hive.find(hive.now + 1, found.looked_to).ids == ids{made.back()});
}

TEST_CASE("a task counts with its result and its log") {
  history_fixture hive;
  const bool is_log = GENERATE(false, true);
  const std::string text(payload_bytes, 'x');
  const auto worker = hive.registered();
  const ids made{hive.created(), hive.created()};
  REQUIRE(hive.leased(worker, 1) == ids{made[0]});
  auto said = machine_fixture::report(made[0], 1);
  if (is_log) {
    said.mutable_log()->set_data(text);
    REQUIRE(is_ok(hive.say(worker, said).status()));
  }
  said.mutable_completed()->set_result(is_log ? "1" : text);
  REQUIRE(is_ok(hive.say(worker, said).status()));
  hive.end(made[1]);
  CHECK(hive.find(hive.now + 1, {}, payload_bytes).ids == ids{made[0]});
  CHECK(hive.find(hive.now + 1, {}, 2 * payload_bytes).ids == made);
}

TEST_CASE("an array counts with its items, and is named until it is erased") {
  history_fixture hive;
  const auto worker = hive.registered();
  auto spec = machine_fixture::spec();
  spec.mutable_fan_out()->set_range_first(1);
  spec.mutable_fan_out()->set_range_last(20);
  const auto array = hive.created(spec);
  large_work largest;
  for (const auto item : hive.leased(worker, 20)) {
    largest = find_largest_work(hive.tables);
    auto said = machine_fixture::report(item, 1);
    said.mutable_completed()->set_result(std::string(payload_bytes, 'x'));
    REQUIRE(is_ok(hive.say(worker, said).status()));
  }
  CHECK(largest.task_id == array);
  CHECK(largest.bytes == Approx(19 * payload_bytes).epsilon(0.15));
  CHECK_FALSE(largest.has_ended);
  CHECK(find_largest_work(hive.tables).has_ended);
  const auto other = hive.created();
  hive.end(other);
  const auto found = hive.find(hive.now + 1, {}, 19 * payload_bytes);
  CHECK(found.ids == ids{array});
  REQUIRE(found.parents.size() == 1);
  CHECK(is_being_erased(hive.tables, found.parents[0]));
  CHECK(hive.find(hive.now + 1, {}, 25 * payload_bytes).ids == ids{array, other});
  REQUIRE(is_ok(hive.purge(array).status()));
  while (hive.tick().count() > 0) continue;
  CHECK_FALSE(is_being_erased(hive.tables, found.parents[0]));
}

TEST_CASE("a plan counts with its steps, and is named until it is erased") {
  core_limits limits;
  limits.purge_batch_max = 10;
  plan_fixture on(limits);
  const auto find = [&](std::uint64_t bytes) {
    return find_ended_tasks(on.tables.inner, {}, {on.now + 1, retention_ms, bytes});
  };
  const auto end_plan = [&] {
    ++on.now;
    on.cancel();
    on.tick_all();
  };
  auto document = plan_fixture::document(plan_fixture::fork_join(50));
  for (auto& step : *document.mutable_steps()) step.mutable_task()->set_payload(std::string(payload_bytes, 'x'));
  const std::uint64_t large = on.create(document);
  CHECK(find(any_bytes).ids.empty());
  CHECK(find_largest_work(on.tables.inner).task_id == large);
  end_plan();
  const std::uint64_t small = on.create(plan_fixture::document({{"a"}}));
  end_plan();
  CHECK(find(50 * payload_bytes).ids == ids{large});
  CHECK(find(60 * payload_bytes).ids == ids{large, small});
  CHECK(find(any_bytes).parents == ids{large, small});
  on.plan = large;
  REQUIRE(is_ok(on.purge().status()));
  CHECK(is_being_erased(on.tables.inner, large));
  CHECK(find(any_bytes).ids == ids{small});
  on.tick_all();
  CHECK_FALSE(is_being_erased(on.tables.inner, large));
}

TEST_CASE("a plan whose bytes are in a few of its steps is measured") {
  plan_fixture on;
  auto document = plan_fixture::document(plan_fixture::fork_join(200));
  for (int i = 1; i <= 10; ++i) document.mutable_steps(i)->mutable_task()->set_payload(std::string(50'000, 'x'));
  const std::uint64_t plan = on.create(document);
  const large_work largest = find_largest_work(on.tables.inner);
  CHECK(largest.task_id == plan);
  CHECK(largest.bytes == Approx(550'000).epsilon(0.1));
}

TEST_CASE("a task that is purged by a command takes the timer of its retention with it") {
  history_fixture hive;
  const auto task = hive.created();
  const auto timers = hive.tables.size(table::timer);
  hive.end(task);
  CHECK(hive.tables.size(table::timer) == timers + 1);
  REQUIRE(is_ok(hive.purge(task).status()));
  CHECK(hive.tables.size(table::timer) == timers);
}

TEST_CASE("events beyond a lower limit go at once, and the newest stay") {
  core_limits limits;
  history_fixture hive(limits);
  for (int i = 0; i < 3'000; ++i) {
    ++hive.now;
    hive.publish("x");
  }
  hive.rules.flush(hive.tables);
  CHECK(events_since(hive.tables, hive.now).count() == 1);
  CHECK(events_since(hive.tables, hive.now - 999).first == 2'001);
  CHECK(events_since(hive.tables, 0).count() == 3'000);
  CHECK(events_since(hive.tables, hive.now + 1).count() == 0);
  limits.events_max = 1'000;
  REQUIRE(is_ok(hive.apply(limits_command(limits)).status()));
  CHECK(hive.tick().count() == 1);
  CHECK(stored_events(hive.tables).count() == 1'000);
  CHECK(events_since(hive.tables, 0).first == 2'001);
  CHECK(events_since(memory_tables{}, 0).count() == 0);
}
