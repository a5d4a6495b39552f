#include <catch2/catch.hpp>
#include <string>

#include "core/machine/commands.hpp"
#include "tests/core/journal/journal_fixture.hpp"

namespace hive::core {

TEST_CASE_METHOD(journal_fixture, "a recorded step is in the assignment of the next attempt") {
  const auto id = run();
  do_step(id, "charge", "1250");
  lose_worker();
  const v1::JournalPage page = take().at(0).journal();
  REQUIRE(page.entries_size() == 1);
  CHECK(page.entries(0).value() == "1250");
  CHECK(page.entries(0).number() == 1);
}

TEST_CASE_METHOD(journal_fixture, "a repeated record answers the stored entry, and an older attempt is refused") {
  const auto id = run();
  do_step(id, "a", "1");
  CHECK(do_step(id, "a", "2").value() == "1");
  CHECK(count_events(id, "task.recorded") == 1);
  lose_worker();
  take();
  v1::TaskReport stale = step_report(id, step_named("b"));
  stale.set_attempt(1);
  CHECK(code_of(send(id, stale)) == errc::failed_precondition);
  CHECK(texts(id) == entry_texts{"step a=1"});
}

TEST_CASE_METHOD(journal_fixture, "an entry is known by its kind, name and count") {
  const auto id = run();
  do_step(id, "a");
  recorded(id, step_report(id, step_named("a", 2), "2"));
  open_wait(id, sleep_named("a"), 0);
  do_step(id, std::string(128, 'x'));
  for (const std::string& name : {std::string{}, std::string{"a#2"}, std::string(129, 'x'), std::string{"a\0b", 3}})
    CHECK(send(id, step_report(id, step_named(name))).status().field() == "record.key.name");
  CHECK(send(id, step_report(id, step_named("a", 0))).status().field() == "record.key.count");
  CHECK(send(id, record_of(id, step_named("b"))).status().field() == "record.step");
  CHECK(texts(id) == entry_texts{"step a=1", "step a#2=2", "sleep a=", "step " + std::string(128, 'x') + "=1"});
}

TEST_CASE_METHOD(journal_fixture, "an answer lists in order what has closed since the worker's last number") {
  const auto id = run();
  const std::string large = '"' + std::string(200'000, 'x') + '"';
  for (int i = 0; i < 3; ++i) signal(id, "s", large);
  const v1::JournalAnswer first = sent(id, step_report(id, step_named("a"))).journal();
  CHECK(first.entry().number() == 4);
  CHECK(first.closed_size() == 2);
  CHECK(first.known_number() == 2);
  CHECK(first.last_number() == 4);
  v1::TaskReport again;
  again.mutable_record()->set_known_number(2);
  const v1::JournalAnswer rest = sent(id, again).journal();
  REQUIRE(rest.closed_size() == 2);
  CHECK(rest.closed(0).number() == 3);
  CHECK(rest.known_number() == 4);
  v1::TaskReport quiet = step_report(id, step_named("b"));
  quiet.mutable_record()->set_is_quiet(true);
  CHECK(sent(id, quiet).journal().closed().empty());
  CHECK(entries(id).size() == 5);  // in two pages
}

TEST_CASE_METHOD(journal_fixture, "the tries of a step and its pauses survive a lost worker") {
  const auto id = run();
  const auto fail_try = [&](std::uint32_t number) {
    v1::TaskReport made = step_report(id, step_named("a"), "", v1::JournalEntry::OUTCOME_FAILED);
    auto& tried = *made.mutable_record()->mutable_step();
    tried.set_try_number(number);
    tried.set_is_retryable(true);
    tried.set_message("no route");
    tried.mutable_error()->set_type("OSError");
    tried.mutable_retry()->set_backoff_initial_ms(500);
    return recorded(id, made);
  };
  CHECK(fail_try(1).due_unix_ms() == now + 500);
  CHECK(fail_try(1).tries() == 1);
  lose_worker();
  CHECK(take().at(0).journal().entries(0).tries() == 1);
  suspend(id, {step_named("a")});
  pass(499);
  CHECK(is_suspended(id));
  pass(1);
  CHECK(take().at(0).journal().entries(0).due_unix_ms() == 0);
  CHECK(fail_try(2).due_unix_ms() == now + 1000);
  const v1::JournalEntry last = fail_try(3);
  CHECK(last.outcome() == v1::JournalEntry::OUTCOME_FAILED);
  CHECK(last.error().type() == "OSError");
  CHECK(last.message() == "no route");
  CHECK(fail_step(id, "for good").outcome() == v1::JournalEntry::OUTCOME_FAILED);
}

TEST_CASE_METHOD(journal_fixture, "a failed attempt keeps the journal, and a new step clears the failures") {
  const auto id = run();
  for (int i = 0; i < 5; ++i) {
    do_step(id, "s" + std::to_string(i));
    CHECK(task(id).failures() == 0);
    CHECK(task(id).workers_lost() == 0);
    give_up(id, 0, /*is_retryable=*/true);
    pass(60'000);
    take();
    start("function");
    lose_worker();
    take();
  }
  CHECK(task(id).failures() == 1);
  CHECK(entries(id).size() == 5);
}

TEST_CASE_METHOD(journal_fixture, "a journal's answer has the attempts left, which only new work raises") {
  v1::TaskSpec spec = of_type("function");
  spec.mutable_retry()->set_max_attempts(2);
  const auto id = run(spec);
  do_step(id, "first");
  give_up(id, 0, /*is_retryable=*/true);
  pass(60'000);
  CHECK(take().at(0).attempts_left() == 1);
  CHECK(sent(id, step_report(id, step_named("first"))).journal().attempts_left() == 1);
  CHECK(sent(id, step_report(id, step_named("second"))).journal().attempts_left() == 2);
}

TEST_CASE_METHOD(journal_fixture, "steps that changed code passes by are named in an event") {
  const auto id = run();
  v1::TaskReport made = step_report(id, step_named("new"));
  made.mutable_record()->add_passed_by("old");
  made.mutable_record()->add_passed_by("older#2");
  sent(id, made);
  CHECK(out.events.at(1).task().name() == "task.diverged");
  CHECK(out.events.at(1).task().message() == "old, older#2");
}

TEST_CASE_METHOD(journal_fixture, "a value or a journal beyond its limit is refused, after a warning at half") {
  const auto id = run();
  const std::string large((1 << 20) + 1, '1');
  CHECK(send(id, step_report(id, step_named("a"), large)).status().field() == "record.step.value");
  CHECK(signal(id, "s", large).status().field() == "value");
  do_step(id, "a");
  is_checking = false;
  const auto pretend = [&](std::uint32_t count, std::uint64_t bytes) {
    v1::TaskStatus full = task(id);
    full.mutable_journal()->set_entries(count);
    full.mutable_journal()->set_bytes(bytes);
    tables.put(table::task_status, key{}.u64(id), full.SerializeAsString());
  };
  pretend(journal_entries_max / 2 - 1, 0);
  do_step(id, "b");
  do_step(id, "c");
  CHECK(count_events(id, "task.journal_large") == 1);
  for (const bool is_long : {true, false}) {
    pretend(is_long ? journal_entries_max : 3, is_long ? 0 : journal_bytes_max);
    const v1::Outcome refused = send(id, step_report(id, step_named("d")));
    CHECK(code_of(refused) == errc::resource_exhausted);
    CHECK(refused.status().message().find("restart") != std::string::npos);
    CHECK(code_of(signal(id, "s")) == errc::resource_exhausted);
    CHECK(do_step(id, "a").number() == 1);
  }
}

TEST_CASE_METHOD(journal_fixture, "a step costs the same whatever the length of the journal") {
  is_checking = false;
  const auto id = run();
  const auto cost_of = [&](std::uint32_t count) {
    v1::TaskReport made = step_report(id, step_named("a", count));
    made.mutable_record()->set_known_number(count - 1);
    tables.reset();
    sent(id, made);
    return std::pair{tables.reads, tables.writes};
  };
  cost_of(1);
  const auto early = cost_of(2);
  for (std::uint32_t count = 3; count < 300; ++count) cost_of(count);
  CHECK(cost_of(300) == early);
}

TEST_CASE_METHOD(journal_fixture, "a task without a journal stores nothing of one") {
  const auto id = create_task("plain", of_type("plain"));
  CHECK_FALSE(take().at(0).has_journal());
  finish(id);
  CHECK_FALSE(task(id).has_journal());
  CHECK(tables.size(table::journal) + tables.size(table::journal_index) + tables.size(table::child) == 0);
}

TEST_CASE_METHOD(journal_fixture, "a journal is purged with its task, in batches") {
  is_checking = false;
  const auto id = run();
  for (std::uint32_t count = 1; count <= 1500; ++count) {
    v1::TaskReport made = step_report(id, step_named("a", count));
    made.mutable_record()->set_is_quiet(true);
    sent(id, made);
  }
  CHECK(code_of(purge_task(id)) == errc::failed_precondition);
  finish(id);
  is_checking = true;
  CHECK(code_of(purge_task(id)) == errc::none);
  CHECK(tables.size(table::journal) > 1000);
  CHECK(tick_all() > 1);
  CHECK(tables.size(table::journal) + tables.size(table::journal_index) == 0);
}

TEST_CASE_METHOD(journal_fixture, "the checker finds each row that a journal has lost") {
  const auto id = run();
  do_step(id, "a");
  signal(id, "s");
  open_wait(id, sleep_named("nap"), 1000);
  const auto child = call(id, of_type("child")).child_task_id();
  suspend(id, {sleep_named("nap")});
  const journal_id journal{id, 0};
  const std::vector<std::pair<table, key>> rows{
      {table::journal, entry_row(journal, step_named("a"))},
      {table::journal_index, number_row(journal, 1)},
      {table::journal_index, index_row(journal, journal_part::open, sleep_named("nap"))},
      {table::journal_index, index_row(journal, journal_part::untaken, signal_named("s"))},
      {table::journal_index, due_row(journal, entries(id).at(2))},
      {table::timer, timer_key(now + 1000, timer_kind::journal_due, id)},
      {table::child, key{}.u64(id).u64(child)}};
  for (const auto& [where, row] : rows) {
    const std::string value{tables.get(where, row).value()};
    tables.erase(where, row);
    CHECK_FALSE(check(tables.inner).violations().empty());
    tables.put(where, row, value);
  }
  expect_consistent();
}

}  // namespace hive::core
