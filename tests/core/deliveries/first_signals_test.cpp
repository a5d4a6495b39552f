// A task that may be an entity keeps the signals that reach it before it has any state.
#include <catch2/catch.hpp>

#include "tests/core/deliveries/deliveries_fixture.hpp"

namespace hive::core {
namespace {

struct first_signals_fixture : deliveries_fixture {
  static v1::Command keeping() {
    v1::Command command = keyed("say");
    v1::Unique& unique = *command.mutable_signal_task()->mutable_start()->mutable_unique();
    unique.set_key(chat);
    unique.set_keeps_signals(true);
    return command;
  }
  static v1::Command submitting(v1::Unique::OnConflict on_conflict) {
    v1::Command command;
    *command.mutable_create_task()->mutable_spec() = holder_spec();
    command.mutable_create_task()->mutable_spec()->mutable_unique()->set_on_conflict(on_conflict);
    return command;
  }
  /// The first step fails for good, and the function does not catch that.
  std::uint64_t fail_load(std::uint64_t id) {
    fail_step(id, "load");
    v1::TaskReport failure;
    failure.mutable_failed()->mutable_error()->set_type("StepFailed");
    failure.mutable_journal()->set_failed_number(task(id).journal().last_number());
    sent(id, failure);
    return id;
  }
  std::uint64_t canceled_in_queue() {
    const auto id = applied(keeping()).id();
    cancel_task(id);
    return id;
  }
};

}  // namespace

TEST_CASE_METHOD(first_signals_fixture, "a task that is interrupted before its first signal waits for an operator") {
  const bool is_reset = GENERATE(false, true);
  std::uint64_t id = 0;
  SECTION("never leased") { id = canceled_in_queue(); }
  SECTION("only one of two senders asks for it") {
    const bool is_first = GENERATE(false, true);
    id = applied(is_first ? keeping() : keyed("say")).id();
    applied(is_first ? keyed("say") : keeping());
    cancel_task(id);
  }
  SECTION("by its queue timeout") {
    v1::Command command = keeping();
    command.mutable_signal_task()->mutable_start()->mutable_timeouts()->set_queue_ms(10);
    id = applied(command).id();
    pass(10);
  }
  SECTION("a guarded run of any sender") {
    id = tell();
    cancel_task(id, 0, /*is_immediate=*/GENERATE(false, true));
    confirm(id);
  }
  pass(30 * day_ms);
  const v1::Outcome refused = apply(keyed("say"));
  CHECK(verdict(refused) == "failed_precondition unique_key");
  CHECK_THAT(refused.status().message(), Catch::Contains("hivectl task retry " + named(id)));
  CHECK_THAT(explanation(id), Catch::Contains("hivectl task purge " + named(id)));
  CHECK(verdict(apply(without_start(keyed("say")))) == "failed_precondition unique_key");
  CHECK(verdict(apply(submitting(v1::Unique::RETURN))) == "already_exists spec.unique.key");

  const std::uint32_t kept = task(id).journal().untaken_signals();
  REQUIRE(verdict(is_reset ? purge_task(id) : retry_task(id)) == "accepted");
  const auto next = tell();
  CHECK((next != id) == is_reset);
  CHECK(task(next).journal().untaken_signals() == (is_reset ? 1 : kept + 1));
}

TEST_CASE_METHOD(first_signals_fixture, "an ordinary keyed workflow frees its key") {
  SECTION("if nobody asked to keep its signals") { cancel_task(applied(keyed("say")).id()); }
  SECTION("if it is canceled after it has taken a signal") {
    const auto id = applied(keeping()).id();
    tell();
    sent(id, taking(1, suspension({signal_named("other")})));
    cancel_and_confirm(id);
  }
  SECTION("if it raises an error") {
    applied(keeping());
    raise_error(tell());
  }
  SECTION("if its first step fails") { fail_load(tell()); }
  const v1::Outcome next = applied(keeping());
  CHECK(next.has_started());
  take();
  sent(next.id(), publishing({{"state", "\"packing\""}}));
  CHECK(task(next.id()).journal().untaken_signals() == 1);
}

TEST_CASE_METHOD(first_signals_fixture, "an entity takes over the signals of the runs whose loading step has failed") {
  const auto first = tell("1", "once");
  ask_key("request", "0");
  fail_load(first);
  const auto second = fail_load(tell("2"));
  const auto entity = tell("3");
  idle(entity, 1);
  CHECK(texts(entity) == entry_texts{"signal say=3", "signal say#2=1", "signal say#3=2"});
  CHECK(is_queued(entity));
  CHECK(apply(keyed("say", "1", "once")).is_replay());
  CHECK(answer(0, "request") == "unanswered");
  CHECK_THAT(log_of(entity), Catch::Contains("signals taken over from the failed run " + named(first) + ": 1"));
  CHECK_THAT(explanation(second), Catch::Contains("have moved to " + named(entity)));
  take();
  finish_after(entity, 3);
  retried(second);
  CHECK(task(second).journal().untaken_signals() == 0);
  CHECK(entries(second).at(0).is_rejected());
}

TEST_CASE_METHOD(first_signals_fixture, "a task that is replaced on purpose gives up its first signals") {
  const v1::Command replacing = submitting(GENERATE(v1::Unique::REPLACE, v1::Unique::RESTART));
  std::uint64_t next = 0;
  SECTION("while it waits") {
    applied(keeping());
    next = applied(replacing).id();
  }
  SECTION("while it is being canceled") {
    const auto id = tell();
    cancel_task(id);
    CHECK(verdict(apply(submitting(v1::Unique::RETURN))) == "already_exists spec.unique.key");
    next = applied(replacing).id();
    confirm(id);
  }
  SECTION("after its cancel") {
    canceled_in_queue();
    next = applied(replacing).id();
  }
  SECTION("by a rerun") { next = applied(rerun_command(canceled_in_queue(), "")).id(); }
  cancel_task(next);
  cancel_task(applied(keyed("say")).id());
  expect_no_message_rows();
}

TEST_CASE_METHOD(first_signals_fixture, "an ask waits for a receiver that keeps it, until that is replaced") {
  const auto asker = run();
  const auto receiver = ask_and_wait(asker, 0);
  cancel_and_confirm(receiver);
  pass(1);
  CHECK(is_suspended(asker));
  applied(submitting(v1::Unique::REPLACE));
  pass(1);
  CHECK(is_queued(asker));
}

TEST_CASE_METHOD(first_signals_fixture, "a task that raises before its first signal says so, and a retry gets it") {
  const auto id = tell();
  v1::TaskReport failure = record_of(id, step_named("load"));
  failure.mutable_failed()->set_message("the bank is down");
  failure.mutable_failed()->mutable_error()->set_type("BankError");
  sent(id, failure);
  CHECK_THAT(task(id).reason_text(), Catch::Contains("the bank is down") && Catch::Contains("never took: 1"));
  retried(id);
  CHECK(task(id).journal().untaken_signals() == 1);
}

}  // namespace hive::core
