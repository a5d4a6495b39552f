#include <catch2/catch.hpp>
#include <string>

#include "tests/core/journal/journal_fixture.hpp"

namespace hive::core {

TEST_CASE_METHOD(journal_fixture, "a suspended plain run gives up its slot and its limits, and keeps its unique key") {
  use_plain_runs();
  v1::Command limit;
  limit.mutable_set_limit()->mutable_limit()->set_name("db");
  limit.mutable_set_limit()->mutable_limit()->set_max_running(1);
  applied(limit);
  v1::TaskSpec made = of_type("function");
  made.add_limits()->set_name("db");
  made.mutable_limits(0)->set_units(1);
  const v1::TaskSpec rival = made;
  made.mutable_unique()->set_key("k");
  made.mutable_unique()->set_lasting(v1::Unique::ACTIVE);
  made.mutable_unique()->set_on_conflict(v1::Unique::RETURN);
  const auto id = run(made);
  const auto other = create_task("other", rival);
  CHECK(take().empty());
  suspend(id, {signal_named("go")});
  CHECK(out.freed_slots.size() == 1);
  CHECK(take().at(0).task_id() == other);
  CHECK(create_task("same", made) == id);
  signal(id, "go");
  CHECK(take().empty());
  finish(other);
  CHECK(take().at(0).task_id() == id);
}

TEST_CASE_METHOD(journal_fixture, "a suspended step gives its place in the plan to another, and waits for one again") {
  v1::PlanDocument made = document({{"a"}, {"b"}});
  made.set_max_parallel(1);
  create(made);
  REQUIRE(lease() == step_names{"a"});
  suspend(ids["a"], {signal_named("go")});
  REQUIRE(lease() == step_names{"b"});
  signal(ids["a"], "go");
  CHECK(lease().empty());
  complete("b");
  CHECK(run_all() == step_names{"a"});
  CHECK(plan_state() == v1::PLAN_STATE_COMPLETED);
}

TEST_CASE_METHOD(journal_fixture, "no order of closing and suspending loses a waking or makes two") {
  for (const bool needs_all : {false, true}) {
    for (int closed_before = 0; closed_before <= 2; ++closed_before) {
      CAPTURE(needs_all, closed_before);
      const auto id = run();
      for (int i = 0; i < closed_before; ++i) signal(id, "s");
      suspend(id, {signal_named("s"), signal_named("s", 2), signal_named("s", 2)}, needs_all);
      for (int closed = closed_before; closed <= 2; ++closed) {
        signal(id, "other");
        CHECK(is_queued(id) == (closed >= (needs_all ? 2 : 1)));
        signal(id, "s");
      }
      CHECK(count_events(id, "task.queued") == 2);
    }
  }
  const auto id = run();
  CHECK(send(id, suspension({sleep_named("unknown")})).status().field() == "suspended.awaited[0]");
  suspend(id, {});
  CHECK(is_queued(id));
}

TEST_CASE_METHOD(journal_fixture, "wakings are attempts, but neither failures nor past attempts") {
  const auto id = run();
  give_up(id, 0, /*is_retryable=*/true);
  pass(60'000);
  is_checking = false;
  for (int i = 0; i < 1100; ++i) {
    take();
    suspend(id, {});
  }
  expect_consistent();
  CHECK(take().at(0).attempt() == 1102);
  CHECK(task(id).journal().wakings() == 1100);
  REQUIRE(task(id).past_attempts_size() == 1);
  CHECK(task(id).past_attempts(0).text() == "boom");
}

TEST_CASE_METHOD(journal_fixture, "queue and run timeouts count per waking") {
  v1::TaskSpec made = of_type("function");
  made.mutable_timeouts()->set_queue_ms(100);
  made.mutable_timeouts()->set_run_ms(100);
  const auto id = run(made);
  for (std::uint32_t count = 1; count <= 3; ++count) {
    pass(90);
    open_wait(id, sleep_named("nap", count), 1000);
    suspend(id, {sleep_named("nap", count)});
    pass(1000);
    pass(90);
    REQUIRE(take().size() == 1);
  }
  pass(100);
  CHECK(task(id).reason() == v1::REASON_TIMED_OUT);
  CHECK(code_of(send(id, step_report(id, step_named("late")))) == errc::failed_precondition);
}

TEST_CASE_METHOD(journal_fixture, "signals are kept in order from the task's creation, and sent once per key") {
  v1::TaskSpec made = of_type("function");
  made.mutable_unique()->set_key("order-1");
  made.mutable_unique()->set_lasting(v1::Unique::ACTIVE);
  made.mutable_unique()->set_on_conflict(v1::Unique::RETURN);
  const auto id = create_task("function", made);
  CHECK(applied(signal_command(id, "s", "1", "k")).count() == 1);
  CHECK(applied(signal_command(id, "s", "9", "k")).is_replay());
  v1::Command by_key = signal_command(0, "s", " [2.50] ");
  by_key.mutable_signal_task()->set_unique_key("order-1");
  CHECK(applied(by_key).id() == id);
  CHECK(signal(id, "s", "{").status().field() == "value");
  CHECK(signal(id, "s#1").status().field() == "name");
  take();
  suspend(id, {signal_named("s", 4)});
  signal(id, "s", "3");
  CHECK(texts(id) == entry_texts{"signal s=1", "signal s#2= [2.50] ", "signal s#3=3", "signal s#4 open"});
  signal(id, "s", "4");
  take();
  v1::TaskReport last;
  last.mutable_completed();
  *last.mutable_journal()->add_taken_signals() = signal_named("s", 3);
  sent(id, last);
  CHECK(task(id).reason_text() == "signals that it never took: 1");
  CHECK(code_of(signal(id, "s")) == errc::failed_precondition);
  CHECK(code_of(apply(by_key)) == errc::not_found);
  CHECK(applied(signal_command(id, "s", "1", "k")).is_replay());
}

TEST_CASE_METHOD(journal_fixture, "signals that are not taken have a limit") {
  is_checking = false;
  const auto id = run();
  const std::string large(1 << 20, '1');
  for (int i = 0; i < 32; ++i) REQUIRE(code_of(signal(id, "s", large)) == errc::none);
  CHECK(code_of(signal(id, "s")) == errc::resource_exhausted);
  v1::TaskReport taken;
  taken.mutable_progress();
  *taken.mutable_journal()->add_taken_signals() = signal_named("s");
  sent(id, taken);
  CHECK(code_of(signal(id, "s")) == errc::none);
}

TEST_CASE_METHOD(journal_fixture, "a sleep's end is fixed when it is opened") {
  const auto id = run();
  const std::int64_t due = open_wait(id, sleep_named("nap"), 1000).due_unix_ms();
  pass(400);
  CHECK(open_wait(id, sleep_named("nap"), 5).due_unix_ms() == due);
  suspend(id, {sleep_named("nap")});
  pass(599);
  CHECK(is_suspended(id));
  pass(1);
  CHECK(task(id).reason() == v1::REASON_RESUMED);
}

TEST_CASE_METHOD(journal_fixture, "a signal that comes after its timeout has the higher number, and is kept") {
  const auto id = run();
  const v1::JournalKey timeout = make_journal_key(v1::JournalKey::KIND_TIMEOUT, "s", 1);
  open_wait(id, timeout, 100);
  suspend(id, {signal_named("s"), timeout});
  pass(100);
  signal(id, "s");
  CHECK(texts(id) == entry_texts{"timeout s=", "signal s=1"});
  CHECK(task(id).journal().untaken_signals() == 1);
}

TEST_CASE_METHOD(journal_fixture, "the loser of a race goes on, and open waits do not delay the end") {
  const auto id = run();
  for (const std::uint32_t count : {1U, 2U, 3U}) open_wait(id, sleep_named("nap", count), 100LL * count);
  suspend(id, {sleep_named("nap"), sleep_named("nap", 2)});
  pass(100);
  take();
  suspend(id, {signal_named("s")});
  pass(100);
  CHECK(is_suspended(id));
  signal(id, "s");
  take();
  finish(id);
  pass(100);
  CHECK(task(id).state() == v1::TASK_STATE_COMPLETED);
  CHECK(texts(id) == entry_texts{"sleep nap=", "sleep nap#2=", "signal s=1", "sleep nap#3 open"});
}

TEST_CASE_METHOD(journal_fixture, "an answer closes one open approval, and only an approver may give it") {
  const auto id = run();
  CHECK(code_of(approve(id, "ship")) == errc::failed_precondition);
  v1::TaskReport made = record_of(id, approval_named("ship"));
  made.mutable_record()->mutable_wait()->add_approvers("release");
  sent(id, made);
  CHECK(count_events(id, "task.approval_requested") == 1);
  suspend(id, {approval_named("ship")});
  CHECK(code_of(approve(id, "ship")) == errc::permission_denied);
  CHECK(code_of(approve(id, "shi", "token release")) == errc::failed_precondition);
  CHECK(approve(id, "", "token release").state() == v1::TASK_STATE_QUEUED);
  CHECK(entries(id).at(0).value() ==
        R"({"approved":true,"at":"1970-01-01T00:16:40.000Z","by":"token release","message":"","data":null})");
  CHECK(code_of(approve(id, "ship", "token release")) == errc::failed_precondition);
  take();
  open_wait(id, approval_named("ship", 2), 100);
  open_wait(id, approval_named("ship", 3), 0);
  CHECK(code_of(approve(id, "ship#1")) == errc::failed_precondition);
  CHECK(code_of(approve(id, "ship")) == errc::invalid_argument);
  pass(100);
  CHECK(code_of(approve(id, "ship#2")) == errc::failed_precondition);
  CHECK(texts(id).at(1) == "approval ship#2 timed out");
  CHECK(texts(id).at(2) == "approval ship#3 open");
}

TEST_CASE_METHOD(journal_fixture, "explain names what a task waits for, and lists find those that wait for a person") {
  const auto id = run();
  run();
  open_wait(id, approval_named("ship"), 5000);
  suspend(id, {approval_named("ship"), signal_named("stop")});
  const auto why = explain_task(tables.inner, task_id{id}, now, [](worker_id) { return worker_liveness{}; });
  CHECK(why->summary() == "Suspended since 1970-01-01T00:16:40.000Z, waiting for approval ship or signal stop.");
  CHECK(why->details(0).find("until 1970-01-01T00:16:45.000Z") != std::string::npos);
  CHECK(why->due_unix_ms() == now + 5000);
  v1::ListTasksRequest request;
  request.set_waits_for_approval(true);
  request.set_with_counts(true);
  const auto listed = list_tasks(tables.inner, request, now);
  CHECK(listed->counts().total() == 1);
  CHECK(listed->tasks(0).id() == id);
  approve(id, "ship");
  CHECK(list_tasks(tables.inner, request, now)->tasks().empty());
}

TEST_CASE_METHOD(journal_fixture, "time may be skipped only while nothing can run, and only to the end of a wait") {
  const auto id = run();
  open_wait(id, approval_named("ship"), 100);
  open_wait(id, sleep_named("nap"), 5000);
  approve(id, "ship");
  CHECK_FALSE(find_idle_wait_end(tables.inner));
  suspend(id, {sleep_named("nap")});
  CHECK(find_idle_wait_end(tables.inner) == now + 5000);
  const auto other = create_task("other", of_type("other"));
  CHECK_FALSE(find_idle_wait_end(tables.inner));
  cancel_task(other);
  cancel_task(id, 0, /*is_immediate=*/true);
  CHECK_FALSE(find_idle_wait_end(tables.inner));
}

}  // namespace hive::core
