#include "actors/context/log_time.hpp"

#include "tests/actors/fixture.hpp"

namespace hive {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using test::node_fixture;

constexpr std::int64_t day_ms = 24LL * 3'600'000;

struct clock_fixture : node_fixture {
  /// A task that becomes ready after `ms` of the log's time.
  std::uint64_t create_later(std::int64_t ms) {
    v1::CreateTasksRequest request;
    request.add_specs()->set_type("later");
    request.mutable_specs(0)->set_not_before_unix_ms(log_now_unix_ms(*context) + ms);
    const auto created = ask<v1::CreateTasksResponse>(tasks(), request);
    REQUIRE(created);
    return created->items(0).task_id();
  }
  [[nodiscard]] v1::TaskState state_of(std::uint64_t task) { return get(task).status().state(); }
  [[nodiscard]] std::int64_t ahead_ms() const { return context->time->clock_ahead_ms(read_clocks(*context)); }
};

}  // namespace

TEST_CASE_METHOD(clock_fixture, "a node without a cluster knows the log's time before its writer has run") {
  auto started = node_runtime::start(system, context, false);
  REQUIRE(started);
  runtime = std::move(*started);
  CHECK(log_now_unix_ms(*context) == now_unix_ms());
}

TEST_CASE_METHOD(clock_fixture, "one command while the clock is a day ahead stops no timer") {
  start();
  const auto waiting = create_later(2'000);
  wall_shift_ms = GENERATE(as<std::int64_t>{}, day_ms, -day_ms);
  create(1);
  wall_shift_ms = 0;
  const auto later = create_later(4'000);
  advance(milliseconds(2'500));
  CHECK(state_of(waiting) == v1::TASK_STATE_QUEUED);
  CHECK(state_of(later) == v1::TASK_STATE_SCHEDULED);
  advance(milliseconds(2'000));
  CHECK(state_of(later) == v1::TASK_STATE_QUEUED);
  CHECK(std::abs(get(later).status().created_unix_ms() - now_unix_ms()) < 10'000);
}

TEST_CASE_METHOD(clock_fixture,
                 "a node that is started anew while the log is a day ahead of its clock goes on with the log") {
  wall_shift_ms = day_ms;
  start();
  create(1);
  const auto waiting = create_later(15'000);
  wall_shift_ms = 0;
  restart();
  CHECK(ahead_ms() < -day_ms + 1'000);
  const auto later = create_later(2'000);
  advance(milliseconds(2'500));
  CHECK(state_of(later) == v1::TASK_STATE_QUEUED);
  // Starts that follow each other closely hold no timer up for good, although nothing else happens.
  for (int i = 0; i < 2; ++i) {
    advance(seconds(11));
    restart();
  }
  CHECK(state_of(waiting) == v1::TASK_STATE_QUEUED);
  check_tables();
}

TEST_CASE_METHOD(clock_fixture, "a clock that stays ahead is believed after a minute, and no history is lost by it") {
  context->limits.retention_ms = 120'000;
  start();
  const auto ended = create(1).items(0).task_id();
  v1::CancelTasksRequest cancel;
  cancel.add_task_ids(ended);
  REQUIRE(ask<v1::CancelTasksResponse>(tasks(), cancel));
  const auto waiting = create_later(day_ms / 2);
  wall_shift_ms = day_ms;
  advance(seconds(50));
  CHECK(ahead_ms() > day_ms - 1'000);
  CHECK(state_of(waiting) == v1::TASK_STATE_SCHEDULED);
  advance(seconds(40));
  CHECK(std::abs(ahead_ms()) < 1'000);
  CHECK(state_of(waiting) == v1::TASK_STATE_QUEUED);
  advance(seconds(25));
  CHECK(state_of(ended) == v1::TASK_STATE_CANCELED);
  advance(seconds(10));
  v1::GetTasksRequest request;
  request.add_task_ids(ended);
  const auto gone = ask<v1::GetTasksResponse>(tasks(), request);
  REQUIRE(gone);
  CHECK(gone->items(0).status().code() == v1::ERROR_CODE_NOT_FOUND);
}

TEST_CASE_METHOD(clock_fixture, "time that a node was down counts for timers, and not against its history") {
  context->limits.retention_ms = 60'000;
  start();
  const auto ended = create(1).items(0).task_id();
  v1::CancelTasksRequest cancel;
  cancel.add_task_ids(ended);
  REQUIRE(ask<v1::CancelTasksResponse>(tasks(), cancel));
  const auto waiting = create_later(day_ms / 2);
  wall_shift_ms = day_ms;
  restart();
  CHECK(std::abs(ahead_ms()) < 1'000);
  advance(seconds(50));
  CHECK(state_of(waiting) == v1::TASK_STATE_QUEUED);
  CHECK(state_of(ended) == v1::TASK_STATE_CANCELED);
}

TEST_CASE("the members' median counts, not a clock that alone is wrong") {
  log_time time;
  const std::int64_t now = 1'700'000'000'000;
  time.hear(2, now - 300, {now, 1'000});
  time.hear(3, now - 100, {now, 1'000});
  CHECK(time.skew_ms(2, {now + 50, 1'050}) == -300);
  CHECK(time.skew_ms(4, {now, 1'000}) == 0);
  SECTION("of three the one in the middle") { time.lead(now - 5'000, {now + day_ms, 1'000}); }
  SECTION("of two the lower one") {
    time.keep({3});
    time.lead(now - 5'000, {now + day_ms, 1'000});
  }
  CHECK(time.now_unix_ms({now + day_ms, 1'000}) == now - 100);
  for (int s = 1; s <= 55; ++s) time.now_unix_ms({now + day_ms + s * 1'000, 1'000 + s * 1'000});
  CHECK(time.now_unix_ms({now + day_ms + 55'000, 56'000}) == now - 100 + 55'000);
  CHECK(time.gap_ms() == 0);
}

TEST_CASE("a gap is kept until it is noted, also by one that does not lead any more") {
  log_time time;
  const std::int64_t now = 1'700'000'000'000;
  time.observe(now - day_ms, {now, 0});
  CHECK(time.now_unix_ms({now, 500}) == now - day_ms + 500);
  time.lead(now - day_ms, {now + 1'000, 1'000});
  CHECK(time.gap_ms() == day_ms);
  time.lead(now - day_ms, {now + 1'000, 1'000});
  CHECK(time.gap_ms() == day_ms);
  // Its time is ahead now, whoever leads next.
  time.follow();
  time.lead(now - day_ms, {now + 1'000, 1'000});
  CHECK(time.gap_ms() == day_ms);
  time.gap_noted(day_ms);
  CHECK(time.gap_ms() == 0);
  time.follow();
  CHECK(time.now_unix_ms({now + day_ms, 61'000'000}) == now + 61'000'000);
}

TEST_CASE_METHOD(clock_fixture, "a worker's clock that is wrong shows in its record") {
  start();
  const auto worker = connect_worker("w", 1);
  v1::HeartbeatRequest request;
  request.set_worker_id(worker.id());
  request.set_session(worker.session());
  request.set_wall_unix_ms(now_unix_ms() - 7'000);
  REQUIRE(ask_as<v1::HeartbeatResponse>(worker.actor, registry(), request));
  v1::GetWorkerRequest get_worker;
  get_worker.set_worker_id(worker.id());
  const auto shown = ask<v1::GetWorkerResponse>(registry(), get_worker);
  REQUIRE(shown);
  CHECK(shown->worker().clock_skew_ms() == -7'000);
}

}  // namespace hive
