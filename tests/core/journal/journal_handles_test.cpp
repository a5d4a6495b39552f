// The records of journal level 21: digests and positions, and opening, withdrawing and signaling.
#include <catch2/catch.hpp>
#include <string>

#include "tests/core/journal/handles_fixture.hpp"

namespace hive::core {

TEST_CASE_METHOD(handles_fixture, "an entry keeps the digest, position and flags of its first record") {
  const auto id = run();
  do_step(id, "a");
  v1::TaskReport first = shielded(open_report(id, "b"));
  first.mutable_record()->set_digest("first");
  first.mutable_record()->set_position(1);
  first.mutable_record()->set_is_inserted(true);
  CHECK(recorded(id, first).tries() == 0);
  CHECK(recorded(id, open_report(id, "b")).digest() == "first");
  v1::TaskReport last = step_report(id, step_named("b"));
  last.mutable_record()->set_digest("second");
  const v1::JournalEntry entry = recorded(id, last);
  CHECK(entry.number() == 2);
  CHECK(entry.digest() == "first");
  CHECK(entry.position() == 1);
  CHECK((entry.is_inserted() && entry.is_shielded()));

  v1::TaskReport marker = step_report(id, step_named("guard"), "true");
  marker.mutable_record()->set_is_marker(true);
  marker.mutable_record()->set_position(99);
  CHECK(recorded(id, marker).is_marker());
  CHECK(entries(id).back().position() == 2);
}

TEST_CASE_METHOD(handles_fixture, "a record with a wrong new field is refused by name, and leaves no trace") {
  const auto id = run();
  call(id, of_type("child"));
  v1::TaskReport made = open_report(id, "a");
  made.mutable_record()->set_digest(std::string(33, 'x'));
  CHECK(refusal_of(id, made) == "invalid_argument record.digest");
  made = open_report(id, "a");
  made.mutable_record()->set_is_marker(true);
  CHECK(refusal_of(id, made) == "invalid_argument record.is_marker");
  auto memo = made;
  memo.mutable_record()->clear_is_marker();
  memo.mutable_record()->set_is_memo(true);
  CHECK(refusal_of(id, memo) == "invalid_argument record.is_memo");
  made = open_report(id, "a");
  *made.mutable_record()->mutable_key() = sleep_named("a");
  CHECK(refusal_of(id, made) == "invalid_argument record.wait");
  CHECK(refusal_of(id, withdrawal(id, signal_named("s"))) == "invalid_argument record.key.kind");
  CHECK(refusal_of(id, send_report(id, step_named("a"), "", "1")) == "invalid_argument record.send.signal");
  made = send_report(id, step_named("a"));
  made.mutable_record()->mutable_send()->mutable_call()->set_count(2);
  CHECK(refusal_of(id, made) == "invalid_argument record.send.call");
  *made.mutable_record()->mutable_send()->mutable_call() = step_named("child");
  CHECK(refusal_of(id, made) == "invalid_argument record.send.call.kind");
  made = suspension({signal_named("s")});
  *made.mutable_suspended()->add_shielded_signals() = signal_named("t");
  CHECK(refusal_of(id, made) == "invalid_argument suspended.shielded_signals[0]");
  CHECK(texts(id) == entry_texts{"call child open"});
}

TEST_CASE_METHOD(journal_fixture, "an older worker gets a journal until it holds something that it would misread") {
  register_worker({});
  const auto id = run();
  do_step(id, "a");
  suspend(id, {});
  REQUIRE(take().size() == 1);
  CHECK(task(id).run().journal_level() == 0);
  v1::TaskReport made = record_of(id, sleep_named("nap"));
  made.mutable_record()->mutable_withdraw();
  sent(id, made);
  suspend(id, {});
  CHECK(task(id).run().journal_level() == 21);
  CHECK(take().empty());
}

TEST_CASE_METHOD(handles_fixture, "pages show the highest position of a suspension, until a retry or restart") {
  const auto id = run();
  const auto suspend_at = [&](std::uint32_t position, const std::vector<v1::JournalKey>& awaited) {
    v1::TaskReport made = suspension(awaited);
    made.mutable_suspended()->set_position(position);
    sent(id, made);
    return take().at(0).journal();
  };
  do_step(id, "a");
  do_step(id, "b");
  CHECK_FALSE(suspend_at(2, {}).has_suspended_position());
  CHECK(suspend_at(0, {step_named("a")}).has_suspended_position());
  CHECK(suspend_at(2, {step_named("a")}).suspended_position() == 2);
  CHECK(suspend_at(1, {step_named("a")}).suspended_position() == 2);
  SECTION("retry") {
    give_up(id);
    retry_task(id);
  }
  SECTION("restart") {
    v1::TaskReport made;
    made.mutable_restarted();
    sent(id, made);
  }
  CHECK_FALSE(take().at(0).journal().has_suspended_position());
}

TEST_CASE_METHOD(handles_fixture, "a withdrawal closes a wait or step at once, and leaves a closed entry alone") {
  const auto id = run();
  do_step(id, "done");
  open_wait(id, sleep_named("nap"), 1000);
  open_wait(id, approval_named("ship"), 0);
  recorded(id, open_report(id, "slow"));
  for (const auto& name : {step_named("done"), sleep_named("nap"), approval_named("ship"), step_named("slow"),
                           call_named("never"), sleep_named("nap")})
    withdraw(id, name);
  CHECK(events.back().task().message() == "call never withdrawn");
  pass(1000);
  CHECK(code_of(approve(id, "ship")) == errc::failed_precondition);
  CHECK(do_step(id, "slow").outcome() == v1::JournalEntry::OUTCOME_WITHDRAWN);
  CHECK(texts(id) == entry_texts{"step done=1", "sleep nap withdrawn", "approval ship withdrawn", "step slow withdrawn",
                                 "call never withdrawn"});
  CHECK_FALSE(task(id).journal().has_stop());
}

TEST_CASE_METHOD(handles_fixture, "a withdrawn call closes when its child has ended") {
  const auto id = run();
  const bool detaches = GENERATE(false, true);
  const auto child = call(id, of_type("child"), 1, detaches).child_task_id();
  SECTION("a queued child ends in the same command") {
    CHECK(withdraw(id, call_named("child")).outcome() == v1::JournalEntry::OUTCOME_WITHDRAWN);
    CHECK(task(child).reason() == v1::REASON_PARENT_CANCELED);
  }
  SECTION("a running child is asked to stop") {
    take();
    CHECK(withdraw(id, call_named("child")).is_withdrawing());
    CHECK(withdraw(id, call_named("child")).number() == 0);
    CHECK(task(child).cancel_requested());
    suspend(id, {call_named("child")});
    const bool is_faster = GENERATE(false, true);
    is_faster ? finish(child, "7") : confirm(child);
    CHECK(texts(id) == entry_texts{is_faster ? "call child=7" : "call child withdrawn"});
    CHECK(is_queued(id));
  }
  CHECK_FALSE(task(id).journal().has_stop());
}

TEST_CASE_METHOD(handles_fixture, "a withdrawal cancels a called plan or array") {
  const auto id = run();
  v1::TaskSpec array = of_type("child");
  fan_out(array, 3, 0);
  const v1::JournalEntry entry = GENERATE(false, true) ? call_plan(id, document({{"a"}, {"b"}})) : call(id, array);
  withdraw(id, entry.key());
  tick_all();
  CHECK(entries(id).at(0).outcome() == v1::JournalEntry::OUTCOME_WITHDRAWN);
  CHECK(task(entry.child_task_id()).state() == v1::TASK_STATE_CANCELED);
}

TEST_CASE_METHOD(handles_fixture, "a withdrawal after a failure does not prevent a retry, which forgets it") {
  const auto id = run();
  open_wait(id, sleep_named("nap"), 1000);
  const std::uint32_t failed = fail_step(id, "a").number();
  withdraw(id, sleep_named("nap"));
  give_up(id, failed);
  REQUIRE(code_of(retry_task(id)) == errc::none);
  CHECK(texts(id).empty());
}

TEST_CASE_METHOD(handles_fixture, "a signal to a child is recorded and delivered once") {
  const auto id = run();
  const auto child = call(id, of_type("child")).child_task_id();
  take();
  suspend(child, {signal_named("go")});
  CHECK(recorded(id, send_report(id, step_named("child.id"))).value() == id_json(child));
  CHECK(is_suspended(child));
  const v1::TaskReport made = send_report(id, step_named("child.signal:go"), "go", "7");
  CHECK(recorded(id, made).about_call().name() == "child");
  CHECK(recorded(id, made).number() == 2);
  CHECK(texts(child) == entry_texts{"signal go=7"});
  CHECK(entries(child).at(0).by() == to_string(task_id{id}));
  CHECK(is_queued(child));
}

TEST_CASE_METHOD(handles_fixture, "a signal that a child cannot take fails its step") {
  const auto id = run();
  const auto failure = [&](const std::string& name, const std::string& value) {
    const v1::JournalEntry entry = recorded(id, send_report(id, step_named("send"), name, value));
    CHECK(entry.outcome() == v1::JournalEntry::OUTCOME_FAILED);
    return entry.message();
  };
  SECTION("the child was refused") {
    v1::TaskSpec refused = of_type("child");
    refused.set_idempotency_key("k");
    call(id, refused);
    CHECK(failure("", "") == "the child was never started");
  }
  SECTION("the child exists") {
    const auto child = call(id, of_type("child")).child_task_id();
    const std::string start = "the signal was not sent to " + to_string(task_id{child}) + ": ";
    SECTION("a bad name") { CHECK(failure("a#1", "").starts_with(start + "name: ")); }
    SECTION("a bad value") { CHECK(failure("go", "{").starts_with(start + "value: is not valid JSON")); }
    SECTION("it has ended") {
      cancel_task(child);
      CHECK(failure("go", "") == start + "the task is canceled and takes no signals");
    }
    CHECK_FALSE(task(child).has_journal());
  }
}

TEST_CASE_METHOD(handles_fixture, "a retry that replaces a child forgets the steps about it") {
  if (GENERATE(false, true)) use_plain_runs();
  const auto id = run();
  if (GENERATE(false, true)) set_batch(1);
  do_step(id, "first");
  const auto child = call(id, of_type("child")).child_task_id();
  recorded(id, send_report(id, step_named("child.id")));
  for (std::uint32_t count = 1; count <= 3; ++count) recorded(id, send_report(id, step_named("go", count), "go"));
  if (GENERATE(false, true)) {
    cancel_task(child);
    recorded(id, send_report(id, step_named("go", 4), "go"));
  }
  give_up(id);
  const bool has_built_on_failure = task(id).journal().last_number() > 5;
  if (task(id).run().is_structured()) tick_all();  // its child must have ended
  REQUIRE(code_of(retry_task(id)) == errc::none);
  tick_all();
  CHECK(texts(id).size() == (has_built_on_failure ? 6 : 1));
}

TEST_CASE_METHOD(handles_fixture, "a workflow that has built on a child's id is rerun instead of retried") {
  const bool is_workflow = GENERATE(false, true);
  if (!is_workflow) use_plain_runs();
  const auto id = run();
  call(id, of_type("child"));
  recorded(id, send_report(id, step_named("child.id")));
  do_step(id, "announce");
  give_up(id);
  if (is_workflow) tick_all();  // its child must have ended
  const v1::Outcome outcome = retry_task(id);
  if (is_workflow) {
    CHECK(code_of(outcome) == errc::failed_precondition);
    CHECK(outcome.status().message().ends_with("--from step:child.id instead"));
    CHECK(texts(applied(rerun_command(id, "step:child.id")).id()).empty());
  } else {
    CHECK(texts(id) == entry_texts{"step announce=1"});
  }
}

TEST_CASE_METHOD(handles_fixture, "a rerun copies the steps about a child only with its call") {
  const auto id = run();
  const auto child = call(id, of_type("child")).child_task_id();
  v1::TaskReport made = send_report(id, step_named("child.id"));
  made.mutable_record()->set_digest("d");
  recorded(id, made);
  withdraw(id, sleep_named("nap"));
  do_step(id, "early");
  take();
  finish(child, "7");
  do_step(id, "late");
  finish(id);

  const v1::Outcome without = applied(rerun_command(id, "early"));
  CHECK(without.count() == 1);
  CHECK(texts(without.id()) == entry_texts{"sleep nap withdrawn"});
  const v1::Outcome with = applied(rerun_command(id, "late"));
  CHECK(with.count() == 4);
  CHECK(entries(with.id()).at(0).value() == id_json(child));
  CHECK(entries(with.id()).at(0).digest() == "d");
  CHECK(task(with.id()).run().has_digests());
}

TEST_CASE_METHOD(handles_fixture, "a completed task's message names its unfinished steps and children") {
  const auto id = run();
  open_wait(id, sleep_named("nap"), 1000);
  call(id, of_type("other"), 1, /*detaches=*/true);
  std::string expected;
  SECTION("waits and detached children are not unfinished work") {}
  SECTION("a step and a child") {
    recorded(id, open_report(id, "slow"));
    call(id, of_type("child"), 2);
    signal(id, "s");
    expected = "signals that it never took: 1; unfinished when it returned: step slow, call child#2";
  }
  SECTION("many") {
    for (std::uint32_t count = 1; count <= 7; ++count) call(id, of_type("t"), count);
    expected = "unfinished when it returned: call t, call t#2, call t#3, call t#4, call t#5, and more";
  }
  finish(id);
  CHECK(task(id).reason_text() == expected);
}

}  // namespace hive::core
