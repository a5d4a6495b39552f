// With a serial key that lasts while waiting, a task starts after the key's previous holder has ended.
#include <catch2/catch.hpp>

#include "core/tables/content_hash.hpp"
#include "tests/core/workflows/workflow_fixture.hpp"

namespace hive::core {
namespace {

struct serial_key_fixture : workflow_fixture {
  static v1::TaskSpec serial(v1::Unique::OnConflict on_conflict = v1::Unique::RETURN) {
    v1::TaskSpec spec = of_type("flow");
    spec.mutable_unique()->set_key("index");
    spec.mutable_unique()->set_lasting(v1::Unique::WAITING);
    spec.mutable_unique()->set_on_conflict(on_conflict);
    spec.mutable_unique()->set_is_serial(true);
    return spec;
  }
  std::uint64_t submit(const v1::TaskSpec& spec = serial()) {
    v1::Command command;
    *command.mutable_create_task()->mutable_spec() = spec;
    return applied(std::move(command)).id();
  }
  std::uint64_t submit_and_start(const v1::TaskSpec& spec = serial()) {
    const auto id = submit(spec);
    REQUIRE(start_all() == task_ids{id});
    return id;
  }
  void expect_behind(std::uint64_t id, std::uint64_t before) {
    CHECK(task(id).reason() == v1::REASON_PREVIOUS_HOLDER);
    CHECK(task(id).after_task_id() == before);
    expect_consistent();
  }
};

TEST_CASE_METHOD(serial_key_fixture, "the next task of a serial key waits until the previous holder has ended") {
  const auto first = submit_and_start();
  SECTION("while it runs") {}
  SECTION("between two attempts") { give_up(first, 0, /*is_retryable=*/true); }
  SECTION("while it is suspended") {
    open_wait(first, sleep_named("nap"), 500);
    suspend(first, {sleep_named("nap")});
  }
  SECTION("while it is parked") {
    do_step(first, "read");
    sent(first, bug());
  }
  const auto second = submit();
  CHECK(submit() == second);
  expect_behind(second, first);
  CHECK_THAT(explanation(second), Catch::Contains("Waiting for task " + to_string(task_id{first}) + " to end"));
  const bool is_held_now = is_held(task(first).state());
  pass(2'000);
  CHECK(start_all() == (is_held_now ? task_ids{} : task_ids{first}));
  finish(first);
  CHECK(start_all() == task_ids{second});
  const auto third = submit();
  expect_behind(third, second);
  give_up(second);
  CHECK(start_all() == task_ids{third});
  finish(third);
  CHECK(tables.size(table::unique) == 0);
}

TEST_CASE_METHOD(serial_key_fixture, "two tasks of a key overlap only if neither is serial") {
  const bool is_first_serial = GENERATE(false, true);
  const bool is_second_serial = GENERATE(false, true);
  v1::TaskSpec spec = serial();
  spec.mutable_unique()->set_is_serial(is_first_serial);
  submit_and_start(spec);
  spec.mutable_unique()->set_is_serial(is_second_serial);
  submit(spec);
  CHECK(start_all().empty() == (is_first_serial || is_second_serial));
}

TEST_CASE_METHOD(serial_key_fixture, "a task that takes the place of a waiting one also waits, and keeps its delay") {
  const auto first = submit_and_start();
  const auto second = submit();
  v1::TaskSpec spec = serial(GENERATE(v1::Unique::REPLACE, v1::Unique::RESTART));
  spec.set_delay_ms(500);
  SECTION("directly") {}
  SECTION("after a cancel and a purge") {
    cancel_task(second);
    REQUIRE(is_ok(purge_task(second).status()));
  }
  const auto third = submit(spec);
  expect_behind(third, first);
  CHECK_FALSE(task(first).cancel_requested());
  finish(first);
  CHECK(start_all().empty());
  pass(500);
  CHECK(start_all() == task_ids{third});
}

TEST_CASE_METHOD(serial_key_fixture, "tasks whose serial key has expired form a line, which a cancel closes up") {
  v1::TaskSpec spec = serial();
  spec.mutable_unique()->set_for_ms(10);
  task_ids line{submit_and_start(spec)};
  for (int more = 0; more < 3; ++more) {
    pass(10);
    line.push_back(submit(spec));
  }
  expect_behind(line[3], line[2]);
  cancel_task(line[1]);
  cancel_task(line[3]);
  expect_behind(line[2], line[0]);
  expect_behind(submit(), line[2]);
  CHECK(start_all().empty());
  finish(line[0]);
  CHECK(start_all() == task_ids{line[2]});
}

TEST_CASE_METHOD(serial_key_fixture, "an old holder of a serial key cannot be retried until the newer one has ended") {
  const auto first = submit_and_start();
  give_up(first);
  const auto second = submit_and_start();
  CHECK(code_of(retry_task(first)) == errc::already_exists);
  finish(second);
  REQUIRE(is_ok(retry_task(first).status()));
  REQUIRE(start_all() == task_ids{first});
  expect_behind(submit(), first);
}

TEST_CASE_METHOD(serial_key_fixture, "an array frees a serial key when it starts, and holds any other to its end") {
  v1::TaskSpec spec = serial();
  fan_out(spec, 1, 0);
  SECTION("serial") {
    const auto first = submit(spec);
    const auto second = submit(spec);
    expect_behind(second, first);
    CHECK(submit(spec) == second);
    finish(start_all().at(0));
    CHECK(start_all().size() == 1);
    expect_behind(submit(spec), second);
  }
  SECTION("not serial") {
    spec.mutable_unique()->clear_is_serial();
    const auto first = submit(spec);
    REQUIRE(start_all().size() == 1);
    CHECK(submit(spec) == first);
  }
}

TEST_CASE_METHOD(serial_key_fixture, "only a detached child can follow a task above it that has its serial key") {
  const auto holder = submit_and_start();
  std::uint64_t caller = holder;
  if (GENERATE(false, true)) {
    caller = call(holder, of_type("t")).child_task_id();
    REQUIRE(start_all() == task_ids{caller});
  }
  const v1::JournalEntry refused = call(caller, serial());
  CHECK(refused.outcome() == v1::JournalEntry::OUTCOME_FAILED);
  CHECK_THAT(refused.message(), Catch::Contains("detach the child"));
  const auto next = call(caller, serial(), 2, /*detaches=*/true).child_task_id();
  expect_behind(next, holder);
  finish(holder);
  CHECK(start_all() == task_ids{next});
}

TEST_CASE_METHOD(serial_key_fixture, "a submit never merges into a child, and each call gets a child of its own") {
  const auto holder = submit_and_start();
  const auto caller = run(of_type("t"));
  const auto other = run(of_type("t"));
  const auto first = call(caller, serial()).child_task_id();
  const auto second = call(other, serial()).child_task_id();
  const auto plain = submit();
  expect_behind(second, first);
  expect_behind(plain, second);
  CHECK(submit() == plain);
  finish(other);
  pass(0);
  CHECK(task(second).state() == v1::TASK_STATE_CANCELED);
  finish(holder);
  REQUIRE(start_all() == task_ids{first});
  finish(first);
  CHECK(start_all() == task_ids{plain});
}

TEST_CASE_METHOD(serial_key_fixture, "a submit that merges into a child by another kind of key gets a warning") {
  v1::Command command;
  v1::TaskSpec& spec = *command.mutable_create_task()->mutable_spec() = serial();
  spec.mutable_unique()->clear_is_serial();
  const bool is_detached = GENERATE(false, true);
  const auto child = call(run(of_type("t")), spec, 1, is_detached).child_task_id();
  const v1::Outcome merged = applied(command);
  CHECK(merged.id() == child);
  CHECK((merged.warning().find("a child that is canceled") == std::string::npos) == is_detached);
}

TEST_CASE("a request keeps its idempotency hash when its unique key becomes serial") {
  v1::TaskSpec spec = serial_key_fixture::serial();
  const std::uint64_t hash = content_hash_of(spec, {});
  spec.mutable_unique()->clear_is_serial();
  CHECK(content_hash_of(spec, {}) == hash);
}

}  // namespace
}  // namespace hive::core
