// Changes of all tasks that a filter finds.
#include <catch2/catch.hpp>
#include <string>

#include "core/queries/queries.hpp"
#include "tests/core/admission/limit_fixture.hpp"

using namespace hive;
using namespace hive::core;

namespace {

struct bulk_fixture : limit_fixture {
  std::uint64_t created_with_key(v1::Unique::OnConflict on_conflict) {
    v1::TaskSpec keyed = spec();
    keyed.mutable_unique()->set_key("price");
    keyed.mutable_unique()->set_lasting(v1::Unique::ACTIVE);
    keyed.mutable_unique()->set_on_conflict(on_conflict);
    return created(keyed);
  }
  std::uint64_t failed_with_key(v1::Unique::OnConflict on_conflict) {
    const auto id = created_with_key(on_conflict);
    REQUIRE(leased(worker) == std::vector{id});
    REQUIRE(is_ok(fail(worker, id, 1, /*is_retryable=*/false).status()));
    return id;
  }
  /// Runs the change after a dry run, which must have the same counts.
  v1::BulkChange run_as_promised(v1::BulkChange wanted) {
    wanted.set_is_dry_run(true);
    const v1::BulkChange promised = run(wanted);
    wanted.set_is_dry_run(false);
    v1::BulkChange done = run(wanted);
    CHECK(promised.changed() == done.changed());
    CHECK(promised.refused() == done.refused());
    return done;
  }
  static v1::BulkChange change(v1::BulkChange::Action action, const std::string& type = "analysis") {
    v1::BulkChange made;
    made.set_action(action);
    made.mutable_filter()->set_type(type);
    return made;
  }
  v1::Outcome start(const v1::BulkChange& wanted) {
    v1::Command command;
    *command.mutable_start_bulk_change()->mutable_change() = wanted;
    command.set_by("user carol");
    return apply(std::move(command));
  }
  v1::Outcome stop(std::uint64_t id) {
    v1::Command command;
    command.mutable_stop_bulk_change()->set_id(id);
    return apply(std::move(command));
  }
  [[nodiscard]] v1::BulkChange found(std::uint64_t id) const {
    v1::GetBulkChangeRequest request;
    request.set_id(id);
    const auto answer = get_bulk_change(tables, request);
    REQUIRE(answer);
    return answer->change();
  }
  /// Ticks until it has ended.
  v1::BulkChange run(const v1::BulkChange& wanted) {
    const auto started = start(wanted);
    REQUIRE(is_ok(started.status()));
    for (int i = 0; i < 1000; ++i) {
      REQUIRE(is_ok(tick().status()));
      if (found(started.bulk_change().id()).ended_unix_ms() != 0) break;
    }
    return found(started.bulk_change().id());
  }
};

}  // namespace

TEST_CASE("a bulk change is made by and by, of what was there when it began") {
  bulk_fixture hive;
  for (int i = 0; i < 1'200; ++i) hive.created();
  const auto other = hive.created(bulk_fixture::spec("report"));
  const auto started = hive.start(bulk_fixture::change(v1::BulkChange::ACTION_CANCEL));
  REQUIRE(is_ok(started.status()));
  const auto id = started.bulk_change().id();
  const auto later = hive.created();
  REQUIRE(is_ok(hive.tick().status()));
  CHECK(hive.found(id).changed() == 500);
  CHECK(hive.found(id).ended_unix_ms() == 0);
  for (int i = 0; i < 3; ++i) REQUIRE(is_ok(hive.tick().status()));
  const auto ended = hive.found(id);
  CHECK(ended.changed() == 1'200);
  CHECK(ended.looked_at() == 1'201);
  CHECK(ended.ended_unix_ms() == hive.now);
  CHECK(hive.status(other).state() == v1::TASK_STATE_QUEUED);
  CHECK(hive.status(later).state() == v1::TASK_STATE_QUEUED);
  hive.check_tables();
}

TEST_CASE("a dry run changes nothing, a refusal says why, and events say who asked") {
  bulk_fixture hive;
  const auto first = hive.created();
  hive.created();
  auto wanted = bulk_fixture::change(v1::BulkChange::ACTION_CANCEL);
  wanted.set_is_dry_run(true);
  CHECK(hive.run(wanted).changed() == 2);
  CHECK(hive.status(first).state() == v1::TASK_STATE_QUEUED);
  wanted.set_is_dry_run(false);
  REQUIRE(is_ok(hive.start(wanted).status()));
  REQUIRE(is_ok(hive.tick().status()));
  REQUIRE_FALSE(hive.out.events.empty());
  CHECK(hive.out.events.front().task().name() == "task.canceled");
  CHECK(hive.out.events.front().by() == "user carol");

  auto array = bulk_fixture::spec();
  array.mutable_fan_out()->set_range_first(1);
  array.mutable_fan_out()->set_range_last(5);
  const auto of_items = hive.created(array);
  auto move = bulk_fixture::change(v1::BulkChange::ACTION_MOVE);
  move.set_priority(5);
  CHECK(hive.run(move).changed() == 1);
  CHECK(hive.status(of_items).priority() == 5);
  move.set_delay_ms(1'000);
  const auto moved = hive.run(move);
  CHECK(moved.refused() == 1);
  REQUIRE(moved.refusals_size() == 1);
  CHECK_THAT(moved.refusals(0).message(), Catch::Contains("cannot delay an array that has started"));
  CHECK(hive.run(bulk_fixture::change(v1::BulkChange::ACTION_RETRY)).changed() == 2);
  CHECK(hive.status(first).state() == v1::TASK_STATE_QUEUED);
  CHECK(hive.run(bulk_fixture::change(v1::BulkChange::ACTION_CANCEL)).changed() == 3);
  CHECK(hive.run(bulk_fixture::change(v1::BulkChange::ACTION_PURGE)).changed() == 3);
  CHECK_FALSE(hive.has_task(first));
  hive.check_tables();
}

TEST_CASE("a bulk change keeps to its rate, and can be stopped") {
  bulk_fixture hive;
  for (int i = 0; i < 100; ++i) hive.created();
  auto wanted = bulk_fixture::change(v1::BulkChange::ACTION_CANCEL);
  wanted.set_rate(10);
  const auto id = hive.start(wanted).bulk_change().id();
  for (int second = 1; second <= 3; ++second) {
    REQUIRE(is_ok(hive.tick().status()));
    REQUIRE(is_ok(hive.tick().status()));
    CHECK(hive.found(id).changed() == static_cast<std::uint64_t>(10 * second));
    hive.now += 1'000;
  }
  REQUIRE(is_ok(hive.stop(id).status()));
  CHECK(hive.stop(id).is_replay());
  REQUIRE(is_ok(hive.tick().status()));
  CHECK(hive.found(id).changed() == 30);
  CHECK(hive.found(id).is_stopped());
  CHECK(to_error(hive.stop(id + 1).status()).code == errc::not_found);
}

TEST_CASE("a bulk change that has ended is forgotten after a day, and its number is not given again") {
  bulk_fixture hive;
  hive.created();
  const auto first = hive.run(bulk_fixture::change(v1::BulkChange::ACTION_CANCEL)).id();
  const auto second = hive.run(bulk_fixture::change(v1::BulkChange::ACTION_CANCEL)).id();
  CHECK(second == first + 1);
  hive.now += 24LL * 3600 * 1000 + 1;
  REQUIRE(is_ok(hive.tick().status()));
  const auto left = list_bulk_changes(hive.tables, {});
  REQUIRE(left);
  REQUIRE(left->changes_size() == 1);
  CHECK(left->changes(0).id() == second);
  CHECK(hive.start(bulk_fixture::change(v1::BulkChange::ACTION_CANCEL)).bulk_change().id() == second + 1);
}

TEST_CASE("a bulk change that says too little or too much is refused by the field") {
  bulk_fixture hive;
  const auto field_of = [&](const std::function<void(v1::BulkChange&)>& alter) {
    auto wanted = bulk_fixture::change(v1::BulkChange::ACTION_CANCEL);
    alter(wanted);
    const auto refused = hive.start(wanted);
    CHECK(to_error(refused.status()).code == errc::invalid_argument);
    return refused.status().field();
  };
  using change = v1::BulkChange;
  CHECK(field_of([](change& one) { one.clear_action(); }) == "change.action");
  CHECK(field_of([](change& one) { one.clear_filter(); }) == "change.filter");
  CHECK(field_of([](change& one) { one.mutable_filter()->set_array_id(5); }) == "change.filter.array_id");
  CHECK(field_of([](change& one) { one.mutable_filter()->add_states(v1::TASK_STATE_UNSPECIFIED); }) ==
        "change.filter.states[0]");
  CHECK(field_of([](change& one) { one.set_grace_ms(-1); }) == "change.grace_ms");
  CHECK(field_of([](change& one) { one.set_rate(2'000'000); }) == "change.rate");
  CHECK(field_of([](change& one) { one.set_priority(1); }) == "change.queue");
  CHECK(field_of([](change& one) { one.set_action(change::ACTION_MOVE); }) == "change.queue");
  auto of_plan = bulk_fixture::change(v1::BulkChange::ACTION_CANCEL);
  of_plan.mutable_filter()->set_plan_id(7);
  CHECK(to_error(hive.start(of_plan).status()).code == errc::not_found);
  for (int i = 0; i < 100; ++i) {
    REQUIRE(is_ok(hive.start(bulk_fixture::change(v1::BulkChange::ACTION_CANCEL)).status()));
  }
  CHECK(to_error(hive.start(bulk_fixture::change(v1::BulkChange::ACTION_CANCEL)).status()).code ==
        errc::resource_exhausted);
}

TEST_CASE("a dry run does not keep to a rate, and of what has ended the newest 1,000 are kept") {
  bulk_fixture hive;
  for (int i = 0; i < 300; ++i) hive.created();
  auto wanted = bulk_fixture::change(v1::BulkChange::ACTION_CANCEL);
  wanted.set_is_dry_run(true);
  wanted.set_rate(1);
  const auto first = hive.start(wanted).bulk_change().id();
  REQUIRE(is_ok(hive.tick().status()));
  REQUIRE(is_ok(hive.tick().status()));
  CHECK(hive.found(first).changed() == 300);
  CHECK(hive.found(first).ended_unix_ms() != 0);
  wanted.mutable_filter()->set_type("none");
  for (int i = 0; i < 1'000; ++i) CHECK(hive.run(wanted).ended_unix_ms() != 0);
  hive.rules.flush(hive.tables);
  CHECK(hive.tables.size(table::bulk_change) == 1'000);
  v1::GetBulkChangeRequest request;
  request.set_id(first);
  CHECK_FALSE(get_bulk_change(hive.tables, request));
}

TEST_CASE("a dry run refuses the tasks that the bulk change refuses") {
  const auto action = GENERATE(v1::BulkChange::ACTION_CANCEL, v1::BulkChange::ACTION_RETRY,
                               v1::BulkChange::ACTION_PURGE, v1::BulkChange::ACTION_MOVE);
  CAPTURE(action);
  bulk_fixture hive;
  hive.failed_with_key(v1::Unique::RETURN);
  hive.created();
  auto wanted = bulk_fixture::change(action);
  wanted.mutable_filter()->add_states(v1::TASK_STATE_FAILED);
  wanted.mutable_filter()->add_states(v1::TASK_STATE_QUEUED);
  if (action == v1::BulkChange::ACTION_MOVE) wanted.set_queue("night");
  const auto done = hive.run_as_promised(wanted);
  CHECK(done.changed() == 1);
  CHECK(done.refused() == 1);
}

TEST_CASE("the dry run of a bulk retry gives a unique key to only one task") {
  bulk_fixture hive;
  hive.failed_with_key(v1::Unique::RETURN);
  hive.failed_with_key(v1::Unique::RETURN);
  CHECK(hive.run_as_promised(bulk_fixture::change(v1::BulkChange::ACTION_RETRY)).changed() == 1);
  CHECK(hive.run_as_promised(bulk_fixture::change(v1::BulkChange::ACTION_RETRY)).changed() == 0);
}

TEST_CASE("a dry run remembers a unique key from one tick to the next, and forgets it at its end") {
  constexpr int tasks_per_tick = 500;
  bulk_fixture hive;
  for (int i = 0; i <= tasks_per_tick; ++i) hive.cancel(hive.created_with_key(v1::Unique::RETURN));
  auto wanted = bulk_fixture::change(v1::BulkChange::ACTION_RETRY);
  wanted.set_is_dry_run(true);
  CHECK(hive.run(wanted).changed() == 1);
  CHECK(hive.run(wanted).changed() == 1);
  hive.check_tables();
  CHECK(hive.tables.size(table::tried_key) == 0);
}

TEST_CASE("a dry run that has tried many unique keys erases them in later ticks") {
  bulk_fixture hive;
  v1::TaskSpec keyed = bulk_fixture::spec();
  keyed.mutable_unique()->set_lasting(v1::Unique::ACTIVE);
  keyed.mutable_unique()->set_on_conflict(v1::Unique::RETURN);
  for (int i = 0; i < 1'100; ++i) {
    keyed.mutable_unique()->set_key(std::to_string(i));
    hive.cancel(hive.created(keyed));
  }
  auto wanted = bulk_fixture::change(v1::BulkChange::ACTION_RETRY);
  wanted.set_is_dry_run(true);
  CHECK(hive.run(wanted).changed() == 1'100);
  hive.check_tables();
  for (int i = 0; i < 2; ++i) REQUIRE(is_ok(hive.tick().status()));
  CHECK(hive.tables.size(table::tried_key) == 0);
}

TEST_CASE("a bulk retry does not revive a task that a newer one has replaced") {
  const auto on_conflict = GENERATE(v1::Unique::REPLACE, v1::Unique::RESTART);
  const bool had_failed = GENERATE(false, true);
  bulk_fixture hive;
  const auto older = had_failed ? hive.failed_with_key(on_conflict) : hive.created_with_key(v1::Unique::RETURN);
  const auto newest = hive.failed_with_key(on_conflict);
  CHECK(hive.run(bulk_fixture::change(v1::BulkChange::ACTION_RETRY)).changed() == 1);
  CHECK(hive.status(newest).state() == v1::TASK_STATE_QUEUED);
  CHECK(hive.status(older).state() != v1::TASK_STATE_QUEUED);
  hive.check_tables();
}

TEST_CASE("a bulk retry revives only the newest task of a serial key") {
  bulk_fixture hive;
  v1::TaskSpec serial = hive.spec();
  serial.mutable_unique()->set_key("index");
  serial.mutable_unique()->set_lasting(v1::Unique::WAITING);
  serial.mutable_unique()->set_on_conflict(v1::Unique::RETURN);
  serial.mutable_unique()->set_is_serial(true);
  std::uint64_t newest = 0;
  for (int i = 0; i < 2; ++i) {
    newest = hive.created(serial);
    REQUIRE(hive.leased(hive.worker) == std::vector{newest});
    REQUIRE(is_ok(hive.fail(hive.worker, newest, 1, /*is_retryable=*/false).status()));
  }
  CHECK(hive.run(bulk_fixture::change(v1::BulkChange::ACTION_RETRY)).changed() == 1);
  CHECK(hive.status(newest).state() == v1::TASK_STATE_QUEUED);
  hive.check_tables();
}

TEST_CASE("after its successor is purged, a replaced task can be retried by its id but not in bulk") {
  bulk_fixture hive;
  const auto older = hive.failed_with_key(v1::Unique::REPLACE);
  REQUIRE(is_ok(hive.purge(hive.failed_with_key(v1::Unique::REPLACE)).status()));
  const auto done = hive.run_as_promised(bulk_fixture::change(v1::BulkChange::ACTION_RETRY));
  REQUIRE(done.refused() == 1);
  CHECK_THAT(done.refusals(0).message(), Catch::Contains("a newer task has replaced it"));
  CHECK(is_ok(hive.retry(older).status()));
  REQUIRE(is_ok(hive.cancel(older).status()));
  REQUIRE(is_ok(hive.purge(older).status()));
  hive.check_tables();
  CHECK(hive.tables.size(table::replaced) == 0);
  CHECK(hive.tables.size(table::newest_holder) == 0);
}
