#include <catch2/catch.hpp>
#include <string>

#include "tests/core/journal/journal_fixture.hpp"

namespace hive::core {

TEST_CASE_METHOD(journal_fixture, "a cancel closes what a plain run waits for, and later entries work as usual") {
  use_plain_runs();
  const auto id = run();
  open_wait(id, sleep_named("ignored"), 1'000'000);
  suspend(id, {signal_named("s")});
  CHECK(cancel_task(id).state() == v1::TASK_STATE_QUEUED);
  CHECK_FALSE(take().at(0).journal().is_cancel_pending());
  do_step(id, "refund");
  open_wait(id, sleep_named("settle"), 1000);
  suspend(id, {sleep_named("settle")});
  cancel_task(id);
  CHECK(is_suspended(id));
  signal(id, "s");
  pass(1000);
  take();
  lose_worker();
  take();
  confirm(id);
  CHECK(texts(id) ==
        entry_texts{"signal s canceled", "sleep ignored canceled", "step refund=1", "signal s#2=1", "sleep settle="});
  CHECK(task(id).state() == v1::TASK_STATE_CANCELED);
  CHECK(task(id).reason() == v1::REASON_CANCELED_BY_CLIENT);
}

TEST_CASE_METHOD(journal_fixture, "a cancel of a running function becomes the outcome of its next entry") {
  const bool is_plain = GENERATE(false, true);
  if (is_plain) use_plain_runs();
  const auto id = run();
  const bool has_begun = GENERATE(false, true);
  CHECK(code_of(send(id, step_report(id, step_named("a"), "", v1::JournalEntry::OUTCOME_CANCELED))) ==
        errc::invalid_argument);
  if (has_begun) do_step(id, "a");
  cancel_task(id);
  CHECK(out.revocations.size() == 1);
  CHECK(sent(id, step_report(id, step_named("a"))).journal().is_cancel_pending());
  CHECK(call(id, of_type("child")).child_task_id() == 0);
  CHECK((call(id, of_type("child"), 2).child_task_id() != 0) == is_plain);
  tick_all();
  CHECK(texts(id) ==
        entry_texts{"step a=1", "call child canceled", is_plain ? "call child#2 open" : "call child#2 canceled"});
  give_up(id, 0, /*is_retryable=*/true);
  CHECK(task(id).state() == v1::TASK_STATE_CANCELED);
}

TEST_CASE_METHOD(journal_fixture, "children are canceled first, and their entries close when they have ended") {
  const auto id = run();
  const auto child = call(id, of_type("child")).child_task_id();
  suspend(id, {call_named("child")});
  take();
  cancel_task(id);
  tick_all();
  CHECK(task(child).cancel_requested());
  CHECK(is_suspended(id));
  SECTION("the child stops") {
    confirm(child);
    CHECK(texts(id) == entry_texts{"call child canceled"});
    CHECK_FALSE(take().at(0).journal().is_cancel_pending());
  }
  SECTION("the child completes all the same, so the cancel is still to come") {
    finish(child);
    CHECK(take().at(0).journal().is_cancel_pending());
    suspend(id, {signal_named("s")});
    CHECK(texts(id) == entry_texts{"call child=1", "signal s canceled"});
  }
}

TEST_CASE_METHOD(journal_fixture, "undoing ends with its grace period, which a second cancel can shorten") {
  const auto id = run();
  suspend(id, {signal_named("s")});
  cancel_task(id);
  take();
  pass(24 * 3'600'000 - 1000);
  CHECK(task(id).journal().has_stop());
  SECTION("by default after a day") { pass(1000); }
  SECTION("sooner") {
    cancel_task(id, 10);
    pass(10);
  }
  SECTION("at once") {
    cancel_task(id, 0, /*is_immediate=*/true);
    CHECK(code_of(send(id, step_report(id, step_named("refund")))) == errc::failed_precondition);
    confirm(id);
  }
  CHECK(task(id).state() == v1::TASK_STATE_CANCELED);
}

TEST_CASE_METHOD(journal_fixture, "a total timeout counts through sleeps, and lets the function undo its work") {
  v1::TaskSpec made = of_type("function");
  made.mutable_timeouts()->set_total_ms(1000);
  const auto id = run(made);
  open_wait(id, sleep_named("nap"), 5000);
  suspend(id, {sleep_named("nap")});
  pass(1000);
  CHECK(take().at(0).run_limit_ms() == 0);
  do_step(id, "refund");
  finish(id);
  CHECK(texts(id) == entry_texts{"sleep nap canceled", "step refund=1"});
  CHECK(task(id).state() == v1::TASK_STATE_FAILED);
  CHECK(task(id).reason() == v1::REASON_TOTAL_TIMEOUT);
}

TEST_CASE_METHOD(journal_fixture, "a plan that ends lets its suspended steps and items undo their work") {
  const bool is_plain = GENERATE(false, true);
  if (is_plain) use_plain_runs();
  v1::PlanDocument made = document({{"a"}, {"b"}});
  made.set_deadline_ms(1000);
  const bool has_items = GENERATE(false, true);
  if (has_items) fan_out(*made.mutable_steps(0)->mutable_task(), 1, 0);
  create(made);
  lease();
  const auto id = ids.at(has_items ? "a[0]" : "a");
  suspend(id, {signal_named("s")});
  SECTION("fail_fast") { fail("b"); }
  SECTION("deadline") {
    complete("b");
    pass(1000);
  }
  tick_all();
  REQUIRE(take().size() == 1);
  open_wait(id, sleep_named("undo"), 10);
  suspend(id, {sleep_named("undo")});
  pass(10);
  REQUIRE(take().size() == 1);
  confirm(id);
  CHECK(task(id).state() == v1::TASK_STATE_CANCELED);
  CHECK(plan_state() == v1::PLAN_STATE_FAILED);
  if (!is_plain) return;
  retry();
  tick_all();
  CHECK(take().at(0).journal().generation() == 1);  // it has undone its work, so it starts over
}

TEST_CASE_METHOD(journal_fixture,
                 "a newer task with the same unique key starts when the function has undone its work") {
  v1::TaskSpec made = of_type("function");
  made.mutable_unique()->set_key("k");
  made.mutable_unique()->set_lasting(v1::Unique::ACTIVE);
  made.mutable_unique()->set_on_conflict(v1::Unique::RESTART);
  const auto id = run(made);
  suspend(id, {signal_named("s")});
  const auto newer = create_task("newer", made);
  REQUIRE(take().size() == 1);
  confirm(id);
  CHECK(is_queued(newer));
}

TEST_CASE_METHOD(journal_fixture,
                 "the retry of a plain run keeps the journal but for the failures that ended the task") {
  use_plain_runs();
  const auto id = run();
  fail_step(id, "caught");
  do_step(id, "fallback");
  open_wait(id, sleep_named("nap"), 100);
  const auto child = call(id, of_type("child")).child_task_id();
  give_up(id, fail_step(id, "fatal").number());
  if (GENERATE(false, true)) pass(100);
  REQUIRE(code_of(retry_task(id)) == errc::none);
  CHECK(texts(id) == entry_texts{"step caught failed", "step fallback=1", "sleep nap open"});
  take();
  const auto second = call(id, of_type("child")).child_task_id();
  CHECK(second != child);
  tick_all();
  pass(10'000);
  CHECK(task(child).state() == v1::TASK_STATE_CANCELED);
  CHECK(texts(id) == entry_texts{"step caught failed", "step fallback=1", "sleep nap=", "call child open"});
}

TEST_CASE_METHOD(journal_fixture, "a retry after a cancel waits for the same signal again") {
  const auto id = run();
  suspend(id, {signal_named("s")});
  cancel_task(id);
  take();
  confirm(id);
  REQUIRE(code_of(retry_task(id)) == errc::none);
  signal(id, "s");
  CHECK(texts(id) == entry_texts{"signal s=1"});
}

TEST_CASE_METHOD(journal_fixture, "a retry is refused if the function has worked since it saw its failure") {
  const auto id = run();
  do_step(id, "charge");
  const std::uint32_t failed = fail_step(id, "ship").number();
  do_step(id, "refund");
  give_up(id, failed);
  const v1::Outcome refused = retry_task(id);
  CHECK(code_of(refused) == errc::failed_precondition);
  CHECK(refused.status().message().find("rerun") != std::string::npos);
}

TEST_CASE_METHOD(journal_fixture, "a rerun is a new task with the entries that closed before the named one") {
  const auto id = run();
  do_step(id, "a");
  open_wait(id, approval_named("ship"), 0);
  approve(id, "ship");
  signal(id, "s");
  const auto child = call(id, of_type("b")).child_task_id();
  take();
  finish(child, "2");
  do_step(id, "b");
  CHECK(code_of(apply(rerun_command(id, "a"))) == errc::failed_precondition);
  finish(id);
  const entry_texts before = texts(id);
  CHECK(code_of(apply(rerun_command(id, "b"))) == errc::invalid_argument);
  CHECK(code_of(apply(rerun_command(id, "a#2"))) == errc::not_found);

  v1::Command command = rerun_command(id, "step:b");
  command.mutable_rerun_task()->set_dry_run(true);
  CHECK(applied(command).copied_size() == 3);
  CHECK(take().empty());
  command.mutable_rerun_task()->set_dry_run(false);
  const auto again = applied(command).id();
  CHECK(take().size() == 1);
  CHECK(task(again).journal().rerun_of_task_id() == id);
  signal(again, "s", "5");
  CHECK(texts(again) == entry_texts{"step a=1", "signal s=1", "call b=2", "signal s#2=5"});
  command.mutable_rerun_task()->set_keep_approvals(true);
  CHECK(entries(applied(command).id()).size() == 4);
  CHECK(entries(applied(rerun_command(id, "")).id()).empty());
  CHECK(texts(id) == before);
}

TEST_CASE_METHOD(journal_fixture, "a large journal is copied in batches before its rerun starts") {
  is_checking = false;
  const auto id = run();
  const std::string large(1 << 20, '1');
  for (int i = 0; i < 6; ++i) do_step(id, "s" + std::to_string(i), large);
  finish(id);
  const auto again = applied(rerun_command(id, "s5")).id();
  expect_consistent();
  CHECK(take().empty());
  CHECK(code_of(signal(again, "s")) == errc::unavailable);
  const bool is_purged = GENERATE(false, true);
  if (is_purged) purge_task(id);
  tick_all();
  expect_consistent();
  CHECK(task(again).state() == (is_purged ? v1::TASK_STATE_FAILED : v1::TASK_STATE_QUEUED));
  CHECK(task(again).journal().entries() == (is_purged ? 2 : 5));
}

TEST_CASE_METHOD(journal_fixture, "a restart begins a new generation with a new payload and the untaken signals") {
  const auto id = run();
  do_step(id, "a");
  const auto child = call(id, of_type("child")).child_task_id();
  applied(signal_command(id, "s", "1", "k"));
  signal(id, "t", "2");
  signal(id, "s", "3");
  v1::TaskReport made;
  made.mutable_restarted()->set_payload("[1]");
  *made.mutable_journal()->add_taken_signals() = signal_named("s");
  sent(id, made);
  tick_all();
  CHECK(task(child).reason() == v1::REASON_PARENT_CANCELED);
  const v1::TaskAssignment next = take().at(0);
  CHECK(next.spec().payload() == "[1]");
  CHECK(next.journal().generation() == 1);
  CHECK(applied(signal_command(id, "s", "1", "k")).is_replay());
  CHECK(texts(id) == entry_texts{"signal t=2", "signal s=3"});
  CHECK(tables.size(table::journal) == 2);
}

TEST_CASE_METHOD(journal_fixture, "each round of a repeated step, and each item, has its own journal") {
  v1::PlanDocument made = document({{"a"}});
  fan_out(*made.mutable_steps(0)->mutable_task(), 2, 0);
  made.mutable_steps(0)->mutable_repeat()->set_until("round >= 2");
  made.mutable_steps(0)->mutable_repeat()->set_max_rounds(3);
  create(made);
  lease();
  do_step(ids.at("a[0]"), "x");
  CHECK(texts(ids.at("a[1]")).empty());
  complete("a[0]");
  pass(60'000);
  const v1::JournalPage page = take().at(0).journal();
  CHECK(page.generation() == 1);
  CHECK(page.entries().empty());
}

}  // namespace hive::core
