// Signals that start their task, and the successors that get the untaken ones.
#include <catch2/catch.hpp>
#include <string>

#include "tests/core/messages/messages_fixture.hpp"

namespace hive::core {

TEST_CASE_METHOD(messages_fixture, "one command creates the task and delivers its signal, and later signals join it") {
  const v1::Outcome first = applied(starting_with("[1]", keyed("say", "1")));
  CHECK((first.has_started() && first.count() == 1 && first.state() == v1::TASK_STATE_QUEUED));
  const v1::Outcome second = applied(starting_with("[2]", keyed("say", "2")));
  CHECK((second.id() == first.id() && !second.has_started() && second.count() == 2));

  const v1::TaskAssignment leased = take().at(0);
  CHECK(leased.spec().payload() == "[1]");
  CHECK(leased.spec().unique().key() == chat);
  CHECK(leased.spec().unique().lasting() == v1::Unique::ACTIVE);
  CHECK(leased.journal().entries(0).origin().is_initial());
  CHECK(leased.journal().entries(1).origin().has_start());
  CHECK_FALSE(leased.journal().entries(1).origin().is_initial());
  CHECK(task(first.id()).keyed().is_started_by_signal());
}

TEST_CASE_METHOD(messages_fixture, "a wrong start is refused, whether or not a task holds the key") {
  if (GENERATE(false, true)) tell();
  const auto refusal = [this](const auto& change) {
    v1::Command command = keyed("say", "1", "k");
    change(*command.mutable_signal_task());
    tables.reset();
    const v1::Outcome outcome = apply(command);
    CHECK(tables.writes == 0);
    return verdict(outcome);
  };
  using request = v1::SignalTaskRequest;
  CHECK(refusal([](request& made) { made.mutable_start()->clear_type(); }) == "invalid_argument start.type");
  CHECK(refusal([](request& made) { made.mutable_start()->mutable_unique()->set_key("other"); }) ==
        "invalid_argument start.unique.key");
  CHECK(refusal([](request& made) { fan_out(*made.mutable_start(), 2, 0); }) == "invalid_argument start.fan_out");
  CHECK(refusal([](request& made) { made.mutable_start()->set_idempotency_key("k"); }) ==
        "invalid_argument start.idempotency_key");
  CHECK_THAT(refusal([](request& made) { made.mutable_start()->set_payload(json_of_size((1 << 20) + 1)); }),
             Catch::EndsWith(" start.payload"));
  CHECK(refusal([](request& made) { made.set_value("{"); }) == "invalid_argument value");
  CHECK(refusal([](request& made) { made.set_name("say#2"); }) == "invalid_argument name");
  CHECK(refusal([](request& made) { made.set_unique_key(std::string(129, 'k')); }) == "invalid_argument unique_key");
  CHECK_THAT(refusal([](request& made) {
               made.clear_unique_key();
               made.set_task_id(make_id(1, 1));
             }),
             Catch::StartsWith("invalid_argument"));
}

TEST_CASE_METHOD(messages_fixture, "a start of another type than the holder's is refused, and both are named") {
  const auto id = tell();
  v1::Command command = keyed("say");
  command.mutable_signal_task()->mutable_start()->set_type("other");
  const v1::Outcome outcome = apply(command);
  CHECK(code_of(outcome) == errc::failed_precondition);
  CHECK_THAT(outcome.status().message(), Catch::Contains("\"function\"") && Catch::Contains("\"other\""));
  CHECK(texts(id).size() == 1);
}

TEST_CASE_METHOD(messages_fixture, "a holder that is being stopped is unavailable, until the signal can start anew") {
  use_plain_runs();
  v1::Command command = keyed("say");
  command.mutable_signal_task()->mutable_start()->mutable_timeouts()->set_total_ms(1000);
  const auto id = applied(command).id();
  take();
  if (GENERATE(false, true)) do_step(id, "work");
  SECTION("by a cancel") { cancel_task(id); }
  SECTION("by an immediate cancel") { cancel_task(id, 0, /*is_immediate=*/true); }
  SECTION("by its total timeout") { pass(1000); }
  CHECK(code_of(apply(keyed("say", "2", "k"))) == errc::unavailable);
  confirm(id);
  const v1::Outcome again = applied(keyed("say", "2", "k"));
  CHECK((again.has_started() && !again.is_replay() && again.id() != id));
}

TEST_CASE_METHOD(messages_fixture, "a start that its queue refuses leaves no key behind") {
  v1::Command limit;
  limit.mutable_set_queue()->mutable_queue()->set_name("default");
  limit.mutable_set_queue()->mutable_queue()->set_max_queued(1);
  applied(limit);
  create_task("filler", of_type("other"));
  CHECK(code_of(apply(keyed("say", "1", "k"))) == errc::resource_exhausted);
  take();
  CHECK(applied(keyed("say", "1", "k")).has_started());
  CHECK(applied(keyed("say", "2")).count() == 2);  // the full queue does not concern a signal to the holder
}

TEST_CASE_METHOD(messages_fixture, "the idempotency key belongs to the unique key, and outlasts the task") {
  const auto id = tell("1", "k");
  finish_after(id, 1);
  if (GENERATE(false, true)) purge_task(id);
  const v1::Outcome same = applied(keyed("say", "1", "k"));
  CHECK((same.is_replay() && same.id() == id && same.count() == 1 && same.warning().empty()));
  const v1::Outcome other = applied(keyed("say", "2", "k"));
  CHECK((other.is_replay() && !other.warning().empty()));
  CHECK(verdict(apply(keyed("ship", "1", "k"))) == "already_exists idempotency_key");
  CHECK(take().empty());

  v1::Command elsewhere = keyed("say", "1", "k");
  elsewhere.mutable_signal_task()->set_unique_key("another chat");
  CHECK(applied(elsewhere).has_started());
}

TEST_CASE_METHOD(messages_fixture, "unique keys and idempotency keys of the greatest length do not run together") {
  const auto send_to = [this](const std::string& unique_key, const std::string& idempotency_key) {
    v1::Command command = as_request(keyed("say", "1", idempotency_key));
    command.mutable_signal_task()->set_unique_key(unique_key);
    return applied(command);
  };
  CHECK(send_to("ab", "c").has_started());
  CHECK(send_to("a", "bc").has_started());
  const std::string longest(128, 'k');
  CHECK(send_to(longest, longest).has_started());
  CHECK(send_to(longest, longest).is_replay());
}

TEST_CASE_METHOD(messages_fixture, "a completion moves untaken signals, in order, to a task from the newest start") {
  const auto id = tell("1");
  v1::Command second = starting_with("[2]", keyed("ship", "2", "k"));
  second.set_by("user ada");
  applied(second);
  signal(id, "plain", "3");
  applied(starting_with("[4]", keyed("say", "4")));
  applied(starting_with("[repeat]", keyed("ship", "2", "k")));
  const auto next = finish_after(id, 1);

  REQUIRE(next != 0);
  CHECK(task(next).keyed().continues_task_id() == id);
  CHECK(texts(next) == entry_texts{"signal ship=2", "signal say=4"});
  CHECK(entries(next).at(0).by() == "user ada");
  CHECK(take().at(0).spec().payload() == "[4]");
  CHECK(dropped(id) == entry_texts{"plain: 1"});
  CHECK(applied(keyed("say", "5")).id() == next);
  CHECK(applied(keyed("ship", "2", "k")).is_replay());

  const auto tasks = tables.size(table::task_status);
  CHECK(sent(id, taking(1, completion())).is_replay());
  CHECK(tables.size(table::task_status) == tasks);
}

TEST_CASE_METHOD(messages_fixture, "a task that has taken all its signals ends without a successor or an event") {
  const auto id = tell();
  tell();
  CHECK(finish_after(id, 2) == 0);
  CHECK(dropped(id).empty());
  expect_no_message_rows();
}

TEST_CASE_METHOD(messages_fixture, "a misspelled name runs the function at most once for each signal") {
  const auto id = tell("1");
  tell("2");
  tell("3");
  const auto next = finish_after(id, 0);
  CHECK(dropped(id).size() == 1);
  REQUIRE(next != 0);
  CHECK(texts(next) == entry_texts{"signal say=2", "signal say#2=3"});
  take();
  if (GENERATE(false, true)) restart(next);
  CHECK(finish_after(next, 0) == 0);
  CHECK(dropped(next) == entry_texts{"say: 2"});
  CHECK(take().empty());
  expect_no_message_rows();
}

TEST_CASE_METHOD(messages_fixture, "a task that took a signal before a restart passes its first signal on") {
  const auto id = applied(keyed("ship", "1")).id();
  tell("2");
  restart(id, 1);
  const auto next = finish_after(id, 0);
  REQUIRE(next != 0);
  CHECK(texts(next) == entry_texts{"signal ship=1"});
  CHECK(dropped(id).empty());
}

TEST_CASE_METHOD(messages_fixture, "a holder that was created directly gets a successor too") {
  const auto id = run(holder_spec());
  CHECK(tell("7") == id);
  CHECK_FALSE(task(id).keyed().is_started_by_signal());
  SECTION("when its worker completes it") { finish(id); }
  SECTION("when a client completes it") {
    v1::Command command;
    command.mutable_update_task_status()->set_task_id(id);
    command.mutable_update_task_status()->set_state(v1::TASK_STATE_COMPLETED);
    command.mutable_update_task_status()->set_force(true);
    applied(command);
  }
  CHECK(texts(task(id).keyed().continued_by_task_id()) == entry_texts{"signal say=7"});
}

TEST_CASE_METHOD(messages_fixture, "a signal is not lost if its holder keeps the key for another time than its life") {
  v1::TaskSpec made = holder_spec(GENERATE(v1::Unique::WAITING, v1::Unique::ACTIVE));
  if (made.unique().lasting() == v1::Unique::ACTIVE) made.mutable_unique()->set_for_ms(1000);
  const bool is_key_taken = GENERATE(false, true);
  CAPTURE(made.ShortDebugString(), is_key_taken);
  const auto id = create_task("holder", made);
  REQUIRE(tell("7") == id);
  pass(1000);
  const auto newer = is_key_taken ? tell("8") : 0;
  REQUIRE(newer != id);

  const auto next = finish_after(id, 0);
  REQUIRE(next != 0);
  CHECK_THAT(texts(next).back(), Catch::EndsWith("=7"));
  CHECK(applied(keyed("say", "9")).id() == (is_key_taken ? newer : next));
}

TEST_CASE_METHOD(messages_fixture, "a full or paused queue does not refuse a successor") {
  const auto id = tell("1");
  tell("2");
  v1::Command command;
  SECTION("full") {
    command.mutable_set_queue()->mutable_queue()->set_name("default");
    command.mutable_set_queue()->mutable_queue()->set_max_queued(1);
  }
  SECTION("paused") {
    command.mutable_pause_queue()->set_name("default");
    command.mutable_pause_queue()->set_is_paused(true);
  }
  applied(command);
  create_task("filler", of_type("other"));
  const auto next = finish_after(id, 1);
  REQUIRE(next != 0);
  CHECK(is_queued(next));
  CHECK(texts(next) == entry_texts{"signal say=2"});
}

TEST_CASE_METHOD(messages_fixture, "a limit that was lowered after the signal does not lose it") {
  const auto id = tell("1");
  v1::Command second = starting_with(json_of_size(2000), keyed("say", json_of_size(2000)));
  v1::LimitUse& use = *second.mutable_signal_task()->mutable_start()->add_limits();
  use.set_name("db");
  use.set_units(5);
  applied(second);
  v1::Command command;
  SECTION("of payloads") {
    core_limits lower;
    lower.payload_bytes_max = 1000;
    *command.mutable_set_limits() = set_limits(lower);
  }
  SECTION("of concurrency") {
    command.mutable_set_limit()->mutable_limit()->set_name("db");
    command.mutable_set_limit()->mutable_limit()->set_max_running(1);
  }
  applied(command);
  const auto next = finish_after(id, 1);
  REQUIRE(next != 0);
  CHECK(entries(next).at(0).value() == json_of_size(2000));
}

TEST_CASE_METHOD(messages_fixture, "a failed or canceled task keeps its signals and their start for a retry") {
  use_plain_runs();
  const auto id = tell("1", "k");
  applied(starting_with("[2]", keyed("say", "2")));
  SECTION("failed") { fail_without_error(id); }
  SECTION("canceled") {
    cancel_task(id, 0, /*is_immediate=*/true);
    confirm(id);
  }
  CHECK(task(id).keyed().continued_by_task_id() == 0);
  CHECK(dropped(id).empty());

  CHECK_THAT(applied(keyed("say", "1", "k")).warning(), Catch::Contains("task retry"));

  const auto other = tell("3");
  CHECK(texts(other) == entry_texts{"signal say=3"});
  CHECK(code_of(retry_task(id)) == errc::already_exists);
  finish_after(other, 1);
  REQUIRE(is_ok(retry_task(id).status()));
  take();
  CHECK(texts(finish_after(id, 1)) == entry_texts{"signal say=2"});
  CHECK(take().at(0).spec().payload() == "[2]");
}

TEST_CASE_METHOD(messages_fixture, "no signal starts afresh where an accident has ended a task with published state") {
  use_plain_runs();
  v1::Command first = keyed("say", "1", "k");
  v1::TaskSpec& start = *first.mutable_signal_task()->mutable_start();
  start.mutable_retry()->set_max_attempts(1);
  start.mutable_timeouts()->set_run_ms(1000);
  start.mutable_timeouts()->set_queue_ms(hour_ms);
  const auto id = applied(first).id();
  take();
  const bool has_state = GENERATE(false, true);
  const bool is_retried = GENERATE(false, true);
  sent(id, publishing({{"balance", has_state ? "7" : "null"}}));
  SECTION("lost workers") {
    for (int i = 0; i < 10 && task(id).finished_unix_ms() == 0; ++i) {
      sent(id, poll());
      lose_worker();
      take();
    }
  }
  SECTION("a failure without an exception, as from a dead process") { fail_without_error(id); }
  SECTION("a run timeout") {
    pass(1000);
    confirm(id);
  }
  SECTION("a queue timeout") {
    suspend(id, {});
    pass(hour_ms);
  }
  REQUIRE(task(id).state() == v1::TASK_STATE_FAILED);
  CHECK(applied(first).is_replay());
  const v1::Outcome outcome = apply(keyed("say", "2"));
  REQUIRE(verdict(outcome) == (has_state ? "failed_precondition unique_key" : "accepted"));
  if (!has_state) return;
  CHECK_THAT(outcome.status().message(),
             Catch::Contains(to_string(task_id{id})) && Catch::Contains("retry") && Catch::Contains("purge"));
  REQUIRE(is_ok((is_retried ? retry_task(id) : purge_task(id)).status()));
  CHECK((applied(keyed("say", "2")).id() == id) == is_retried);
}

TEST_CASE_METHOD(messages_fixture, "a signal starts afresh after an end that the code or a client has chosen") {
  use_plain_runs();
  v1::Command first = keyed("say");
  first.mutable_signal_task()->mutable_start()->mutable_timeouts()->set_total_ms(1000);
  const auto id = applied(first).id();
  take();
  sent(id, publishing({{"balance", "[7]"}, {"state", R"("packing")"}}));
  SECTION("a failure") { raise_error(id); }
  SECTION("a cancel") {
    cancel_task(id);
    confirm(id);
  }
  SECTION("a total timeout") {
    pass(1000);
    confirm(id);
  }
  CHECK(applied(keyed("say")).has_started());
}

TEST_CASE_METHOD(messages_fixture, "an entity's own error keeps its key, but its total timeout does not") {
  use_plain_runs();
  v1::Command first = keyed("say");
  first.mutable_signal_task()->mutable_start()->mutable_timeouts()->set_total_ms(1000);
  const auto id = applied(first).id();
  take();
  sent(id, publishing({{"state", GENERATE("[7]", " {}")}}));
  SECTION("an error") {
    raise_error(id);
    CHECK(verdict(apply(keyed("say"))) == "failed_precondition unique_key");
    REQUIRE(is_ok(purge_task(id).status()));
  }
  SECTION("a total timeout") {
    pass(1000);
    confirm(id);
  }
  CHECK(applied(keyed("say")).has_started());
}

TEST_CASE_METHOD(messages_fixture, "a task that waits to replace the holder gets the signals that the holder leaves") {
  const auto id = tell("1");
  tell("2");
  do_step(id, "work");
  v1::TaskSpec replacement = holder_spec();
  replacement.mutable_unique()->set_on_conflict(v1::Unique::RESTART);
  const auto newer = create_task("newer", replacement);
  CHECK(finish_after(id, 1) == newer);
  CHECK(texts(newer) == entry_texts{"signal say=2"});
  CHECK(take().size() == 1);
}

TEST_CASE_METHOD(messages_fixture, "signals are reported as dropped if a task of another type has taken the key") {
  const auto id = create_task("holder", holder_spec(v1::Unique::WAITING));
  ask_key("k");
  v1::TaskSpec made = holder_spec();
  made.set_type("other");
  const auto other = run(made);
  CHECK(finish_after(id, 0) == 0);
  CHECK(dropped(id) == entry_texts{"say: 1"});
  CHECK(answer(0, "k") == "unanswered");
  CHECK(texts(other).empty());
}

TEST_CASE_METHOD(messages_fixture, "a rerun's copy of a signal starts no successor") {
  const auto id = tell("1");
  tell("2");
  do_step(id, "work");
  give_up(id);
  const auto again = applied(rerun_command(id, "work")).id();
  CHECK(texts(again) == entry_texts{"signal say=1", "signal say#2=2"});
  take();
  CHECK(finish_after(again, 1) == 0);
  CHECK(dropped(again).size() == 1);
}

TEST_CASE_METHOD(messages_fixture, "plain signals start no successor, and the event about them is bounded") {
  const auto id = run(holder_spec());
  is_checking = false;
  for (int i = 0; i < 300; ++i) applied(without_start(keyed(std::to_string(i) + std::string(120, 'n'))));
  is_checking = true;
  CHECK(finish_after(id, 0) == 0);
  REQUIRE(dropped(id).size() == 1);
  CHECK(dropped(id).at(0).size() <= core_limits{}.reason_text_bytes_max);
  CHECK(take().empty());
}

TEST_CASE_METHOD(messages_fixture, "a successor gets as many signals as a task can leave untaken") {
  const auto id = tell("0");
  sent(id, taking(1, poll()));
  is_checking = false;
  std::uint32_t count = 0;
  while (is_ok(apply(keyed("say", std::to_string(count + 1), std::to_string(count))).status())) ++count;
  REQUIRE(count == 10'000);
  CHECK(code_of(apply(keyed("say"))) == errc::resource_exhausted);
  const auto moved = entries(finish_after(id, 1));
  REQUIRE(moved.size() == count);
  CHECK(std::ranges::all_of(moved, [](const auto& one) { return one.value() == std::to_string(one.number()); }));
  expect_consistent();
}

}  // namespace hive::core
