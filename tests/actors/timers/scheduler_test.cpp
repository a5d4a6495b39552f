// Who fires schedules, and when: in virtual time.
#include <algorithm>

#include "tests/actors/fixture.hpp"
#include "tests/actors/timers/schedule_scene.hpp"

using namespace hive;
using namespace hive::test;
using std::chrono::milliseconds;

namespace {

constexpr std::int64_t hour_ms = 3'600'000;

struct schedule_fixture : node_fixture {
  [[nodiscard]] plan_supervisor_actor plans() const {
    return of<plan_supervisor_actor>(runtime->directory().plan_supervisor);
  }
  v1::SetScheduleResponse set(const v1::SetScheduleRequest& request) {
    auto answer = ask<v1::SetScheduleResponse>(plans(), request);
    if (!answer) FAIL(to_string(answer.failure()));
    return *answer;
  }
  v1::ScheduleStatus status(const std::string& name) {
    v1::GetScheduleRequest request;
    request.set_name(name);
    auto answer = ask<v1::GetScheduleResponse>(plans(), request);
    REQUIRE(answer);
    return answer->schedule().status();
  }
  [[nodiscard]] std::vector<std::int64_t> fired() { return times_told(*store.read(), "schedule.fired"); }
  [[nodiscard]] std::vector<std::int64_t> skipped() { return times_told(*store.read(), "schedule.skipped"); }
  /// As if nobody had been there for so long.
  void be_away(std::int64_t ms) {
    runtime->end_actors();
    settle();
    context->is_stopping = false;
    context->time = std::make_shared<log_time>();
    coordinator.clock().advance_time(milliseconds(ms));
    start();
    advance(milliseconds(200));
  }
};

/// Each time once, all so far apart.
void check_steps(const std::vector<std::int64_t>& times, std::int64_t step_ms) {
  for (std::size_t i = 1; i < times.size(); ++i) CHECK(times[i] - times[i - 1] == step_ms);
}

}  // namespace

TEST_CASE_METHOD(schedule_fixture, "a schedule makes a task at each of its times") {
  start();
  set(schedule_every("s", 1000));
  advance(milliseconds(10'500));
  CHECK(fired().size() >= 10);
  CHECK(fired().size() <= 11);
  check_steps(fired(), 1000);
  CHECK(skipped().empty());
  const auto last = get(status("s").last_task_id());
  CHECK(last.status().created_unix_ms() - last.status().fire_unix_ms() <= 20);
  check_tables();
}

TEST_CASE_METHOD(schedule_fixture, "a new schedule fires on time just after the only other one was deleted") {
  start();
  set(schedule_every("rare", 24 * hour_ms));
  advance(milliseconds(100));
  v1::DeleteScheduleRequest removal;
  removal.set_name("rare");
  REQUIRE(ask<v1::DeleteScheduleResponse>(plans(), removal));
  advance(milliseconds(100));
  set(schedule_every("often", 1000));
  advance(milliseconds(1'100));
  CHECK_FALSE(fired().empty());
}

TEST_CASE_METHOD(schedule_fixture, "a new schedule with an earlier time is not overslept") {
  start();
  set(schedule_every("rare", 24 * hour_ms));
  advance(milliseconds(100));
  set(schedule_every("often", 1000));
  advance(milliseconds(1'100));
  CHECK(fired().size() == 1);
}

TEST_CASE_METHOD(schedule_fixture, "a node that was away for two weeks makes one task, and says what it left out") {
  start();
  set(schedule_every("s", 60'000));
  advance(milliseconds(61'000));
  const std::size_t before = fired().size();
  be_away(14 * 24 * hour_ms);
  CHECK(fired().size() == before + 1);
  CHECK(skipped().size() == 1);
  CHECK(status("s").skipped() == 14 * 24 * 60 - 1);
  advance(milliseconds(60'000));
  CHECK(fired().size() == before + 2);
  check_tables();
}

TEST_CASE_METHOD(schedule_fixture, "200 missed times are made up for if that is asked, each once") {
  start();
  auto request = schedule_every("s", 60'000);
  request.mutable_spec()->set_catch_up(v1::CATCH_UP_ALL);
  request.mutable_spec()->set_catch_up_max(1000);
  request.mutable_spec()->set_catch_up_window_ms(24 * hour_ms);
  set(request);
  be_away(200 * 60'000);
  CHECK(fired().size() == 200);
  check_steps(fired(), 60'000);
  CHECK(skipped().empty());
  check_tables();
}

TEST_CASE_METHOD(schedule_fixture, "more schedules of the same second than fit a request all fire, each once") {
  start();
  constexpr int count = 2'500;
  auto request = schedule_every("first", 24 * hour_ms);
  request.mutable_spec()->set_catch_up_window_ms(48 * hour_ms);
  const auto first = set(request);
  const auto others = std::make_shared<ledger_request>();
  for (int i = 1; i < count; ++i) {
    v1::SetSchedule& one = *others->commands.emplace_back().mutable_set_schedule();
    *one.mutable_spec() = first.schedule().spec();
    one.mutable_spec()->set_name("s" + std::to_string(i));
    one.set_next_fire_unix_ms(first.next(0).unix_ms());
    one.set_next_start_unix_ms(first.next(0).unix_ms());
  }
  REQUIRE(ask<ledger_reply_ptr>(runtime->writer(), others));
  be_away(24 * hour_ms);
  CHECK(fired().size() == count);
  CHECK(skipped().empty());
}

TEST_CASE_METHOD(schedule_fixture, "a full store loses no time: it fires when there is room, and tries seldom") {
  start();
  set(schedule_every("s", 10'000));
  store.set_nearly_full(true);
  const int commits = store.commits();
  advance(milliseconds(20'000));
  CHECK(fired().empty());
  CHECK(store.commits() - commits < 60);
  store.set_nearly_full(false);
  advance(milliseconds(1'100));
  CHECK(fired().size() == 2);  // both are less than a minute late
  CHECK(status("s").skipped() == 0);
  advance(milliseconds(10'000));
  CHECK(fired().size() == 3);
}

TEST_CASE_METHOD(schedule_fixture, "a commit that fails is a firing that has not happened, and happens then") {
  start();
  set(schedule_every("s", 5'000));
  store.fail_commits({errc::unavailable, "made up by the test", {}}, 2);
  advance(milliseconds(12'000));
  CHECK(fired().size() >= 2);
  check_steps(fired(), 5'000);
  check_tables();
}

TEST_CASE_METHOD(schedule_fixture,
                 "a clock that leaps back fires nothing twice, and one that leaps ahead is a downtime") {
  start();
  set(schedule_every("s", 1000));
  advance(milliseconds(5'500));
  wall_shift_ms = -hour_ms;
  advance(milliseconds(5'000));
  auto times = fired();
  CHECK(std::adjacent_find(times.begin(), times.end(), std::greater_equal<>()) == times.end());
  CHECK(times.size() >= 9);
  wall_shift_ms = hour_ms;
  advance(milliseconds(70'000));  // it is believed after a minute
  times = fired();
  CHECK(std::adjacent_find(times.begin(), times.end(), std::greater_equal<>()) == times.end());
  CHECK(skipped().size() == 1);
  CHECK(times.size() < 120);
  check_tables();
}

TEST_CASE_METHOD(schedule_fixture, "a next time that other zone data gave is corrected when the node begins to lead") {
  start();
  v1::SetScheduleRequest request = schedule_every("s", 0);
  request.mutable_spec()->add_cron("30 2 * * *");
  request.mutable_spec()->set_time_zone("Europe/Berlin");
  const auto made = set(request);
  // As a node with older rules would have written it.
  v1::Command wrong;
  auto& fire = *wrong.mutable_fire_schedule();
  fire.set_schedule_id(made.schedule().id());
  fire.set_due_unix_ms(made.next(0).unix_ms());
  fire.set_next_fire_unix_ms(made.next(0).unix_ms() + hour_ms);
  fire.set_next_start_unix_ms(made.next(0).unix_ms() + hour_ms);
  const auto change = std::make_shared<ledger_request>();
  change->commands.push_back(wrong);
  REQUIRE(ask<ledger_reply_ptr>(runtime->writer(), change));
  REQUIRE(status("s").next_fire_unix_ms() == made.next(0).unix_ms() + hour_ms);
  restart();
  advance(milliseconds(100));
  CHECK(status("s").next_fire_unix_ms() == made.next(0).unix_ms());
  CHECK(times_told(*store.read(), "schedule.changed").size() == 2);
  check_tables();
}

TEST_CASE_METHOD(schedule_fixture, "with overlap skip a schedule starts again when what it made has ended") {
  context->config.workers.grace_ms = 60'000;
  start();
  const auto worker = connect_worker("w", 1);
  set(schedule_every("s", 1000, v1::OVERLAP_POLICY_SKIP));
  advance(milliseconds(3'500));
  CHECK(fired().size() == 1);
  CHECK(skipped().size() >= 2);
  REQUIRE(worker.inbox->assignments.size() == 1);
  REQUIRE(complete(worker, worker.inbox->assignments[0].task_id(), 1));
  advance(milliseconds(1'000));
  CHECK(fired().size() == 2);
  CHECK(worker.inbox->assignments[1].spec().made_for().schedule() == "s");
  check_tables();
}
