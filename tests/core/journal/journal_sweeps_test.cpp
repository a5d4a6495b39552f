#include <algorithm>
#include <catch2/catch.hpp>
#include <string>
#include <vector>

#include "core/machine/entry_budget.hpp"
#include "tests/core/journal/journal_fixture.hpp"

namespace hive::core {

TEST_CASE_METHOD(journal_fixture, "a child that the function does not await cannot use up its cancel") {
  const auto id = run();
  const auto awaited = call(id, of_type("awaited")).child_task_id();
  take();
  const auto ignored = call(id, of_type("ignored")).child_task_id();
  suspend(id, {call_named("awaited")});
  cancel_task(id);
  tick_all();
  REQUIRE(task(ignored).state() == v1::TASK_STATE_CANCELED);
  finish(awaited);
  CHECK(take().at(0).journal().is_cancel_pending());
  CHECK(texts(id) == entry_texts{"call awaited=1", "call ignored open"});
  SECTION("the next entry meets the cancel") {
    open_wait(id, sleep_named("next"), 1000);
    CHECK(texts(id) == entry_texts{"call awaited=1", "sleep next canceled", "call ignored canceled"});
  }
  SECTION("the function awaits that child after all") {
    suspend(id, {call_named("ignored")});
    CHECK(texts(id) == entry_texts{"call awaited=1", "call ignored canceled"});
    CHECK_FALSE(take().at(0).journal().is_cancel_pending());
  }
  SECTION("a retry starts that child again") {
    confirm(id);
    retry_task(id);
    CHECK(texts(id) == entry_texts{"call awaited=1"});
  }
}

TEST_CASE_METHOD(journal_fixture, "the child that loses a race against a cancel cannot use it up either") {
  const auto id = run();
  const auto winner = call(id, of_type("child")).child_task_id();
  const auto loser = call(id, of_type("child"), 2).child_task_id();
  take();
  suspend(id, {call_named("child"), call_named("child", 2)});
  cancel_task(id);
  tick_all();
  finish(winner);
  confirm(loser);
  CHECK(take().at(0).journal().is_cancel_pending());
}

TEST_CASE_METHOD(journal_fixture, "a cancel that takes several batches spares the entries that undo things") {
  use_plain_runs();
  set_batch(1);
  const auto id = run();
  for (const char* name : {"a", "b", "c", "d"}) open_wait(id, sleep_named(name), 1'000'000);
  suspend(id, {sleep_named("b")});
  cancel_task(id);
  CHECK(is_suspended(id));
  while (is_suspended(id)) tick();
  take();
  REQUIRE(task(id).journal().open_entries() != 0);
  open_wait(id, sleep_named("undo"), 10);
  suspend(id, {sleep_named("undo"), signal_named("z")});
  REQUIRE(rules.load(tables));
  pass(10);
  CHECK(texts(id) == entry_texts{"sleep b canceled", "sleep a canceled", "sleep c canceled", "sleep d canceled",
                                 "sleep undo=", "signal z open"});
}

TEST_CASE_METHOD(journal_fixture, "a retried function gets no worker until its failed entries are gone") {
  const bool is_plain = GENERATE(false, true);
  if (is_plain) use_plain_runs();
  set_batch(1);
  v1::TaskSpec made = of_type("function");
  const bool is_an_item = GENERATE(false, true);
  if (is_an_item) fan_out(made, 1, 0);
  const auto head = run(made);
  const auto id = is_an_item ? ids.at("[0]") : head;
  do_step(id, "kept");
  call(id, of_type("detached"), 1, /*detaches=*/true);
  take();
  for (std::uint32_t count = 1; count <= 3; ++count) call(id, of_type("child"), count);
  give_up(id);
  if (GENERATE(false, true) || !is_plain) tick_all();  // a workflow's children must have ended
  REQUIRE(code_of(retry_task(head)) == errc::none);
  take();
  CHECK(is_queued(id));
  CHECK(code_of(signal(id, "s")) == errc::unavailable);
  tick_all();
  take();
  CHECK(task(id).attempt() == 2);
  CHECK(texts(id) == entry_texts{"step kept=1", "call detached open"});
}

TEST_CASE_METHOD(journal_fixture, "a long suspension is marked in batches, and loses no waking between them") {
  constexpr std::uint32_t count = 12;
  const bool needs_all = GENERATE(false, true);
  const int ticks_before = GENERATE(0, 1, 2);
  set_batch(1);
  const auto id = run();
  std::vector<v1::JournalKey> awaited;
  for (std::uint32_t i = 1; i <= count; ++i) awaited.push_back(open_wait(id, approval_named("a", i), 0).key());
  suspend(id, awaited, needs_all);
  for (int i = 0; i < ticks_before; ++i) tick();
  for (std::uint32_t i = 1; i < count && needs_all; ++i) approve(id, "a#" + std::to_string(i));
  CHECK(is_suspended(id));
  if (GENERATE(false, true)) tick_all();
  CHECK(is_suspended(id));
  approve(id, "a#" + std::to_string(count));
  tick_all();
  CHECK(is_queued(id));
  CHECK(task(id).journal().wakings() == 1);
}

TEST_CASE_METHOD(journal_fixture, "a cancel reaches a function whose suspension is still being marked") {
  set_batch(1);
  const auto id = run();
  std::vector<v1::JournalKey> awaited;
  for (std::uint32_t i = 1; i <= 5; ++i) awaited.push_back(open_wait(id, sleep_named("over", i), 0).key());
  for (std::uint32_t i = 1; i <= 7; ++i) awaited.push_back(call(id, of_type("child"), i).key());
  if (GENERATE(false, true)) awaited.push_back(signal_named("s"));
  suspend(id, awaited, /*needs_all=*/true);
  cancel_task(id);
  tick_all();
  CHECK(is_queued(id));
  CHECK(task(id).journal().open_entries() == 0);
}

TEST_CASE_METHOD(journal_fixture, "the rest of an earlier suspension does not wake a later one") {
  set_batch(1);
  const auto id = run();
  std::vector<v1::JournalKey> awaited;
  for (std::uint32_t i = 1; i <= 6; ++i) awaited.push_back(open_wait(id, approval_named("a", i), 0).key());
  suspend(id, awaited);
  approve(id, "a#1");
  approve(id, "a#6");
  take();
  suspend(id, {signal_named("s")});
  tick_all();
  CHECK(is_suspended(id));
}

TEST_CASE_METHOD(journal_fixture, "a suspension cannot await more signals than a task can keep") {
  const auto id = run();
  const std::vector<v1::JournalKey> awaited(untaken_signals_max + 1, signal_named("s"));
  CHECK(send(id, suspension(awaited)).status().field() == "suspended.awaited");
}

TEST_CASE_METHOD(journal_fixture, "a retried function gets the signals that came after its canceled wait, in order") {
  set_batch(GENERATE(1U, 100U));
  const auto id = run();
  suspend(id, {signal_named("s")});
  cancel_task(id);
  signal(id, "s", "1");
  signal(id, "s", "2");
  take();
  confirm(id);
  retry_task(id);
  tick_all();
  signal(id, "s", "3");
  CHECK(texts(id) == entry_texts{"signal s=1", "signal s#2=2", "signal s#3=3"});
  CHECK(task(id).journal().untaken_signals() == 3);
}

TEST_CASE_METHOD(journal_fixture, "a cancel closes the entries that were asked for before the function met it") {
  const auto id = run();
  do_step(id, "before");
  v1::TaskReport sibling = record_of(id, call_named("child"));
  *sibling.mutable_record()->mutable_call()->mutable_task() = of_type("child");
  cancel_task(id);
  open_wait(id, sleep_named("first"), 1000);
  CHECK(recorded(id, sibling).child_task_id() == 0);
  v1::TaskReport undo = record_of(id, sleep_named("undo"));
  undo.mutable_record()->mutable_wait()->set_duration_ms(1000);
  undo.mutable_record()->set_is_shielded(true);
  sent(id, undo);
  CHECK(texts(id) == entry_texts{"step before=1", "sleep first canceled", "call child canceled", "sleep undo open"});
}

TEST_CASE_METHOD(journal_fixture, "a plain run that meets an early cancel late is still bound by its run timeout") {
  use_plain_runs();
  v1::TaskSpec made = of_type("function");
  made.mutable_timeouts()->set_run_ms(100);
  made.mutable_timeouts()->set_total_ms(GENERATE(0, 150));
  const auto id = run(made);
  cancel_task(id);
  pass(200);
  open_wait(id, sleep_named("first"), 1000);
  tick_all();
  CHECK(task(id).reason() == v1::REASON_TIMED_OUT);
}

TEST_CASE_METHOD(journal_fixture, "a plan cannot be attached to a function that has begun") {
  const auto id = run();
  suspend(id, {signal_named("s")});
  v1::Command command = create_command(document({{"a"}}));
  command.mutable_create_plan()->mutable_begin()->set_parent_task_id(id);
  CHECK_THAT(apply(command).status().message(), Catch::Contains("it is a durable function that has begun"));
  CHECK(is_suspended(id));
}

TEST_CASE_METHOD(journal_fixture, "no command of a cancel or a retry writes much more than its budget") {
  constexpr std::uint32_t count = 6'000;
  is_checking = false;
  const auto id = run();
  std::vector<v1::JournalKey> awaited;
  for (std::uint32_t i = 1; i <= count; ++i) awaited.push_back(signal_named("s", i));
  suspend(id, awaited, /*needs_all=*/true);
  const auto most_writes = [&](const auto& begin) {
    tables.reset();
    begin();
    std::uint64_t most = tables.writes;
    for (auto due = rules.next_due_unix_ms(tables); due >= 0 && due <= now; due = rules.next_due_unix_ms(tables)) {
      tables.reset();
      tick();
      most = std::max(most, tables.writes);
    }
    return most;
  };
  CHECK(most_writes([&] { cancel_task(id); }) < command_budget_rows + 500);
  CHECK(task(id).journal().last_number() == count);
  take();
  confirm(id);
  CHECK(most_writes([&] { retry_task(id); }) < command_budget_rows + 500);
  expect_consistent();
  CHECK(take().at(0).journal().entries().empty());
}

}  // namespace hive::core
