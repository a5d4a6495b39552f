// Steps, children and asks that outlast an outage, and the arguments of steps.
#include <catch2/catch.hpp>
#include <string>
#include <vector>

#include "tests/core/deliveries/deliveries_fixture.hpp"

namespace hive::core {
namespace {

struct outage_fixture : deliveries_fixture {
  v1::JournalEntry fail_mail(std::uint64_t id, bool has_timed_out) {
    const auto stored = read_entry(tables.inner, journal_of(id, task(id)), step_named("mail"));
    v1::TaskReport made = failed_try(id, "mail", stored ? stored->tries() + 1 : 1);
    made.mutable_record()->mutable_step()->set_is_persistent(true);
    made.mutable_record()->mutable_step()->set_has_timed_out(has_timed_out);
    made.mutable_record()->mutable_step()->set_message("too slow");
    return recorded(id, made);
  }
  /// Returns a run whose step has timed out ten times.
  std::uint64_t run_until_stalled() {
    const auto id = run();
    for (int i = 1; i < 10; ++i) REQUIRE_FALSE(is_stalled_step(fail_mail(id, true)));
    REQUIRE(is_stalled_step(fail_mail(id, true)));
    return id;
  }

  /// Calls a child that has three attempts, suspends for it, and leases it.
  std::uint64_t call_and_wait(std::uint64_t id, v1::TaskSpec child = of_type("child"), bool is_detached = false) {
    child.mutable_retry()->set_max_attempts(3);
    v1::TaskReport made = record_of(id, call_named(child.type()));
    *made.mutable_record()->mutable_call()->mutable_task() = child;
    made.mutable_record()->mutable_call()->set_is_persistent(true);
    made.mutable_record()->mutable_call()->set_is_detached(is_detached);
    const std::uint64_t started = recorded(id, made).child_task_id();
    suspend(id, {call_named(child.type())});
    take();
    return started;
  }
  static v1::TaskReport refusal() {
    v1::TaskReport made;
    made.mutable_failed()->set_message("503");
    made.mutable_failed()->set_is_retryable(true);
    made.mutable_failed()->mutable_error()->set_type("ConnectionError");
    return made;
  }
  /// Leaves the child in the backoff after its last failure. A parent that a failure has woken waits for it again.
  void fail_child(std::uint64_t child, int times, const v1::TaskReport& how = refusal()) {
    for (int i = 0; i < times; ++i) {
      if (task(child).state() == v1::TASK_STATE_SCHEDULED) next_attempt();
      sent(child, how);
      const v1::ParentLink parent = task(child).parent();
      if (task(child).state() != v1::TASK_STATE_SCHEDULED || !is_queued(parent.task_id())) continue;
      take();
      suspend(parent.task_id(), {call_named(parent.name())});
    }
  }
  std::vector<v1::TaskAssignment> next_attempt() {
    pass(60'000);
    return take();
  }

  /// Returns an entity that refuses messages until an operator retries it.
  std::uint64_t interrupted_entity() {
    const auto id = tell();
    idle(id, 1);
    cancel_and_confirm(id);
    return id;
  }
  [[nodiscard]] v1::TaskReport patient_ask(std::uint64_t from, std::int64_t timeout_ms = 0) const {
    v1::TaskReport made = message(from, ask_named(), 0);
    made.mutable_record()->mutable_deliver()->set_is_persistent(true);
    made.mutable_record()->mutable_deliver()->set_timeout_ms(timeout_ms);
    return made;
  }

  [[nodiscard]] std::vector<std::uint64_t> parked_counts() const {
    v1::ListTasksRequest request;
    request.set_with_error_groups(true);
    request.set_with_retried(true);
    request.set_is_parked(true);
    const auto listed = list_tasks(tables.inner, request, now);
    REQUIRE(listed);
    std::vector<std::uint64_t> counts;
    for (const v1::ErrorGroup& group : listed->error_groups()) counts.push_back(group.retrying());
    return counts;
  }
};

}  // namespace

TEST_CASE_METHOD(outage_fixture, "a step that has timed out ten times waits for an operator") {
  const auto id = run_until_stalled();
  CHECK(next_attempt().empty());
  suspend(id, {step_named("mail")});
  pass(400 * day_ms);
  CHECK(take().empty());
  CHECK_FALSE(find_idle_wait_end(tables.inner));
  CHECK(summarize(tables.inner).stalled_tasks() == 1);
  CHECK_THAT(explanation(id), Catch::Contains("needs an operator") && Catch::Contains("10 tries of step mail") &&
                                  Catch::Contains("hivectl task retry") && !Catch::Contains("9999"));
  retried(id);
  CHECK(out.assignments.at(0).message.journal_level() == 23);
  CHECK(summarize(tables.inner).stalled_tasks() == 0);
  CHECK(fail_mail(id, false).due_unix_ms() <= now + 60'000);
  CHECK(is_stalled_step(fail_mail(id, true)));
}

TEST_CASE_METHOD(outage_fixture, "a stalled step is never a dead end") {
  const auto id = run_until_stalled();
  SECTION("a retry reaches it while another branch runs") { CHECK_FALSE(retry_task(id).is_replay()); }
  SECTION("its run is parked again after a bug") {
    v1::TaskReport bug;
    bug.mutable_parked()->set_message("KeyError");
    sent(id, bug);
    next_attempt();
    suspend(id, {step_named("mail")});
    retried(id);
  }
  SECTION("its run has failed meanwhile") {
    raise_error(id);
    retried(id);
  }
  SECTION("a cancel closes it") {
    suspend(id, {step_named("mail")});
    cancel_task(id);
    CHECK(texts(id) == entry_texts{"step mail canceled"});
  }
  CHECK(task(id).journal().stalled_steps() == 0);
}

TEST_CASE_METHOD(outage_fixture, "an explanation names the running step and its age") {
  const auto id = run();
  v1::TaskReport made = record_of(id, step_named("mail"));
  made.mutable_record()->mutable_open();
  sent(id, made);
  pass(90'000);
  CHECK_THAT(explanation(id), Catch::Contains("It is running step mail, which began 1m30s ago."));
}

TEST_CASE_METHOD(outage_fixture, "a persistent child keeps trying, and parks its parent until it ends") {
  const auto id = run();
  const auto child = call_and_wait(id);
  fail_child(child, 2);
  CHECK_FALSE(task(id).journal().has_parking());
  CHECK(next_attempt().at(0).attempts_left() == 2);
  fail_child(child, 4);
  CHECK(task(id).journal().parking().count() == 6);
  CHECK(task(id).journal().wakings() == 1);
  CHECK(count_events(id, "task.parked") == 1);
  CHECK_THAT(explanation(id), Catch::Contains("call child: 503"));
  CHECK_THAT(explanation(child), Catch::Contains("6 failures so far"));
  CHECK_FALSE(retry_task(id).is_replay());
  REQUIRE(take().at(0).task_id() == child);
  SECTION("it completes") {
    finish(child, "7");
    CHECK(texts(id) == entry_texts{"call child=7"});
  }
  SECTION("its error is not retryable") {
    raise_error(child);
    CHECK(texts(id) == entry_texts{"call child failed"});
    CHECK_FALSE(task(child).parent().is_persistent());
  }
  CHECK(is_queued(id));
  CHECK_FALSE(task(id).journal().has_parking());
}

TEST_CASE_METHOD(outage_fixture, "a parked child wakes its parent again only if that has something new to see") {
  const auto id = run();
  const auto child = call_and_wait(id);
  fail_child(child, 5);
  REQUIRE(task(id).journal().wakings() == 1);
  signal(id, "note");
  REQUIRE(is_suspended(id));
  fail_child(child, 1);
  CHECK(task(id).journal().wakings() == 2);
}

TEST_CASE_METHOD(outage_fixture, "only the errors of a plain child that is not detached persist") {
  const auto id = run();
  v1::TaskReport how = refusal();
  std::uint64_t child = 0;
  SECTION("a workflow") { child = call_and_wait(id, of_type("function")); }
  SECTION("a detached child") { child = call_and_wait(id, of_type("child"), /*is_detached=*/true); }
  SECTION("a crash or timeout") {
    child = call_and_wait(id);
    if (GENERATE(false, true)) {
      how.mutable_failed()->clear_error();
    } else {
      how.mutable_failed()->set_is_time_over(true);
    }
  }
  fail_child(child, 3, how);
  CHECK(task(child).state() == v1::TASK_STATE_FAILED);
  CHECK(count_events(id, "task.parked") == 0);
}

TEST_CASE_METHOD(outage_fixture, "one timeout does not end a long outage of a child, but a cancel does") {
  const auto id = run();
  const auto child = call_and_wait(id);
  fail_child(child, 5);
  v1::TaskReport timeout = refusal();
  timeout.mutable_failed()->set_is_time_over(true);
  fail_child(child, 1, timeout);
  CHECK(task(child).state() == v1::TASK_STATE_SCHEDULED);
  cancel_task(id);
  pass(0);
  CHECK(task(child).state() == v1::TASK_STATE_CANCELED);
  CHECK(texts(id) == entry_texts{"call child canceled"});
}

TEST_CASE_METHOD(outage_fixture, "runs behind one outage are one group, and their rows do not grow") {
  const auto first = run();
  const auto second = run();
  const auto child = call_and_wait(first);
  fail_child(child, 3);
  fail_child(call_and_wait(second), 3);
  CHECK(parked_counts() == std::vector<std::uint64_t>{2});
  const auto bytes = [&] {
    return task(first).ByteSizeLong() + task(child).ByteSizeLong() + entries(first).at(0).ByteSizeLong();
  };
  fail_child(child, 20);
  const std::size_t early = bytes();
  fail_child(child, 100);
  CHECK(bytes() < early + 100);  // only numbers get longer
}

TEST_CASE_METHOD(outage_fixture, "steps that keep trying are grouped by their code and error, and not by message") {
  const auto fail = [&](const std::string& step, const std::string& type, const std::string& function = "") {
    const auto id = run();
    v1::TaskReport made = failed_try(id, step, 1);
    v1::JournalRecord::Step& failed = *made.mutable_record()->mutable_step();
    failed.set_is_persistent(true);
    failed.set_message("cannot deliver to " + std::string(id % 100, 'a') + "@example.org");
    failed.mutable_error()->set_type(type);
    if (!function.empty()) failed.mutable_error()->set_traceback("  File \"shop.py\", line 7, in " + function);
    recorded(id, made);
  };
  for (const char* const step : {"mail-ann", "mail-bob", "mail-cyd", "mail-dan"}) fail(step, "OSError", "mail");
  for (int i = 0; i < 3; ++i) fail("pay", "OSError");
  for (int i = 0; i < 2; ++i) fail("ship", "OSError");
  fail("pay", "KeyError");
  CHECK(parked_counts() == std::vector<std::uint64_t>{4, 3, 2, 1});
}

TEST_CASE_METHOD(outage_fixture, "children that keep trying, and their parents, are grouped without their messages") {
  const auto first = run();
  const auto second = run();
  std::vector<std::uint64_t> children;
  for (const auto id : {first, second}) {
    v1::TaskReport failure = refusal();
    failure.mutable_failed()->set_message(id == first ? "no route to ann" : "no route to bob");
    fail_child(children.emplace_back(call_and_wait(id)), 3, failure);
  }
  CHECK(parked_counts() == std::vector<std::uint64_t>{2});
  CHECK(task(children[0]).past_attempts(0).error_group() == task(children[1]).past_attempts(0).error_group());
}

TEST_CASE_METHOD(outage_fixture, "a run with an undo block waits a minute for a canceled child, and then says so") {
  const auto id = run();
  const auto enter_block = [&] {
    v1::TaskReport memo = record_of(id, step_named("ctx.undo:refund"));
    memo.mutable_record()->mutable_step()->set_outcome(v1::JournalEntry::OUTCOME_COMPLETED);
    memo.mutable_record()->set_is_marker(true);
    memo.mutable_record()->set_is_memo(true);
    recorded(id, memo);
  };
  const bool has_block = GENERATE(false, true);
  if (has_block) enter_block();
  const auto child = call_and_wait(id);
  cancel_task(id);
  pass(0);
  REQUIRE(task(child).cancel_requested());
  pass(59'000);
  CHECK(task(child).cancel_requested() == has_block);
  SECTION("the child stops") {
    if (has_block) confirm(child);
    CHECK(failures().empty());
  }
  SECTION("the child runs on") {
    pass(1000);
    CHECK(failures().size() == (has_block ? 1 : 0));
    CHECK((explanation(id).find("the outcome of " + named(child) + " is unknown") != std::string::npos) == has_block);
  }
  CHECK(task(child).state() == v1::TASK_STATE_CANCELED);
}

TEST_CASE_METHOD(outage_fixture, "runs that need an operator are a group of their own") {
  const auto trying = run();
  fail_mail(trying, true);
  run_until_stalled();
  run_until_stalled();
  CHECK(parked_counts() == std::vector<std::uint64_t>{2, 1});
}

TEST_CASE_METHOD(outage_fixture, "the log of a workflow or a persistent child keeps its start and its end") {
  std::uint64_t id = run();
  if (GENERATE(false, true)) id = call_and_wait(id);
  for (int i = 0; i < 100; ++i) {
    v1::TaskReport line;
    line.mutable_log()->set_data("try " + std::to_string(i) + std::string(30'000, ' '));
    sent(id, line);
  }
  const std::string log = log_of(id);
  CHECK(task(id).log_truncated());
  CHECK(log.size() / 30'000 == 35);
  for (const char* const part : {"try 0 ", "try 17 ", "...try 83 ", "try 99 "})
    CHECK(log.find(part) != std::string::npos);
}

TEST_CASE_METHOD(outage_fixture, "a persistent ask waits for an interrupted entity, in order with sends") {
  const auto entity = interrupted_entity();
  const auto id = run();
  CHECK(recorded(id, message(id, ask_named(2), 0)).error().type() == "Undeliverable");
  REQUIRE(recorded(id, patient_ask(id)).is_persistent());
  CHECK(task(id).run().journal_level() == 23);
  CHECK(parked_counts() == std::vector<std::uint64_t>{1});
  suspend(id, {ask_named()});
  CHECK_THAT(explanation(id), Catch::Contains("the next try of ask say"));
  retried(entity);
  REQUIRE(next_attempt().at(0).task_id() == id);
  CHECK_FALSE(is_closed(recorded(id, message(id, step_named("send"), 0, "2"))));
  for (int i = 0; i < 2; ++i) CHECK_FALSE(recorded(id, patient_ask(id)).is_persistent());
  CHECK(is_closed(recorded(id, message(id, step_named("send"), 0, "2"))));
  CHECK_FALSE(task(id).journal().has_parking());
  CHECK(task(entity).journal().untaken_signals() == 2);
  reply(entity, 2, "7");
  CHECK(texts(id).back() == "ask say=7");
}

TEST_CASE_METHOD(outage_fixture, "an ask that times out says whether its request is pending") {
  const bool is_delivered = GENERATE(false, true);
  if (!is_delivered) interrupted_entity();
  const auto id = run();
  CHECK(recorded(id, patient_ask(id, 500)).due_unix_ms() == now + 500);
  pass(500);
  const v1::JournalEntry ask = recorded(id, patient_ask(id, 500));
  CHECK(ask.outcome() == v1::JournalEntry::OUTCOME_TIMED_OUT);
  CHECK_THAT(ask.message(), Catch::Contains(is_delivered ? "stays pending" : "was not delivered"));
  CHECK_FALSE(task(id).journal().has_parking());
}

TEST_CASE_METHOD(outage_fixture, "an entry has the arguments of its latest try, for pages with values") {
  const auto id = run();
  v1::TaskReport made = failed_try(id, "mail");
  for (const std::string& wrong : {std::string{"[1"}, json_of_size(1025)}) {
    made.mutable_record()->set_arguments(wrong);
    CHECK(refusal_of(id, made) == "invalid_argument record.arguments");
  }
  made.mutable_record()->set_arguments(json_of_size(1024));
  CHECK(recorded(id, made).arguments().empty());
  made = failed_try(id, "mail", 2);
  made.mutable_record()->set_arguments("[2]");
  sent(id, made);
  sent(id, step_report(id, step_named("mail")));
  CHECK(task(id).journal().bytes() == 4 + 1 + 3);
  suspend(id, {});
  CHECK(take().at(0).journal().entries(0).arguments() == "[2]");
  v1::GetJournalRequest request;
  request.set_task_id(id);
  request.set_without_values(true);
  CHECK(get_journal(tables.inner, request, now)->journal().entries(0).arguments().empty());
}

TEST_CASE_METHOD(outage_fixture, "a retry repeats an inner undo that has failed") {
  const bool is_canceled = GENERATE(false, true);
  const auto id = run();
  const auto undo = [&](const char* name, v1::JournalEntry::Outcome outcome) {
    v1::TaskReport made = shielded(step_report(id, step_named(name), "", outcome));
    made.mutable_record()->mutable_undo();
    return recorded(id, made).number();
  };
  do_step(id, "book");
  if (is_canceled) {
    suspend(id, {signal_named("go")});
    cancel_task(id);
    take();
  }
  const std::uint32_t failed = undo("inner", v1::JournalEntry::OUTCOME_FAILED);
  undo("outer", v1::JournalEntry::OUTCOME_COMPLETED);
  v1::TaskReport uncaught;
  uncaught.mutable_failed()->mutable_error()->set_type("StepFailed");
  uncaught.mutable_journal()->set_failed_number(failed);
  sent(id, uncaught);
  CHECK_THAT(explanation(id), Catch::Contains("task retry repeats only that"));
  set_batch(1);
  REQUIRE(is_ok(retry_task(id).status()));
  pass(0);
  CHECK(task(id).run().journal_level() == 23);
  CHECK(take().at(0).journal().repeated_undo_number() == failed);
  CHECK(texts(id).size() == (is_canceled ? 3 : 2));
  CHECK(failures().empty());
  undo("inner", v1::JournalEntry::OUTCOME_COMPLETED);
  raise_error(id);
  CHECK(task(id).state() == (is_canceled ? v1::TASK_STATE_CANCELED : v1::TASK_STATE_FAILED));
}

}  // namespace hive::core
