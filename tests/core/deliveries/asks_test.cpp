// Requests that a function sends, and how their outcomes reach it.
#include <catch2/catch.hpp>
#include <string>

#include "core/tables/scans.hpp"
#include "tests/core/deliveries/deliveries_fixture.hpp"

namespace hive::core {

TEST_CASE_METHOD(deliveries_fixture, "an ask suspends until its reply, and follows its request") {
  auto receiver = tell();
  const auto asker = run();
  ask_and_wait(asker, 0);
  std::uint32_t count = 1;
  SECTION("in one journal") { count = 2; }
  SECTION("through a restart") { restart(receiver, 1); }
  SECTION("to a successor") { receiver = finish_after(receiver, 1); }
  pass(3 * day_ms);
  take();
  REQUIRE(is_suspended(asker));
  CHECK_THAT(explanation(asker), Catch::Contains("it has asked " + named(receiver)));
  reply(receiver, count, "7");
  CHECK(is_queued(asker));
  CHECK(texts(asker) == entry_texts{"ask say=7"});
  finish_after(receiver, count);
  expect_no_message_rows();
  CHECK(tables.size(table::ask) == 0);
}

TEST_CASE_METHOD(deliveries_fixture, "an ask fails when no reply can come") {
  const auto asker = run();
  const auto receiver = ask_and_wait(asker, 0);
  SECTION("its receiver completes") { finish_after(receiver, 1); }
  SECTION("its receiver fails") { raise_error(receiver); }
  SECTION("its receiver restarts after taking it") { restart(receiver, 1); }
  pass(0);
  CHECK(is_queued(asker));
  CHECK(entries(asker).at(0).error().type() == "Unanswered");
}

TEST_CASE_METHOD(deliveries_fixture, "an ask waits for the operator of an interrupted entity") {
  const auto asker = run();
  const auto entity = ask_and_wait(asker, 0);
  sent(entity, publishing({{"state", "[7]"}}));
  raise_error(entity);
  for (int i = 0; i < 3; ++i) pass(10 * day_ms);
  CHECK_THAT(explanation(asker), Catch::Contains("hivectl task retry " + named(entity)));
  SECTION("who continues it") {
    retried(entity);
    reply(entity, 1, "7");
    CHECK(texts(asker) == entry_texts{"ask say=7"});
  }
  SECTION("who resets it") {
    purge_task(entity);
    pass(0);
    CHECK_THAT(entries(asker).at(0).message(), Catch::Contains("was purged"));
  }
}

TEST_CASE_METHOD(deliveries_fixture, "a retried ask gets the reply to its first request, even days later") {
  const auto asker = run();
  const auto receiver = ask_and_wait(asker, 0, hour_ms);
  SECTION("after a cancel") { cancel_and_confirm(asker); }
  SECTION("after a timeout") {
    pass(hour_ms);
    CHECK(texts(asker) == entry_texts{"ask say timed out"});
    take();
    raise_error(asker);
  }
  reply(receiver, 1, "7");
  pass(3 * day_ms);
  retried(asker);
  CHECK(recorded(asker, message(asker, ask_named(), 0)).value() == "7");
  CHECK(count_events(receiver, "task.signaled") == 1);
}

TEST_CASE_METHOD(deliveries_fixture, "a retry repeats a request that was rejected") {
  const auto asker = run();
  const auto receiver = ask_and_wait(asker, 0);
  v1::TaskReport refusal = reply_report(receiver, 1, "");
  refusal.mutable_record()->mutable_reply()->set_is_rejected(true);
  refusal.mutable_record()->mutable_reply()->set_message("no funds");
  sent(receiver, refusal);
  CHECK(entries(asker).at(0).error().type() == "Rejected");
  CHECK(entries(asker).at(0).message() == "no funds");
  take();
  raise_error(asker);
  retried(asker);
  ask_and_wait(asker, 0);
  reply(receiver, 2, "7");
  CHECK(texts(asker) == entry_texts{"ask say=7"});
}

TEST_CASE_METHOD(deliveries_fixture, "a late reply reaches neither a withdrawn ask nor the ask of the next journal") {
  const auto asker = run();
  const auto receiver = run();
  for (const std::uint32_t count : {1U, 2U}) sent(asker, message(asker, ask_named(count), receiver));
  withdraw(asker, ask_named(2));
  reply(receiver, 2, "7");
  CHECK(texts(asker) == entry_texts{"ask say#2 withdrawn", "ask say open"});
  restart(asker);
  ask_and_wait(asker, receiver);
  reply(receiver, 1, "8");
  reply(receiver, 3, "9");
  CHECK(texts(asker) == entry_texts{"ask say=9"});
}

TEST_CASE_METHOD(deliveries_fixture, "explain names a cycle of asks and calls") {
  const auto first = run();
  const auto second = ask_and_wait(first, 0);
  const auto child = call(second, of_type("child")).child_task_id();
  suspend(second, {call_named("child")});
  take();
  CHECK_THAT(explanation(first), !Catch::Contains("cycle"));
  ask_and_wait(child, first, hour_ms);
  pass(0);
  CHECK_THAT(explanation(first),
             Catch::Contains(named(first) + " -> " + named(second) + " -> " + named(child) + " -> " + named(first)));
  const auto outsider = run();
  ask_and_wait(outsider, second);
  CHECK_THAT(explanation(outsider), Catch::Contains("cycle: " + named(second) + " -> " + named(child)));
}

TEST_CASE_METHOD(deliveries_fixture, "the checker notices an ask that no reply would reach") {
  ask_and_wait(run(), 0);
  tables.erase(table::ask, first_key(tables.inner, table::ask, GENERATE("a", "w")).value());
  CHECK(check(tables.inner).violations_size() == 1);
}

TEST_CASE_METHOD(deliveries_fixture, "a run that waits for all of its asks is freed from each deadlock") {
  const auto asker = run();
  const auto left = run();
  const auto right = run();
  v1::JournalKey second_ask = ask_named();
  second_ask.set_count(2);
  const auto ask_back = [&](std::uint64_t from) {
    sent(from, message(from, ask_named(), asker));
    suspend(from, {ask_named()});
  };
  const bool has_two_cycles = GENERATE(false, true);
  ask_back(left);
  if (has_two_cycles) ask_back(right);
  pass(1);
  sent(asker, message(asker, ask_named(), left));
  sent(asker, message(asker, second_ask, right));
  suspend(asker, {ask_named(), second_ask}, /*needs_all=*/true);
  pass(0);
  if (!has_two_cycles) reply(right, 1, "8");
  pass(1);
  CHECK(task(asker).state() == v1::TASK_STATE_QUEUED);
  CHECK_THAT(require_entry(tables.inner, {asker, 0}, ask_named()).message(), Catch::StartsWith("deadlock"));
}

TEST_CASE_METHOD(deliveries_fixture, "the newest request of a deadlock is rejected, and its receiver skips it") {
  const auto first = run();
  const auto second = run();
  sent(first, message(first, ask_named(), second));
  pass(1);
  sent(second, message(second, ask_named(), first));
  suspend(second, {ask_named()});
  suspend(first, {ask_named(), signal_named("other")});
  pass(0);
  REQUIRE(take().empty());  // the signal may still make it answer
  CHECK_THAT(explanation(second), Catch::Contains("does not wait for a request of this name now"));
  signal(first, "other");
  take();
  suspend(first, {ask_named()});
  pass(0);
  REQUIRE(take().at(0).task_id() == second);
  CHECK_THAT(require_entry(tables.inner, {second, 0}, ask_named()).message(), Catch::StartsWith("deadlock"));
  CHECK(require_entry(tables.inner, {first, 0}, signal_named("say")).is_rejected());
  reply(second, 1, "8");
  CHECK(texts(first).back() == "ask say=8");
}

TEST_CASE_METHOD(deliveries_fixture, "a deadlock that remains after a child has ended is broken") {
  const auto first = run();
  const auto second = run();
  ask_and_wait(second, first);
  pass(1);
  sent(first, message(first, ask_named(), second));
  const auto child = call(first, of_type("child")).child_task_id();
  suspend(first, {ask_named(), call_named("child")}, /*needs_all=*/true);
  take();
  pass(0);
  REQUIRE(is_suspended(first));
  finish(child);
  pass(0);
  CHECK_THAT(require_entry(tables.inner, {first, 0}, ask_named()).message(), Catch::StartsWith("deadlock"));
}

TEST_CASE_METHOD(deliveries_fixture, "a run can send to a receiver that needs a limit that it keeps, but not ask it") {
  v1::WorkerSpec keeper = worker.spec();
  for (v1::WorkflowType& workflow : *keeper.mutable_workflows()) workflow.set_keeps_limits(true);
  worker = join(keeper).worker();
  v1::Command set;
  set.mutable_set_limit()->mutable_limit()->set_name("db");
  set.mutable_set_limit()->mutable_limit()->set_max_running(1);
  applied(set);
  v1::TaskSpec limited = of_type("function");
  limited.add_limits()->set_name("db");
  limited.mutable_limits(0)->set_units(1);
  const auto id = run(limited);
  const auto refusal_for = [&](const v1::JournalKey& entry) {
    v1::TaskReport made = message(id, entry, 0);
    *made.mutable_record()->mutable_deliver()->mutable_start() = limited;
    return std::string{recorded(id, made).message()};
  };
  CHECK_THAT(refusal_for(ask_named(1)), Catch::Contains("the receiver needs a unit"));
  CHECK(refusal_for(step_named("send")).empty());
  CHECK_THAT(refusal_for(ask_named(2)), Catch::Contains("the receiver needs a unit"));
}

}  // namespace hive::core
