// What the rules do with schedules: each time once, whatever else runs.
#include <catch2/catch.hpp>

#include "core/validation/schedule_check.hpp"
#include "tests/core/schedules/schedule_fixture.hpp"

using namespace hive;
using namespace hive::core;
using names = std::vector<std::string>;

TEST_CASE("a time of a schedule fires once, and the next one takes its place") {
  schedule_fixture hive;
  const auto id = hive.made(hive.task_schedule("s"), 2'000'000);
  CHECK(hive.told() == names{"schedule.created"});
  CHECK(hive.rules.next_schedule_unix_ms(hive.tables) == 2'000'000);
  CHECK(hive.fire(id, 1'999'000, 3'000'000).status().code() == v1::ERROR_CODE_FAILED_PRECONDITION);

  const auto fired = hive.fire(id, 2'000'000, 3'000'000);
  REQUIRE(is_ok(fired.status()));
  CHECK(hive.told() == names{"schedule.fired"});
  CHECK(hive.rules.next_schedule_unix_ms(hive.tables) == 3'000'000);
  const auto status = hive.status(fired.id());
  CHECK(status.schedule_id() == id);
  CHECK(status.fire_unix_ms() == 2'000'000);
  CHECK(status.created_by() == "schedule s");

  // A node that led before, or one that tries again.
  const auto again = hive.fire(id, 2'000'000, 3'000'000);
  CHECK(again.status().code() == v1::ERROR_CODE_FAILED_PRECONDITION);
  CHECK(again.status().field() == "due_unix_ms");
  CHECK(hive.runs() == std::vector{fired.id()});
  CHECK(hive.get().status().firings() == 1);
  CHECK(hive.get().status().last_task_id() == fired.id());
  hive.check_tables();
}

TEST_CASE("a firing that makes no sense is refused") {
  schedule_fixture hive;
  const auto id = hive.made(hive.task_schedule("s"), 2'000'000);
  CHECK(hive.fire(id, 2'000'000, 2'000'000).status().field() == "next_fire_unix_ms");
  auto backwards = hive.firing(id, 2'000'000, 3'000'000);
  backwards.set_fire_unix_ms(1'000'000);
  CHECK(hive.fire(backwards).status().field() == "fire_unix_ms");
  CHECK(hive.fire(id + 1, 2'000'000, 3'000'000).status().code() == v1::ERROR_CODE_NOT_FOUND);
  CHECK(hive.runs().empty());
  hive.check_tables();
}

TEST_CASE("what a schedule makes knows its name and time") {
  schedule_fixture hive;
  auto spec = hive.task_schedule("s");
  spec.mutable_task()->set_title("report of ${{ schedule.fire_time }}");
  spec.mutable_task()->set_payload(R"({"at": "${{ schedule.fire_time_ms }}", "of": "${{ schedule.name }}!"})");
  const auto fired = hive.fire(hive.made(spec, 2'000'000), 2'000'000, 3'000'000);
  const auto task = core::get_task(hive.tables, task_id{fired.id()}, true, false);
  REQUIRE(task);
  CHECK(task->spec().title() == "report of time 2000000");
  CHECK(task->spec().payload() == R"({"at": 2000000, "of": "s!"})");
  CHECK(task->spec().made_for().schedule() == "s");
  CHECK(task->spec().made_for().fire_time() == "time 2000000");
}

TEST_CASE("nobody but a schedule says what a task was made for") {
  schedule_fixture hive;
  auto spec = hive.spec();
  spec.mutable_made_for()->set_schedule("s");
  CHECK(hive.create(spec).status().field() == "spec.made_for");
}

TEST_CASE("while what it made before still runs, a time is skipped and says why") {
  schedule_fixture hive;
  const auto id = hive.made(hive.task_schedule("s"), 2'000'000);
  const auto first = hive.fire(id, 2'000'000, 3'000'000).id();
  REQUIRE(is_ok(hive.fire(id, 3'000'000, 4'000'000).status()));
  CHECK(hive.told() == names{"schedule.skipped"});
  CHECK(hive.out.events.front().schedule().message().find(to_string(task_id{first})) != std::string::npos);
  REQUIRE(is_ok(hive.fire(id, 4'000'000, 5'000'000).status()));
  CHECK(hive.runs() == std::vector{first});
  const auto status = hive.get().status();
  CHECK(status.skipped() == 2);
  REQUIRE(status.recent_size() == 2);  // those in a row are one
  CHECK(status.recent(0).state() == v1::TASK_STATE_QUEUED);
  CHECK(status.recent(1).skipped() == 2);
  CHECK(status.recent(1).fire_unix_ms() == 3'000'000);
  hive.cancel(first);
  CHECK(hive.runs().empty());
  REQUIRE(is_ok(hive.fire(id, 5'000'000, 6'000'000).status()));
  CHECK(hive.told() == names{"schedule.fired"});
  hive.check_tables();
}

TEST_CASE("with queue_one the first of those that come meanwhile waits, with queue_all as many as may") {
  const bool is_all = GENERATE(false, true);
  schedule_fixture hive;
  auto spec = hive.task_schedule("s", is_all ? v1::OVERLAP_POLICY_QUEUE_ALL : v1::OVERLAP_POLICY_QUEUE_ONE);
  spec.set_catch_up_max(2);
  const auto id = hive.made(spec, 2'000'000);
  const auto first = hive.fire(id, 2'000'000, 3'000'000).id();
  for (std::int64_t time = 3'000'000; time < 7'000'000; time += 1'000'000) hive.fire(id, time, time + 1'000'000);
  CHECK(hive.get().status().waiting_size() == (is_all ? 2 : 1));
  CHECK(hive.get().status().skipped() == (is_all ? 2 : 3));
  hive.check_tables();

  hive.cancel(first);
  REQUIRE(is_ok(hive.tick().status()));
  CHECK(hive.told() == names{"schedule.fired"});
  REQUIRE(hive.runs().size() == 1);
  CHECK(hive.status(hive.runs().front()).fire_unix_ms() == 3'000'000);
  CHECK(hive.get().status().waiting_size() == (is_all ? 1 : 0));
  hive.check_tables();
  hive.cancel(hive.runs().front());
  hive.tick();
  CHECK(hive.runs().size() == (is_all ? 1 : 0));
  hive.check_tables();
}

TEST_CASE("with cancel_other the one before is stopped, and the newest starts when it has ended") {
  schedule_fixture hive;
  const auto worker = hive.registered();
  const auto id = hive.made(hive.task_schedule("s", v1::OVERLAP_POLICY_CANCEL_OTHER), 2'000'000);
  // One that waits for a worker ends at once.
  const auto first = hive.fire(id, 2'000'000, 3'000'000).id();
  const auto second = hive.fire(id, 3'000'000, 4'000'000).id();
  CHECK(hive.status(first).state() == v1::TASK_STATE_CANCELED);
  CHECK(hive.runs() == std::vector{second});
  // One that a worker has ends when that says so.
  REQUIRE(hive.leased(worker).size() == 1);
  hive.start(worker, second);
  hive.fire(id, 4'000'000, 5'000'000);
  hive.fire(id, 5'000'000, 6'000'000);
  CHECK(hive.told() == names{"schedule.skipped"});  // a later time takes the place of the one that waits
  CHECK(hive.status(second).cancel_requested());
  CHECK(hive.runs() == std::vector{second});
  hive.check_tables();
  hive.confirm_cancel(worker, second);
  hive.tick();
  REQUIRE(hive.runs().size() == 1);
  CHECK(hive.status(hive.runs().front()).fire_unix_ms() == 5'000'000);
  hive.check_tables();
}

TEST_CASE("with allow any number runs") {
  schedule_fixture hive;
  const auto id = hive.made(hive.task_schedule("s", v1::OVERLAP_POLICY_ALLOW), 2'000'000);
  for (std::int64_t time = 2'000'000; time < 7'000'000; time += 1'000'000) hive.fire(id, time, time + 1'000'000);
  CHECK(hive.runs().size() == 5);
  CHECK(hive.get().status().under_way() == 5);
  hive.check_tables();
}

TEST_CASE("a task that is retried by hand runs again, also for its schedule") {
  schedule_fixture hive;
  const auto id = hive.made(hive.task_schedule("s"), 2'000'000);
  const auto first = hive.fire(id, 2'000'000, 3'000'000).id();
  hive.cancel(first);
  CHECK(hive.runs().empty());
  REQUIRE(is_ok(hive.retry(first).status()));
  CHECK(hive.runs() == std::vector{first});
  hive.fire(id, 3'000'000, 4'000'000);
  CHECK(hive.told() == names{"schedule.skipped"});
  hive.check_tables();
}

TEST_CASE("what was missed and is not made up for is one event, however much it is") {
  schedule_fixture hive;
  const auto id = hive.made(hive.task_schedule("s"), 2'000'000);
  auto fire = hive.firing(id, 2'000'000, 9'000'000);
  fire.set_fire_unix_ms(8'000'000);
  fire.set_missed(20'159);
  fire.set_missed_text("nobody was there");
  REQUIRE(is_ok(hive.fire(fire).status()));
  CHECK(hive.told() == names{"schedule.skipped", "schedule.fired"});
  CHECK(hive.out.events.front().schedule().skipped() == 20'159);
  CHECK(hive.out.events.front().schedule().fire_unix_ms() == 2'000'000);
  CHECK(hive.get().status().skipped() == 20'159);
  CHECK(hive.runs().size() == 1);
  hive.check_tables();
}

TEST_CASE("a schedule ends after as many firings as it may have, or when no time is left") {
  schedule_fixture hive;
  auto spec = hive.task_schedule("s", v1::OVERLAP_POLICY_ALLOW);
  spec.set_max_firings(2);
  const auto id = hive.made(spec, 2'000'000);
  hive.fire(id, 2'000'000, 3'000'000);
  hive.fire(id, 3'000'000, 4'000'000);
  CHECK(hive.told() == names{"schedule.fired", "schedule.ended"});
  CHECK(hive.get().status().next_fire_unix_ms() == 0);
  CHECK(hive.rules.next_schedule_unix_ms(hive.tables) == -1);
  CHECK_FALSE(is_ok(hive.fire(id, 4'000'000, 5'000'000).status()));

  const auto other = hive.made(hive.task_schedule("t"), 2'000'000);
  hive.fire(other, 2'000'000, 0);
  CHECK(hive.told() == names{"schedule.fired", "schedule.ended"});
  hive.check_tables();
}

TEST_CASE("a paused schedule does not fire, and goes on with its next time") {
  schedule_fixture hive;
  const auto id = hive.made(hive.task_schedule("s", v1::OVERLAP_POLICY_QUEUE_ONE), 2'000'000);
  const auto first = hive.fire(id, 2'000'000, 3'000'000).id();
  hive.fire(id, 3'000'000, 4'000'000);  // waits
  REQUIRE(is_ok(hive.pause("s", true).status()));
  CHECK(hive.told() == names{"schedule.paused", "schedule.skipped"});
  CHECK(hive.pause("s", true).is_replay());
  CHECK(hive.get().status().paused_by() == "user carol");
  CHECK(hive.get().status().pause_text() == "why not");
  CHECK_FALSE(is_ok(hive.fire(id, 4'000'000, 5'000'000).status()));
  hive.cancel(first);
  hive.tick();
  CHECK(hive.runs().empty());
  hive.check_tables();
  REQUIRE(is_ok(hive.pause("s", false, 9'000'000).status()));
  CHECK(hive.told() == names{"schedule.resumed"});
  CHECK(hive.get().status().next_fire_unix_ms() == 9'000'000);
  CHECK(hive.get().status().pause_text().empty());
  CHECK(hive.pause("t", true).status().code() == v1::ERROR_CODE_NOT_FOUND);
  hive.check_tables();
}

TEST_CASE("by hand a schedule fires beside its times, whatever else runs, paused or not") {
  schedule_fixture hive;
  const auto id = hive.made(hive.task_schedule("s"), 2'000'000);
  hive.fire(id, 2'000'000, 3'000'000);
  hive.pause("s", true);
  const auto fired = hive.fire_by_hand(id, 1'500'000);
  REQUIRE(is_ok(fired.status()));
  CHECK(hive.told() == names{"schedule.fired"});
  CHECK(hive.runs().size() == 2);
  CHECK(hive.get().status().firings() == 1);  // of its own times
  hive.check_tables();
}

TEST_CASE("a schedule that is deleted leaves its tasks alone") {
  schedule_fixture hive;
  const auto id = hive.made(hive.task_schedule("s", v1::OVERLAP_POLICY_QUEUE_ONE), 2'000'000);
  const auto first = hive.fire(id, 2'000'000, 3'000'000).id();
  hive.fire(id, 3'000'000, 4'000'000);
  REQUIRE(is_ok(hive.remove("s").status()));
  CHECK(hive.told() == names{"schedule.skipped", "schedule.deleted"});  // the run that waited
  CHECK(hive.status(first).state() == v1::TASK_STATE_QUEUED);
  CHECK(hive.runs() == std::vector{first});
  CHECK(hive.rules.next_schedule_unix_ms(hive.tables) == -1);
  hive.check_tables();
  hive.cancel(first);
  hive.tick();
  CHECK(hive.runs().empty());
  CHECK(hive.remove("s").status().code() == v1::ERROR_CODE_NOT_FOUND);
  CHECK_FALSE(core::get_schedule(hive.tables, "s"));
  // The name is free, and the new one is another schedule.
  CHECK(hive.made(hive.task_schedule("s"), 5'000'000) != id);
  hive.check_tables();
}

TEST_CASE("a schedule is replaced by its name, and made only once") {
  schedule_fixture hive;
  auto spec = hive.task_schedule("s");
  const auto id = hive.made(spec, 2'000'000);
  const std::string revision = hive.get().revision();
  CHECK(hive.set(spec, 2'000'000, true).is_replay());
  spec.mutable_task()->set_payload("5");
  CHECK(hive.set(spec, 2'000'000, true).status().code() == v1::ERROR_CODE_ALREADY_EXISTS);
  hive.fire(id, 2'000'000, 3'000'000);
  CHECK(hive.get().revision() == revision);  // a firing is no change of it

  v1::Command command;
  *command.mutable_set_schedule()->mutable_spec() = spec;
  command.mutable_set_schedule()->set_next_fire_unix_ms(4'000'000);
  command.mutable_set_schedule()->set_next_start_unix_ms(4'500'000);
  command.mutable_set_schedule()->set_expected_revision(revision);
  const auto changed = hive.apply(command);
  REQUIRE(is_ok(changed.status()));
  CHECK(hive.told() == names{"schedule.changed"});
  CHECK(changed.schedule().id() == id);
  CHECK(changed.schedule().status().firings() == 1);
  CHECK(hive.rules.next_schedule_unix_ms(hive.tables) == 4'500'000);
  CHECK(hive.get().spec().task().payload() == "5");
  hive.check_tables();

  command.mutable_set_schedule()->mutable_spec()->set_jitter_ms(1);
  CHECK(hive.apply(command).status().field() == "expected_revision");
  command.mutable_set_schedule()->mutable_spec()->set_name("t");
  CHECK(hive.apply(command).status().code() == v1::ERROR_CODE_NOT_FOUND);
}

TEST_CASE("what a schedule makes is refused as any other task would be, and that is a skipped time") {
  core_limits limits;
  limits.signatures_max = 1;
  schedule_fixture hive(limits);
  const auto id = hive.made(hive.task_schedule("s"), 2'000'000);
  hive.created(hive.spec("another"));
  REQUIRE(is_ok(hive.fire(id, 2'000'000, 3'000'000).status()));
  CHECK(hive.told() == names{"schedule.skipped"});
  CHECK(hive.out.events.front().schedule().message().find("was refused") != std::string::npos);
  CHECK(hive.get().status().next_fire_unix_ms() == 3'000'000);
  CHECK_FALSE(is_ok(hive.fire_by_hand(id, 2'500'000).status()));
  hive.check_tables();
}

TEST_CASE("a schedule is refused with the field that is wrong") {
  schedule_fixture hive;
  const auto field_of = [&](auto change) {
    auto spec = hive.task_schedule("s");
    change(spec);
    const auto outcome = hive.set(spec, 2'000'000);
    CHECK(outcome.status().code() == v1::ERROR_CODE_INVALID_ARGUMENT);
    return outcome.status().field();
  };
  CHECK(field_of([](auto& spec) { spec.clear_name(); }) == "spec.name");
  CHECK(field_of([](auto& spec) { spec.set_name(std::string(129, 'x')); }) == "spec.name");
  CHECK(field_of([](auto& spec) { spec.set_name("a/b"); }) == "spec.name");
  CHECK(field_of([](auto& spec) { spec.clear_task(); }) == "spec.task");
  CHECK(field_of([](auto& spec) { spec.mutable_plan(); }) == "spec.task");
  CHECK(field_of([](auto& spec) { spec.set_overlap(static_cast<v1::OverlapPolicy>(9)); }) == "spec.overlap");
  CHECK(field_of([](auto& spec) { spec.set_catch_up(static_cast<v1::CatchUp>(9)); }) == "spec.catch_up");
  CHECK(field_of([](auto& spec) { spec.set_catch_up_max(1001); }) == "spec.catch_up_max");
  CHECK(field_of([](auto& spec) { spec.set_catch_up_window_ms(-1); }) == "spec.catch_up_window_ms");
  CHECK(field_of([](auto& spec) { spec.set_jitter_ms(-1); }) == "spec.jitter_ms");
  CHECK(field_of([](auto& spec) { spec.mutable_task()->set_idempotency_key("k"); }) == "spec.task.idempotency_key");
  CHECK(field_of([](auto& spec) { spec.mutable_task()->set_not_before_unix_ms(5); }) == "spec.task.not_before_unix_ms");
  CHECK(field_of([](auto& spec) { spec.mutable_task()->set_title("${{ steps.a }}"); }) == "spec.task.title");
  CHECK(field_of([](auto& spec) { spec.mutable_task()->set_title("${{ schedule.fire_time"); }) == "spec.task.title");
  CHECK(field_of([](auto& spec) { spec.mutable_task()->set_payload("\"${{ schedule.when }}\""); }) ==
        "spec.task.payload");
  CHECK_FALSE(core::get_schedule(hive.tables, "s"));
}

TEST_CASE("schedules are listed by name, page by page") {
  schedule_fixture hive;
  for (const char* name : {"b", "a", "c", "a b"}) hive.made(hive.task_schedule(name), 2'000'000);
  v1::ListSchedulesRequest request;
  request.set_limit(3);
  const auto first = core::list_schedules(hive.tables, request);
  REQUIRE(first);
  REQUIRE(first->schedules_size() == 3);
  CHECK(first->schedules(0).spec().name() == "a");
  CHECK(first->schedules(1).spec().name() == "a b");
  request.set_after_name(first->next_after_name());
  const auto second = core::list_schedules(hive.tables, request);
  REQUIRE(second);
  REQUIRE(second->schedules_size() == 1);
  CHECK(second->schedules(0).spec().name() == "c");
  CHECK(second->next_after_name().empty());
  request.set_limit(1001);
  CHECK(core::list_schedules(hive.tables, request).failure().field == "limit");
}

TEST_CASE("a schedule makes plans, whose steps know its time and whose end is its own") {
  schedule_fixture hive;
  v1::ScheduleSpec spec = hive.task_schedule("s");
  spec.clear_task();
  spec.mutable_plan()->set_name("film");
  v1::Command command;
  auto& body = *command.mutable_set_schedule();
  *body.mutable_spec() = spec;
  body.set_next_fire_unix_ms(2'000'000);
  body.set_next_start_unix_ms(2'000'000);
  CHECK(hive.apply(command).status().field() == "plan");
  auto& begin = *body.mutable_plan()->mutable_begin();
  begin.set_step_count(1);
  begin.mutable_document()->set_name("film");
  begin.mutable_document()->set_arguments(R"({"at":"${{ schedule.fire_time }}"})");
  auto& step = *body.mutable_plan()->add_steps();
  step.mutable_step()->set_name("only");
  *step.mutable_task() = hive.spec();
  const auto made = hive.apply(command);
  REQUIRE(is_ok(made.status()));
  const auto plan = hive.fire(made.schedule().id(), 2'000'000, 3'000'000).id();
  CHECK(hive.runs() == std::vector{plan});
  const auto stored = core::get_plan_status(hive.tables, [&] {
    v1::GetPlanStatusRequest request;
    request.set_plan_id(plan);
    return request;
  }());
  REQUIRE(stored);
  CHECK(stored->plan().spec().arguments() == R"({"at":"time 2000000"})");
  const std::uint64_t only = stored->plan().spec().first_step_task_id();
  const auto task = core::get_task(hive.tables, task_id{only}, false, false);
  REQUIRE(task);
  CHECK(task->spec().made_for().fire_time() == "time 2000000");
  CHECK(task->status().schedule_id() == 0);
  hive.check_tables();
  hive.cancel(plan);
  CHECK(hive.runs().empty());
  hive.check_tables();
}

TEST_CASE("there is an end to the number of schedules") {
  schedule_fixture hive;
  hive.rules.flush(hive.tables);
  hive.tables.put(table::counter, "c", key{}.u64(100'000));
  REQUIRE(hive.rules.load(hive.tables));
  CHECK(hive.set(hive.task_schedule("s"), 2'000'000).status().code() == v1::ERROR_CODE_FAILED_PRECONDITION);
}
