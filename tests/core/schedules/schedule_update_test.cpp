// Setting a schedule again: a time that is due, traces, the defaults of its queue, and waiting runs.
#include "core/records/record_reader.hpp"
#include "tests/core/plans/plan_fixture.hpp"
#include "tests/core/schedules/schedule_fixture.hpp"

using namespace hive;
using namespace hive::core;

namespace {

struct update_fixture : schedule_fixture {
  using schedule_fixture::schedule_fixture;

  /// The command of a node whose queue "default" allows `queue_attempts` attempts, for a client that named none.
  [[nodiscard]] v1::Command setting(bool is_plan, std::uint32_t queue_attempts, const std::string& trace = {}) const {
    v1::Command command;
    v1::SetSchedule& body = *command.mutable_set_schedule();
    *body.mutable_spec() = task_schedule("s");
    body.set_next_fire_unix_ms(now + 1'000);
    body.set_next_start_unix_ms(now + 1'000);
    body.mutable_asked();
    v1::TaskSpec* task = body.mutable_spec()->mutable_task();
    if (is_plan) {
      v1::PlanDocument document = plan_fixture::document({{"a"}});
      document.mutable_steps(0)->mutable_task()->clear_retry();
      body.mutable_spec()->clear_task();
      *body.mutable_spec()->mutable_plan() = document;
      *body.mutable_plan() = plan_fixture::create_command(document).create_plan();
      body.mutable_plan()->mutable_begin()->mutable_parent_spec()->set_trace_parent(trace);
      task = body.mutable_plan()->mutable_steps(0)->mutable_task();
    }
    task->mutable_retry()->set_max_attempts(queue_attempts);
    task->set_trace_parent(trace);
    return command;
  }
  void set_queue_defaults(std::uint32_t attempts, std::int64_t run_ms) {
    v1::Command command;
    v1::Queue& queue = *command.mutable_set_queue()->mutable_queue();
    queue.set_name("default");
    queue.mutable_retry()->set_max_attempts(attempts);
    queue.mutable_timeouts()->set_run_ms(run_ms);
    REQUIRE(is_ok(apply(command).status()));
  }
  /// The spec of the task, or of the plan's step, that a firing creates now.
  v1::TaskSpec fired_spec(bool is_plan) {
    const v1::Outcome made = fire_by_hand(get().id(), now);
    REQUIRE(is_ok(made.status()));
    const auto task = get_task(tables, task_id{is_plan ? made.first_step_task_id() : made.id()}, false, false);
    REQUIRE(task);
    return task->spec();
  }
  /// A schedule whose time has come and waits for its jitter. Returns that time.
  std::int64_t make_due(v1::ScheduleSpec& spec) {
    spec.set_jitter_ms(500);
    v1::Command command;
    *command.mutable_set_schedule()->mutable_spec() = spec;
    command.mutable_set_schedule()->set_next_fire_unix_ms(now + 1'000);
    command.mutable_set_schedule()->set_next_start_unix_ms(now + 1'400);
    REQUIRE(is_ok(apply(command).status()));
    now += 1'100;
    return now - 100;
  }
};

}  // namespace

TEST_CASE("an update keeps the time that waits for its jitter") {
  update_fixture on;
  v1::ScheduleSpec spec = on.task_schedule("s");
  const std::int64_t due = on.make_due(spec);
  spec.mutable_task()->set_payload("2");
  REQUIRE(is_ok(on.set(spec, due + 1'000).status()));
  CHECK(on.get().status().next_start_unix_ms() == due + 400);
  CHECK(on.fire(on.get().id(), due, due + 1'000).id() != 0);
  CHECK(on.get().status().skipped() == 0);
  on.check_tables();
}

TEST_CASE("an update that is slower than a firing does not bring its time back") {
  update_fixture on;
  v1::ScheduleSpec spec = on.task_schedule("s");
  const std::int64_t due = on.make_due(spec);
  REQUIRE(on.fire(on.get().id(), due, due + 1'000).id() != 0);
  spec.set_catch_up_max(7);
  REQUIRE(is_ok(on.set(spec, due).status()));
  CHECK(on.get().status().next_fire_unix_ms() == due + 1'000);
}

TEST_CASE("a time that is due and cannot fire any more is reported as skipped") {
  update_fixture on;
  v1::ScheduleSpec spec = on.task_schedule("s");
  const std::int64_t due = on.make_due(spec);
  spec.set_every_ms(7'000);
  SECTION("new times") { on.set(spec, due + 7'000); }
  SECTION("a pause") { on.pause("s", true); }
  SECTION("a deletion") { on.remove("s"); }
  std::vector<std::int64_t> skipped;
  for (const v1::Event& event : on.out.events) {
    if (event.schedule().name() == "schedule.skipped") skipped.push_back(event.schedule().fire_unix_ms());
  }
  CHECK(skipped == std::vector{due});
  on.check_tables();
}

TEST_CASE("setting the same schedule again changes nothing, whatever its trace and its queue's defaults") {
  update_fixture on;
  const bool is_plan = GENERATE(false, true);
  const auto trace = [](char digit) { return "00-" + std::string(32, digit) + "-" + std::string(16, digit) + "-01"; };
  REQUIRE(is_ok(on.apply(on.setting(is_plan, 3, trace('1'))).status()));
  CHECK(on.apply(on.setting(is_plan, 5, trace('2'))).is_replay());
  CHECK(on.told().empty());
}

TEST_CASE("each firing takes the defaults that its queue has at that time") {
  update_fixture on;
  const bool is_plan = GENERATE(false, true);
  REQUIRE(is_ok(on.apply(on.setting(is_plan, 9)).status()));
  CHECK(on.fired_spec(is_plan).retry().max_attempts() == on.rules.limits().retry_attempts);
  on.set_queue_defaults(1, 5'000);
  const v1::TaskSpec spec = on.fired_spec(is_plan);
  CHECK(spec.retry().max_attempts() == 1);
  CHECK(spec.retry().backoff_initial_ms() == on.rules.limits().backoff_initial_ms);
  CHECK(spec.timeouts().run_ms() == 5'000);
  on.check_tables();
}

TEST_CASE("what a schedule's task asks for itself goes before its queue's defaults") {
  update_fixture on;
  v1::Command command = on.setting(false, 9);
  command.mutable_set_schedule()->mutable_asked()->mutable_retry()->set_max_attempts(9);
  REQUIRE(is_ok(on.apply(command).status()));
  on.set_queue_defaults(1, 5'000);
  CHECK(on.fired_spec(false).retry().max_attempts() == 9);
}

TEST_CASE("a second pause replaces the message, unless it has none") {
  schedule_fixture on;
  on.made(on.task_schedule("s", v1::OVERLAP_POLICY_QUEUE_ONE), 2'000'000);
  REQUIRE(is_ok(on.pause("s", true).status()));
  v1::Command again;
  again.mutable_pause_schedule()->set_name("s");
  again.mutable_pause_schedule()->set_is_paused(true);
  CHECK(on.apply(again).is_replay());
  CHECK(on.get().status().pause_text() == "why not");
  again.mutable_pause_schedule()->set_message("until Monday");
  CHECK_FALSE(on.apply(again).is_replay());
  CHECK(on.get().status().pause_text() == "until Monday");
  on.check_tables();
}

TEST_CASE("a schedule that release 1.0.0 stored keeps its values, also when it is set again") {
  const bool is_plan = GENERATE(false, true);
  update_fixture on;
  v1::Command old = on.setting(is_plan, 9);
  old.mutable_set_schedule()->clear_asked();
  REQUIRE(is_ok(on.apply(old).status()));
  CHECK(on.apply(on.setting(is_plan, 9)).is_replay());
  on.set_queue_defaults(1, 5'000);
  const v1::TaskSpec spec = on.fired_spec(is_plan);
  CHECK(spec.retry().max_attempts() == 9);
  CHECK(spec.timeouts().run_ms() == 0);
}

TEST_CASE("a schedule takes its waiting run along to another queue") {
  schedule_fixture hive;
  v1::ScheduleSpec spec = hive.task_schedule("s");
  const auto run = hive.fire(hive.made(spec, hive.now), hive.now, hive.now + 1'000).id();
  spec.mutable_task()->set_queue("night");
  REQUIRE(is_ok(hive.set(spec, hive.now + 1'000).status()));
  CHECK(hive.runs() == std::vector{run});
  CHECK(get_task(hive.tables, task_id{run}, false, false)->spec().queue() == "night");
  hive.check_tables();
}

TEST_CASE("a schedule that starts another function replaces its waiting run") {
  const bool has_other_type = GENERATE(false, true);
  const bool is_backfill = GENERATE(false, true);
  schedule_fixture hive;
  v1::ScheduleSpec spec = hive.task_schedule("s");
  spec.mutable_task()->set_type_module("shop");
  v1::FireSchedule time = hive.firing(hive.made(spec, hive.now), hive.now, hive.now + 1'000);
  time.set_is_by_hand(is_backfill);
  time.set_is_backfill(is_backfill);
  const auto old_run = hive.fire(time).id();
  *(has_other_type ? spec.mutable_task()->mutable_type() : spec.mutable_task()->mutable_type_module()) = "billing";
  REQUIRE(is_ok(hive.set(spec, hive.now + 1'000).status()));
  REQUIRE(is_ok(hive.tick().status()));
  CHECK(hive.status(old_run).state() == v1::TASK_STATE_CANCELED);
  REQUIRE(hive.runs().size() == 1);
  const auto run = get_task(hive.tables, task_id{hive.runs().front()}, false, false);
  CHECK(run->status().state() == v1::TASK_STATE_QUEUED);
  CHECK((has_other_type ? run->spec().type() : run->spec().type_module()) == "billing");
  CHECK(run->spec().made_for().fire_time() == time.fire_time());
  CHECK(hive.get().status().firings() == (is_backfill ? 0 : 1));
  REQUIRE(is_ok(hive.purge(old_run).status()));
  hive.check_tables();
}

TEST_CASE("a run that loses its worker after its schedule has moved follows at once") {
  schedule_fixture hive;
  v1::ScheduleSpec spec = hive.task_schedule("s");
  const auto schedule = hive.made(spec, hive.now);
  const auto run = hive.fire(schedule, hive.now, hive.now + 1'000).id();
  const auto worker = hive.registered();
  REQUIRE(hive.leased(worker) == std::vector{run});
  spec.mutable_task()->set_queue("night");
  spec.mutable_task()->set_type(GENERATE("analysis", "report"));
  REQUIRE(is_ok(hive.set(spec, hive.now + 1'000).status()));
  CHECK(hive.status(run).state() == v1::TASK_STATE_LEASED);
  CHECK_FALSE(hive.status(run).cancel_requested());
  REQUIRE(is_ok(hive.end_worker(worker, /*is_lost=*/true).status()));
  REQUIRE(is_ok(hive.tick().status()));
  REQUIRE(hive.runs().size() == 1);
  CHECK(get_task(hive.tables, task_id{hive.runs().front()}, false, false)->spec().queue() == "night");
  hive.check_tables();
}

TEST_CASE("a run stays where an operator has moved it, until its schedule gets another queue") {
  schedule_fixture hive;
  v1::ScheduleSpec spec = hive.task_schedule("s");
  const auto schedule = hive.made(spec, hive.now);
  const auto run = hive.fire(schedule, hive.now, hive.now + 1'000).id();
  const auto queue_after_update = [&] {
    REQUIRE(is_ok(hive.set(spec, hive.now + 1'000).status()));
    hive.now += 1'000;
    REQUIRE(is_ok(hive.fire(schedule, hive.now, hive.now + 1'000).status()));
    hive.check_tables();
    return get_task(hive.tables, task_id{run}, false, false)->spec().queue();
  };
  v1::Command move;
  move.mutable_move_task()->set_task_id(run);
  move.mutable_move_task()->set_queue("urgent");
  for (const char* const queue : {"night", "day"}) {
    REQUIRE(is_ok(hive.apply(move).status()));
    spec.mutable_task()->set_title(queue);
    CHECK(queue_after_update() == "urgent");
    spec.mutable_task()->set_queue(queue);
    CHECK(queue_after_update() == queue);
  }
}

TEST_CASE("an automatic pause or resume leaves another pause alone") {
  schedule_fixture hive;
  hive.made(hive.task_schedule("s"), 2'000'000);
  const auto change = [&hive](bool is_paused, bool is_automatic, const std::string& message = {}) {
    v1::Command command;
    v1::PauseSchedule& pause = *command.mutable_pause_schedule();
    pause.set_name("s");
    pause.set_is_paused(is_paused);
    pause.set_is_automatic(is_automatic);
    pause.set_message(message);
    REQUIRE(is_ok(hive.apply(command).status()));
    return v1::ScheduleStatus{hive.get().status()};
  };
  CHECK(change(true, true, "removed").is_paused_automatically());
  CHECK_FALSE(change(false, true).is_paused());
  CHECK(change(true, true, "removed").pause_text() == "removed");
  const std::string message = GENERATE("", "removed", "holiday");
  CHECK_FALSE(change(true, false, message).is_paused_automatically());
  CHECK(change(true, true, "removed again").pause_text() == message);
  CHECK(change(false, true).is_paused());
  CHECK(change(true, false).pause_text() == message);
  CHECK_FALSE(change(false, false).is_paused());
}

TEST_CASE("a schedule's runs get its fallback attempts") {
  const std::uint32_t fallback = GENERATE(0U, 10U);
  update_fixture on;
  v1::Command command = on.setting(false, 3);
  command.mutable_set_schedule()->mutable_asked()->mutable_retry()->set_fallback_attempts(fallback);
  REQUIRE(is_ok(on.apply(command).status()));
  const auto run = on.fire_by_hand(on.get().id(), on.now).id();
  const v1::RetryPolicy retry = views::read_spec_without_payload(on.tables, run).value().retry();
  CHECK(retry.max_attempts() == (fallback != 0 ? 10 : 3));
  CHECK(retry.has_default_attempts() == (fallback == 0));
}
