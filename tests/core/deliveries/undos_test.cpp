// Undos, persistent steps, and cleanups that fail for good.
#include <catch2/catch.hpp>
#include <string>
#include <utility>

#include "tests/core/deliveries/deliveries_fixture.hpp"

namespace hive::core {
namespace {

/// An order that has done the step "check", and then the step "charge" inside an undo block.
struct undo_fixture : deliveries_fixture {
  void charge(std::uint64_t order) {
    id = order;
    do_step(id, "check");
    do_step(id, "charge");
  }
  static v1::TaskReport undoing(v1::TaskReport made) {
    made.mutable_record()->mutable_undo()->set_after_number(1);
    return shielded(std::move(made));
  }
  void refund() { sent(id, undoing(step_report(id, step_named("refund")))); }
  v1::JournalEntry fail_refund(std::uint32_t try_number, std::uint32_t max_attempts = 0) {
    v1::TaskReport made = undoing(failed_try(id, "refund", try_number));
    made.mutable_record()->mutable_step()->set_is_persistent(true);
    made.mutable_record()->mutable_step()->set_message("503");
    made.mutable_record()->mutable_step()->mutable_retry()->set_max_attempts(max_attempts);
    return recorded(id, made);
  }
  void meet_cancel() {
    suspend(id, {signal_named("address")});
    cancel_task(id);
    take();
  }
  std::uint64_t id = 0;
};

}  // namespace

TEST_CASE_METHOD(undo_fixture, "a failing undo stays open and parked until it succeeds") {
  charge(run());
  meet_cancel();
  for (std::uint32_t number = 1; number <= 5; ++number) {
    REQUIRE_FALSE(is_closed(fail_refund(number)));
    suspend(id, {step_named("refund")});
    CHECK(task(id).journal().parking().count() == number);
    CHECK_THAT(explanation(id), Catch::Contains("until this step succeeds: step refund: 503"));
    retried(id);
  }
  CHECK(count_events(id, "task.parked") == 1);
  refund();
  CHECK_FALSE(task(id).journal().has_parking());
  confirm(id);
  CHECK(failures().empty());
}

TEST_CASE_METHOD(undo_fixture, "a dropped signal does not hide a failed undo") {
  charge(run());
  fail_refund(1, 1);
  v1::TaskReport made = step_report(id, step_named("say.state:1"));
  made.mutable_record()->mutable_step()->set_dropped_message("signal say: sold out");
  sent(id, made);
  CHECK(failures() == entry_texts{"REASON_CLEANUP_FAILED"});
  CHECK(count_events(id, "task.message_dropped") == 1);
}

TEST_CASE_METHOD(undo_fixture, "a cleanup that has failed for good is a failure until a retry repeats it") {
  charge(run());
  meet_cancel();
  SECTION("its own attempts are used up") {
    fail_refund(1, 1);
    raise_error(id);
  }
  SECTION("the grace period ends") {
    fail_refund(1);
    suspend(id, {step_named("refund")});
    pass(day_ms);
  }
  SECTION("it is an ordinary shielded step") {
    sent(id, shielded(step_report(id, step_named("refund"), "", v1::JournalEntry::OUTCOME_FAILED)));
    raise_error(id);
  }
  CHECK(task(id).state() == v1::TASK_STATE_CANCELED);
  CHECK(failures() == entry_texts{"REASON_CLEANUP_FAILED"});
  CHECK(count_events(id, "task.cleanup_failed") == 1);
  retried(id);
  refund();
  confirm(id);
  CHECK(texts(id).back() == "step refund=1");
  CHECK(failures().empty());
}

TEST_CASE_METHOD(undo_fixture, "a guarded run that never met its cancel still owes its cleanup") {
  charge(run());
  lose_worker();
  SECTION("after the grace period") {
    cancel_task(id);
    pass(day_ms);
  }
  SECTION("after an immediate cancel") {
    if (GENERATE(false, true)) cancel_task(id);
    cancel_task(id, 0, /*is_immediate=*/true);
  }
  CHECK(failures() == entry_texts{"REASON_CLEANUP_FAILED"});
  retried(id);
  CHECK(is_cancel_pending(task(id)));
}

TEST_CASE_METHOD(undo_fixture, "a retry repeats the failed undo of a failed run") {
  charge(run());
  fail_step(id, "ship");
  fail_refund(1, 1);
  raise_error(id);
  CHECK(failures() == entry_texts{"REASON_CLEANUP_FAILED"});
  CHECK_THAT(explanation(id), Catch::Contains("task retry repeats only that") && !Catch::Contains("task rerun"));
  retried(id);
  CHECK(texts(id) == entry_texts{"step check=1", "step charge=1", "step ship failed"});
}

TEST_CASE_METHOD(undo_fixture, "no retry or rerun reuses undone steps") {
  if (GENERATE(false, true)) use_plain_runs();
  charge(run());
  do_step(id, "ship");
  refund();
  v1::TaskReport failed;
  failed.mutable_failed()->set_is_retryable(true);
  failed.mutable_failed()->mutable_error()->set_type("TaskError");
  sent(id, failed);
  REQUIRE(task(id).state() == v1::TASK_STATE_FAILED);
  CHECK_THAT(explanation(id), Catch::Contains("task rerun") && !Catch::Contains("Retry it"));
  CHECK_THAT(retry_task(id).status().message(), Catch::Contains("may have undone"));
  for (const char* const from : {"ship", "refund"})
    CHECK_THAT(apply(rerun_command(id, from)).status().message(), Catch::Contains("has undone step charge"));
  const v1::Outcome again = applied(rerun_command(id, "charge"));
  CHECK_THAT(again.warning(), Catch::Contains("makes new ids"));
  CHECK(texts(again.id()) == entry_texts{"step check=1"});
}

TEST_CASE_METHOD(undo_fixture, "the retry of a plan does not reuse undone steps") {
  create(document({{"order"}}));
  charge(take().at(0).task_id());
  refund();
  raise_error(id);
  v1::Command command;
  command.mutable_control_plan()->set_plan_id(plan);
  command.mutable_control_plan()->set_action(v1::ControlPlan::ACTION_RETRY);
  applied(command);
  pass(0);
  CHECK(take().empty());
  CHECK_THAT(task(id).reason_text(), Catch::StartsWith("not retried"));
}

TEST_CASE_METHOD(deliveries_fixture, "a step that asks for too many attempts gets the limit and a warning") {
  const auto id = run();
  is_checking = false;
  const std::uint32_t limit = core_limits{}.attempts_max;
  for (std::uint32_t number = 1; number <= limit; ++number) {
    v1::TaskReport made = failed_try(id, "poll", number);
    made.mutable_record()->mutable_step()->mutable_retry()->set_max_attempts(limit + 1);
    const v1::Outcome outcome = sent(id, made);
    REQUIRE(outcome.warning().empty() == (number != 1));
    REQUIRE(is_closed(outcome.journal().entry()) == (number == limit));
  }
}

TEST_CASE_METHOD(undo_fixture, "a retry forgets only the lost work that it repeats") {
  charge(run());
  fail_refund(1, 1);
  restart(id);
  charge(id);
  if (GENERATE(false, true)) fail_refund(1, 1);
  raise_error(id);
  retried(id);
  CHECK(task(id).lost_work().count() == 1);
  CHECK(failures() == entry_texts{"REASON_CLEANUP_FAILED"});
}

TEST_CASE_METHOD(undo_fixture, "a rerun can keep a marker of an undone block") {
  id = run();
  do_step(id, "check");
  v1::TaskReport marker = step_report(id, step_named("mark"), "true");
  marker.mutable_record()->set_is_marker(true);
  sent(id, marker);
  do_step(id, "charge");
  refund();
  raise_error(id);
  CHECK(verdict(apply(rerun_command(id, "charge"))) == "accepted");
}

}  // namespace hive::core
