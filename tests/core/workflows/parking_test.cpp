// A function that meets a bug keeps what it has, and is retried until its code is fixed.
#include <catch2/catch.hpp>
#include <string>
#include <vector>

#include "core/machine/commands.hpp"
#include "tests/core/workflows/workflow_fixture.hpp"

namespace hive::core {
namespace {

struct parking_fixture : workflow_fixture {
  std::uint64_t run_and_park(const v1::TaskSpec& made = of_type("flow")) {
    const auto id = run(made);
    record_and_park(id);
    return id;
  }
  void record_and_park(std::uint64_t id) {
    do_step(id, "charge");
    sent(id, bug());
    REQUIRE(task(id).reason() == v1::REASON_PARKED);
  }
  /// Parks a plain task, a step, an item or a child, with no free place in `max_parallel` beside it.
  std::uint64_t park_part(const std::string& kind) {
    if (kind == "task") return run_and_park();
    if (kind == "child") {
      const auto parent = run(of_type("flow"));
      call(parent, of_type("flow"));
      suspend(parent, {call_named("flow")});
    } else {
      v1::PlanDocument made = document({{"a"}});
      made.set_max_parallel(1);
      if (kind == "item") fan_out(*made.mutable_steps(0)->mutable_task(), 1, 0);
      create(made);
    }
    const auto id = start_all().at(0);
    record_and_park(id);
    return id;
  }
  [[nodiscard]] task_ids listed(const v1::ListTasksRequest& request) const {
    const auto page = list_tasks(tables.inner, request, now);
    REQUIRE(page);
    task_ids found;
    for (const v1::Task& one : page->tasks()) found.push_back(one.id());
    if (request.with_counts()) CHECK(page->counts().total() == found.size());
    return found;
  }
  [[nodiscard]] task_ids parked() const {
    v1::ListTasksRequest request;
    request.set_is_parked(true);
    request.set_with_counts(true);
    task_ids found = listed(request);
    CHECK(summarize(tables.inner).parked_tasks() == found.size());
    return found;
  }
};

}  // namespace

TEST_CASE_METHOD(parking_fixture, "a parked task is retried without limit, after 1 s and then doubling to 10 minutes") {
  v1::TaskSpec made = of_type("flow");
  made.mutable_retry()->set_max_attempts(1);
  const auto id = run(made);
  const std::int64_t since = now;
  do_step(id, "charge");
  for (const std::int64_t seconds : {1, 2, 4, 8, 16, 32, 64, 128, 256, 512, 600, 600}) {
    sent(id, bug("KeyError: 'id'", /*is_retryable=*/false));
    REQUIRE(task(id).state() == v1::TASK_STATE_SCHEDULED);
    CHECK(task(id).reason_text() == "KeyError: 'id'");
    CHECK(task(id).error().type() == "KeyError");
    pass(seconds * 1000 - 1);
    REQUIRE(start_all().empty());
    reload();
    pass(1);
    REQUIRE(start_all() == task_ids{id});
    CHECK(parked() == task_ids{id});
  }
  CHECK(task(id).failures() == 0);
  CHECK(task(id).journal().parking().count() == 12);
  CHECK(task(id).journal().parking().since_unix_ms() == since);
  CHECK(count_events(id, "task.parked") == 12);
  finish(id);
  CHECK(parked().empty());
}

TEST_CASE_METHOD(parking_fixture, "a task is parked until it records new work, suspends, restarts or ends") {
  const std::string how = GENERATE("record", "suspend", "restart", "fail");
  CAPTURE(how);
  const auto id = run_and_park();
  pass(1000);
  start_all();
  do_step(id, "charge");  // a repeated record is no progress
  CHECK(parked() == task_ids{id});
  if (how == "record") do_step(id, "ship");
  if (how == "suspend") suspend(id, {});
  if (how == "restart") restart(id);
  if (how == "fail") give_up(id);
  CHECK(parked().empty());
  if (how == "fail") return;
  start_all();
  sent(id, bug());
  CHECK(task(id).due_unix_ms() == now + 1000);
}

TEST_CASE_METHOD(parking_fixture, "a bug is an ordinary failure until the function has used its journal") {
  v1::TaskSpec made = of_type("flow");
  made.mutable_retry()->set_max_attempts(2);
  const auto id = run(made);
  signal(id, "go");
  v1::TaskReport report = bug();
  *report.mutable_journal()->add_taken_signals() = signal_named("go");
  sent(id, report);
  CHECK(task(id).reason() == v1::REASON_RETRY_BACKOFF);
  pass(60'000);
  start_all();
  sent(id, report);
  CHECK(task(id).state() == v1::TASK_STATE_FAILED);
  CHECK(task(id).reason_text() == "KeyError: 'id'");
  CHECK(task(id).error().type() == "KeyError");
  CHECK(sent(id, report).is_replay());

  const auto hopeless = run(made);
  sent(hopeless, bug("ambiguous", /*is_retryable=*/false));
  CHECK(task(hopeless).state() == v1::TASK_STATE_FAILED);
}

TEST_CASE_METHOD(parking_fixture, "a parked task keeps its children, timers and unique key, and accepts signals") {
  v1::TaskSpec made = of_type("flow");
  made.mutable_unique()->set_key("order");
  made.mutable_unique()->set_lasting(v1::Unique::ACTIVE);
  made.mutable_unique()->set_on_conflict(v1::Unique::RETURN);
  const auto id = run(made);
  const auto child = call(id, of_type("ship")).child_task_id();
  open_wait(id, sleep_named("nap"), 500);
  sent(id, bug());
  CHECK(create_task("again", made) == id);
  CHECK(code_of(signal(id, "go")) == errc::none);
  pass(500);
  REQUIRE(start_all() == task_ids{child});
  finish(child, "7");
  CHECK(task(id).reason() == v1::REASON_PARKED);
  CHECK(texts(id) == entry_texts{"signal go=1", "sleep nap=", "call ship=7"});
}

TEST_CASE_METHOD(parking_fixture, "a retry or a move without delay ends the pause of a parked task") {
  const std::string kind = GENERATE("task", "step", "item", "child");
  const std::string how = GENERATE("retry", "move", "bulk retry", "bulk move");
  CAPTURE(kind, how);
  const auto id = park_part(kind);
  if (how == "retry") {
    CHECK_FALSE(retry_task(id).is_replay());
    CHECK(retry_task(id).is_replay());
  } else if (how == "move") {
    v1::Command move = move_command(id);
    move.mutable_move_task()->set_delay_ms(0);
    applied(move);
  } else {
    v1::BulkChange change;
    change.mutable_filter()->set_is_parked(true);
    change.set_action(how == "bulk retry" ? v1::BulkChange::ACTION_RETRY : v1::BulkChange::ACTION_MOVE);
    if (how == "bulk move") change.set_delay_ms(0);
    change.set_is_dry_run(true);
    CHECK(run_bulk(change).changed() == 1);
    CHECK(start_all().empty());
    change.set_is_dry_run(false);
    CHECK(run_bulk(change).changed() == 1);
  }
  REQUIRE(start_all() == task_ids{id});
  CHECK(texts(id) == entry_texts{"step charge=1"});
  finish(id);
  tick_all();
  if (plan != 0) CHECK(plan_state() == v1::PLAN_STATE_COMPLETED);
}

TEST_CASE_METHOD(parking_fixture, "a move can put off the next attempt of a parked task") {
  const auto id = run_and_park();
  v1::Command move = move_command(id);
  move.mutable_move_task()->set_delay_ms(60'000);
  applied(move);
  pass(59'000);
  CHECK(start_all().empty());
  CHECK(task(id).reason() == v1::REASON_PARKED);
  retry_task(id);
  CHECK(start_all() == task_ids{id});
}

TEST_CASE_METHOD(parking_fixture, "a cancel runs a parked function at once, and a bug in its cleanup parks it again") {
  const std::string kind = GENERATE("task", "step", "item", "child");
  const bool is_fixed = GENERATE(false, true);
  CAPTURE(kind, is_fixed);
  const auto id = park_part(kind);
  if (plan != 0) {
    cancel();
  } else {
    cancel_task(kind == "child" ? task(id).parent().task_id() : id);
  }
  REQUIRE(start_all() == task_ids{id});
  sent(id, bug());
  CHECK(task(id).reason() == v1::REASON_PARKED);
  CHECK_THAT(explanation(id), Catch::Contains("cancel --now"));
  if (is_fixed) {
    pass(2000);
    REQUIRE(start_all() == task_ids{id});
    confirm(id);
  } else {
    pass(task(id).journal().stop().due_unix_ms() - now);
  }
  tick_all();
  CHECK(task(id).state() == v1::TASK_STATE_CANCELED);
  CHECK(parked().empty());
  if (plan != 0) CHECK(plan_state() == v1::PLAN_STATE_CANCELED);
}

TEST_CASE_METHOD(parking_fixture, "an immediate cancel and the total timeout end a parked task") {
  const auto canceled = run_and_park();
  cancel_task(canceled, 0, /*is_immediate=*/true);
  CHECK(task(canceled).state() == v1::TASK_STATE_CANCELED);

  v1::TaskSpec made = of_type("flow");
  made.mutable_timeouts()->set_total_ms(500);
  const auto id = run_and_park(made);
  pass(500);
  REQUIRE(start_all() == task_ids{id});
  sent(id, bug());
  pass(task(id).journal().stop().due_unix_ms() - now);
  CHECK(task(id).state() == v1::TASK_STATE_FAILED);
  CHECK(task(id).reason() == v1::REASON_TOTAL_TIMEOUT);
  CHECK(task(id).error().type() == "KeyError");
  CHECK(parked().empty());
}

TEST_CASE_METHOD(parking_fixture, "a bug does not park an attempt that has to stop at once") {
  const auto id = run(of_type("flow"));
  do_step(id, "charge");
  cancel_task(id, 0, /*is_immediate=*/true);
  sent(id, bug());
  CHECK(task(id).state() == v1::TASK_STATE_CANCELED);
}

TEST_CASE_METHOD(parking_fixture, "a function runs again at once without a signal that it has rejected") {
  v1::TaskSpec made = of_type("flow");
  made.mutable_retry()->set_max_attempts(1);
  const auto id = run(made);
  signal(id, "go");
  v1::TaskReport report = bug();
  *report.mutable_journal()->mutable_rejected_signal() = signal_named("go");
  *report.mutable_journal()->add_taken_signals() = signal_named("go");
  sent(id, report);
  REQUIRE(start_all() == task_ids{id});
  CHECK(entries(id).at(0).is_rejected());
  CHECK(task(id).failures() == 0);
  CHECK(parked().empty());

  // A signal that an earlier report has marked as taken stays, so the error is a bug.
  signal(id, "go");
  v1::TaskReport takes = step_report(id, step_named("charge"));
  *takes.mutable_journal()->add_taken_signals() = signal_named("go", 2);
  sent(id, takes);
  *report.mutable_journal()->mutable_rejected_signal() = signal_named("go", 2);
  sent(id, report);
  CHECK(parked() == task_ids{id});
}

TEST_CASE_METHOD(parking_fixture, "the retries of a parked task neither wait for a rate nor use it") {
  v1::Command command;
  command.mutable_set_queue()->mutable_queue()->set_name("default");
  command.mutable_set_queue()->mutable_queue()->mutable_rate()->set_count(1);
  command.mutable_set_queue()->mutable_queue()->mutable_rate()->set_per_ms(60'000);
  applied(command);
  const auto id = run_and_park();
  const auto other = create_task("other", of_type("job"));
  pass(1000);
  CHECK(start_all() == task_ids{id});
  pass(59'000);
  CHECK(start_all() == task_ids{other});
}

TEST_CASE_METHOD(parking_fixture, "skipping time passes over sleeps, but not over the pause of a parked task") {
  run_and_park();
  CHECK_FALSE(find_idle_wait_end(tables.inner));
  const auto sleeper = run(of_type("flow"));
  open_wait(sleeper, sleep_named("nap"), 5000);
  suspend(sleeper, {sleep_named("nap")});
  CHECK(find_idle_wait_end(tables.inner) == now + 5000);
}

TEST_CASE_METHOD(parking_fixture, "explain names the bug of a parked task, also while it is being retried") {
  const auto id = run_and_park();
  CHECK_THAT(explanation(id), Catch::StartsWith("Parked since") && Catch::Contains("The bug: KeyError: 'id'") &&
                                  Catch::Contains("hivectl task retry " + to_string(task_id{id})));
  retry_task(id);
  CHECK_THAT(explanation(id), Catch::Contains("is being retried. The bug: KeyError: 'id'"));
}

TEST_CASE_METHOD(parking_fixture, "has_journal lists the functions that have recorded or suspended") {
  const auto signaled = run(of_type("flow"));
  signal(signaled, "go");
  const auto recorded_one = run(of_type("flow"));
  do_step(recorded_one, "charge");
  const auto suspended = run(of_type("flow"));
  suspend(suspended, {signal_named("go")});
  v1::ListTasksRequest request;
  request.set_has_journal(true);
  request.set_with_counts(true);
  CHECK(listed(request) == task_ids{recorded_one, suspended});
}

TEST_CASE_METHOD(parking_fixture, "a parked report for an attempt that a client has ended frees its units") {
  v1::Command command;
  command.mutable_set_queue()->mutable_queue()->set_name("default");
  command.mutable_set_queue()->mutable_queue()->set_max_running(1);
  applied(command);
  const auto id = run(of_type("flow"));
  const auto next = create_task("next", of_type("flow"));
  command.mutable_update_task_status()->set_task_id(id);
  command.mutable_update_task_status()->set_attempt(1);
  command.mutable_update_task_status()->set_state(v1::TASK_STATE_FAILED);
  applied(command);
  CHECK(start_all().empty());
  sent(id, bug());
  CHECK(start_all() == task_ids{next});
}

}  // namespace hive::core
