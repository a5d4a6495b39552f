// Rejected signals, the idempotency keys of signals, and what a function asks for.
#include <catch2/catch.hpp>
#include <string>

#include "core/records/signal_key_rows.hpp"
#include "tests/core/journal/handles_fixture.hpp"

namespace hive::core {
namespace {

struct signals_fixture : handles_fixture {
  /// The function has received the signals `taken`, and did not catch the schema error of `rejected`.
  void fail_on(std::uint64_t id, const v1::JournalKey& rejected, const std::vector<v1::JournalKey>& taken,
               bool is_retryable = false) {
    v1::TaskReport made;
    made.mutable_failed()->set_is_retryable(is_retryable);
    made.mutable_failed()->mutable_error()->set_type("ValidationError");
    *made.mutable_journal()->mutable_rejected_signal() = rejected;
    made.mutable_journal()->mutable_taken_signals()->Assign(taken.begin(), taken.end());
    sent(id, made);
  }
  /// Takes the signals named "pay", restarts, and leases the task again.
  void restart(std::uint64_t id) {
    v1::TaskReport made;
    made.mutable_restarted();
    *made.mutable_journal()->add_taken_signals() = signal_named("pay", 1000);
    sent(id, made);
    take();
  }
  v1::Outcome pay(std::uint64_t id, const std::string& idempotency_key, const std::string& value = "1") {
    return apply(signal_command(id, "pay", value, idempotency_key));
  }
  [[nodiscard]] entry_texts asked(std::uint64_t id, const std::string& name = {}) const {
    v1::GetJournalRequest request;
    request.set_task_id(id);
    request.set_only_asked(true);
    request.set_name(name);
    entry_texts all;
    const bool has_news = has_journal_news(tables.inner, request);
    do {
      const v1::JournalPage page = get_journal(tables.inner, request, now).value().journal();
      for (const v1::JournalEntry& entry : page.entries()) all.push_back(describe_key(entry.key()));
      request.set_page_token(page.next_page_token());
    } while (!request.page_token().empty());
    CHECK(has_news == (!all.empty() || task(id).finished_unix_ms() != 0));
    return all;
  }
};

}  // namespace

TEST_CASE_METHOD(signals_fixture, "a signal is rejected when it has failed the task for good") {
  v1::TaskSpec made = of_type("function");
  made.mutable_retry()->set_max_attempts(2);
  const auto id = run(made);
  for (const char* name : {"pay", "pay", "note", "pay"}) signal(id, name);
  const std::vector taken{signal_named("pay", 3), signal_named("note")};
  fail_on(id, signal_named("pay", 2), taken, /*is_retryable=*/true);
  CHECK(count_events(id, "task.signal_rejected") == 0);
  CHECK(task(id).journal().untaken_signals() == 3);
  pass(hour_ms);
  take();
  fail_on(id, signal_named("pay", 2), taken, /*is_retryable=*/true);
  CHECK(task(id).state() == v1::TASK_STATE_FAILED);
  CHECK(events.back().task().name() == "task.signal_rejected");
  CHECK(events.back().task().message() == "pay#2");
  CHECK(task(id).journal().untaken_signals() == 2);

  SECTION("a rerun keeps the mark") { CHECK(entries(applied(rerun_command(id, "note")).id()).at(1).is_rejected()); }
  SECTION("a retry keeps the mark, and a restart leaves the signal behind") {
    retry_task(id);
    CHECK(take().at(0).journal().entries(1).is_rejected());
    v1::TaskReport again;
    again.mutable_restarted();
    sent(id, again);
    CHECK(texts(id) == entry_texts{"signal note=1", "signal pay=1"});
  }
  SECTION("an older worker, which would take the signal again, does not get the task") {
    register_worker({});
    retry_task(id);
    CHECK(take().empty());
  }
}

TEST_CASE_METHOD(signals_fixture, "a signal that was taken or never sent is not rejected") {
  const auto id = run();
  signal(id, "pay");
  v1::TaskReport made = step_report(id, step_named("a"));
  *made.mutable_journal()->add_taken_signals() = signal_named("pay");
  sent(id, made);
  fail_on(id,
          GENERATE(signal_named("pay"), signal_named("pay", 2), step_named("a"), signal_named(std::string(500, 'x'))),
          {});
  CHECK(task(id).state() == v1::TASK_STATE_FAILED);
  CHECK(count_events(id, "task.signal_rejected") == 0);
}

TEST_CASE_METHOD(signals_fixture, "a signal's key is tied to its name, and another value gets a warning") {
  const auto id = run();
  CHECK(pay(id, "k", "").count() == 1);
  const v1::Outcome same = pay(id, "k", "null");
  CHECK((same.is_replay() && same.warning().empty()));
  const v1::Outcome other = pay(id, "k", "2");
  CHECK((other.is_replay() && other.count() == 1 && !other.warning().empty()));
  const v1::Outcome renamed = apply(signal_command(id, "ship", "", "k"));
  CHECK(code_of(renamed) == errc::already_exists);
  CHECK(renamed.status().field() == "idempotency_key");
  finish(id);
  CHECK(pay(id, "k", "").is_replay());
  CHECK(texts(id) == entry_texts{"signal pay="});
}

TEST_CASE_METHOD(signals_fixture, "a signal's key lasts a day through any restarts, and as long as its journal") {
  const auto id = run();
  const std::string longest(128, 'k');
  pay(id, longest);
  for (int i = 0; i < 5; ++i) restart(id);
  pass(2 * hour_ms);
  pay(id, "later");
  restart(id);
  pass(22 * hour_ms - 1);
  CHECK(pay(id, longest).is_replay());
  pass(hour_ms + 1);
  CHECK(count_signal_keys(tables.inner, id) == 1);
  pass(100 * hour_ms);
  CHECK(pay(id, "later").is_replay());
  restart(id);
  tick_all();
  CHECK(tables.size(table::signal_key) == 0);
  CHECK_FALSE(pay(id, longest).is_replay());
}

TEST_CASE_METHOD(signals_fixture, "the keys of signals are purged with their task") {
  const auto id = run();
  const auto neighbor = run();
  pay(neighbor, "k");
  for (int i = 0; i < 40; ++i) pay(id, "k" + std::to_string(i));
  finish(id);
  purge_task(id);
  tick_all();
  CHECK(tables.size(table::signal_key) == 3);
  CHECK(pay(neighbor, "k").is_replay());
}

TEST_CASE_METHOD(signals_fixture, "a task that has too many keys forgets the oldest, and takes the signal") {
  const auto id = run();
  pay(id, "oldest");
  pass(1);
  pay(id, "newer");
  is_checking = false;
  tables.put(table::signal_key, signal_key_prefix(id, signal_key_part::total), key{}.u32(signal_keys_max));
  CHECK(pay(id, "newest").count() == 3);
  CHECK(count_signal_keys(tables.inner, id) == signal_keys_max);
  CHECK(pay(id, "newer").is_replay());
  CHECK_FALSE(pay(id, "oldest").is_replay());
}

TEST_CASE_METHOD(journal_fixture, "a signal's key that release 1.1.0 has stored keeps working") {
  const auto id = run();
  signal(id, "pay");
  const journal_id next_generation{id, task(id).journal().generation() + 1};
  tables.put(table::journal_index, index_prefix(next_generation, journal_part::signal_key).bytes("k"), key{}.u32(1));
  CHECK(applied(signal_command(id, "ship", "1", "k")).is_replay());
  CHECK(tables.size(table::signal_key) == 0);
  v1::TaskReport restart;
  restart.mutable_restarted();
  sent(id, restart);
  CHECK(applied(signal_command(id, "pay", "1", "k")).is_replay());
}

TEST_CASE_METHOD(signals_fixture,
                 "a function asks for its open approvals and for the signals that it is suspended for") {
  const auto id = run();
  do_step(id, "ship");
  open_wait(id, sleep_named("ship"), 1000);
  CHECK(asked(id).empty());
  open_wait(id, approval_named("ship"), 0);
  open_wait(id, approval_named("shipment"), 0);
  suspend(id, {signal_named("ship"), signal_named("stop")});
  CHECK(asked(id) == entry_texts{"approval ship", "approval shipment", "signal ship", "signal stop"});
  CHECK(asked(id, "ship") == entry_texts{"approval ship", "signal ship"});
  CHECK(asked(id, "sh").empty());
  signal(id, "ship");
  CHECK(asked(id, "stop").empty());
  take();
  suspend(id, {approval_named("ship")});
  CHECK(asked(id, "stop").empty());
  cancel_task(id, 0, /*is_immediate=*/true);
  CHECK(asked(id).empty());
}

TEST_CASE_METHOD(signals_fixture, "what a function asks for comes in pages") {
  const auto id = run();
  is_checking = false;
  for (std::uint32_t count = 1; count <= 70; ++count) {
    v1::TaskReport made = wait_report(id, approval_named("ship", count), 0);
    made.mutable_record()->mutable_wait()->set_prompt(std::string(4096, 'x'));
    sent(id, made);
  }
  suspend(id, {signal_named("go")});
  const entry_texts all = asked(id);
  REQUIRE(all.size() == 71);
  CHECK(all.at(69) == "approval ship#70");
}

TEST_CASE_METHOD(signals_fixture, "a wrong filter for what is asked is refused without waiting") {
  v1::GetJournalRequest request;
  request.set_task_id(run());
  const auto refused_field = [&] {
    CHECK(has_journal_news(tables.inner, request));
    return get_journal(tables.inner, request, now).failure().field;
  };
  request.set_name("ship");
  CHECK(refused_field() == "name");
  request.set_only_asked(true);
  request.set_name(GENERATE(std::string{"ship#2"}, std::string(129, 'x')));
  CHECK(refused_field() == "name");
  request.set_only_closed(true);
  CHECK(refused_field() == "only_asked");
}

}  // namespace hive::core
