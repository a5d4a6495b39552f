// Backfilled runs take turns with each other and with the regular runs of their schedule.
#include <algorithm>

#include "tests/core/plans/plan_fixture.hpp"
#include "tests/core/schedules/schedule_fixture.hpp"

using namespace hive;
using namespace hive::core;

namespace {

using run_ids = std::vector<std::uint64_t>;

struct backfill_fixture : schedule_fixture {
  run_ids backfill(int count) {
    run_ids made;
    for (int i = 1; i <= count; ++i) {
      v1::FireSchedule command;
      command.set_schedule_id(get().id());
      command.set_fire_unix_ms(i);
      command.set_is_by_hand(true);
      command.set_is_backfill(true);
      const v1::Outcome outcome = fire(command);
      REQUIRE(is_ok(outcome.status()));
      made.push_back(outcome.id());
    }
    return made;
  }
  /// Fires the timers that are due, and leases all that may start.
  run_ids started() {
    while (tick().count() != 0) check_tables();
    return leased(worker, 4);
  }
  void finish(std::uint64_t task) { REQUIRE(is_ok(complete(worker, task).status())); }

  /// Lets `seconds` pass, in which each run takes `run_s` and the schedule fires every 4 seconds. Returns how many runs
  /// were active at most.
  std::size_t run_for(int seconds, int run_s) {
    std::vector<std::pair<std::int64_t, std::uint64_t>> active;  // by the time of their end
    std::size_t peak = 0;
    for (int second = 0; second < seconds; ++second, now += 1'000) {
      for (; !active.empty() && active.front().first <= now; active.erase(active.begin()))
        finish(active.front().second);
      tick();
      if (get().status().next_fire_unix_ms() == now) fire(get().id(), now, now + 4'000);
      for (const std::uint64_t task : started()) active.emplace_back(now + run_s * std::int64_t{1'000}, task);
      peak = std::max(peak, active.size());
    }
    return peak;
  }

  v1::Worker worker = registered();
};

}  // namespace

TEST_CASE("backfilled runs go one at a time, and no run is skipped or canceled because of them") {
  backfill_fixture on;
  const auto overlap = GENERATE(v1::OVERLAP_POLICY_SKIP, v1::OVERLAP_POLICY_QUEUE_ONE, v1::OVERLAP_POLICY_QUEUE_ALL,
                                v1::OVERLAP_POLICY_CANCEL_OTHER);
  on.made(on.task_schedule("s", overlap), on.now + 1'000);
  on.backfill(6);
  CHECK(on.get().status().backfill_waiting() == 6);
  CHECK(on.run_for(101, 3) == 1);
  CHECK(on.get().status().firings() == 25);
  CHECK(on.get().status().skipped() == 0);
  CHECK(on.count(v1::TASK_STATE_COMPLETED) == 6 + 25);
}

TEST_CASE("regular runs that never leave a gap do not starve a backfill") {
  backfill_fixture on;
  on.made(on.task_schedule("s", v1::OVERLAP_POLICY_QUEUE_ALL), on.now + 1'000);
  const run_ids runs = on.backfill(2);
  CHECK(on.run_for(70, 5) == 1);
  CHECK(on.status(runs.back()).state() == v1::TASK_STATE_COMPLETED);
}

TEST_CASE("backfilled runs start at once if overlap is allowed, also after an update") {
  backfill_fixture on;
  const bool is_updated = GENERATE(false, true);
  const v1::ScheduleSpec allowing = on.task_schedule("s", v1::OVERLAP_POLICY_ALLOW);
  on.made(is_updated ? on.task_schedule("s") : allowing, on.now + 1'000);
  const run_ids runs = on.backfill(3);
  REQUIRE(is_ok(on.set(allowing, on.now + 1'000).status()));
  CHECK(on.started() == runs);
}

TEST_CASE("a backfill continues past a canceled run, a pause and the deletion of its schedule") {
  backfill_fixture on;
  on.made(on.task_schedule("s"), on.now + 1'000);
  const run_ids runs = on.backfill(4);
  REQUIRE(on.started() == run_ids{runs[0]});
  on.cancel(runs[1]);
  on.pause("s", true);
  CHECK(on.started().empty());
  on.finish(runs[0]);
  REQUIRE(on.started() == run_ids{runs[2]});
  on.remove("s");
  on.finish(runs[2]);
  CHECK(on.started() == run_ids{runs[3]});
}

TEST_CASE("the unique key and the total timeout of a backfilled run count from its turn") {
  backfill_fixture on;
  v1::ScheduleSpec spec = on.task_schedule("s");
  v1::TaskSpec& task = *spec.mutable_task();
  task.mutable_unique()->set_key("k");
  task.mutable_unique()->set_lasting(v1::Unique::ACTIVE);
  task.mutable_unique()->set_on_conflict(v1::Unique::RESTART);
  const std::uint64_t holder = on.created(task);
  task.mutable_timeouts()->set_total_ms(5'000);
  on.made(spec, on.now + 1'000);
  const run_ids runs = on.backfill(2);
  REQUIRE(on.started() == run_ids{holder});
  on.now += 60'000;
  on.finish(holder);
  REQUIRE(on.started() == run_ids{runs[0]});
  on.finish(runs[0]);
  on.tick();
  on.now += 5'000;
  on.tick();
  CHECK(on.status(runs[1]).reason() == v1::REASON_TOTAL_TIMEOUT);
}

TEST_CASE("backfilled plans take turns, and their deadline counts from their turn") {
  backfill_fixture on;
  v1::PlanDocument document = plan_fixture::document({{"a"}});
  document.set_deadline_ms(5'000);
  v1::Command command;
  v1::SetSchedule& body = *command.mutable_set_schedule();
  body.mutable_spec()->set_name("s");
  *body.mutable_spec()->mutable_plan() = document;
  *body.mutable_plan() = plan_fixture::create_command(document).create_plan();
  REQUIRE(is_ok(on.apply(command).status()));
  for (const std::uint64_t plan : on.backfill(3)) {
    const run_ids steps = on.started();
    REQUIRE(steps == run_ids{plan + 1});
    on.now += 4'000;
    on.finish(steps[0]);
    CHECK(on.status(plan).state() == v1::TASK_STATE_COMPLETED);
  }
}
