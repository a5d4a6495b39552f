// Runs and entities that wait for an operator instead of losing work.
#include <catch2/catch.hpp>
#include <string>

#include "tests/core/deliveries/deliveries_fixture.hpp"

namespace hive::core {

TEST_CASE_METHOD(deliveries_fixture, "a guarded run keeps its option, and goes only to workers of journal level 22") {
  const auto id = run();
  CHECK(out.assignments.at(0).message.journal_level() == 23);
  suspend(id, {});
  v1::WorkerSpec spec = worker.spec();
  spec.set_journal_level(21);
  CHECK(verdict(join(spec)) == "invalid_argument spec.workflows");
  spec.clear_workflows();
  worker = join(spec).worker();
  CHECK(take().empty());
  spec.set_journal_level(22);
  worker = join(spec).worker();
  CHECK(take().at(0).is_guarded());
}

TEST_CASE_METHOD(deliveries_fixture, "a guarded run that has used up its attempts waits for a retry or a cancel") {
  const bool is_canceled = GENERATE(false, true);
  v1::TaskSpec order = of_type("function");
  order.mutable_retry()->set_max_attempts(1);
  order.mutable_timeouts()->set_run_ms(hour_ms);
  const auto id = run(order);
  do_step(id, "charge");
  SECTION("by run timeouts") { pass(hour_ms); }
  SECTION("by crashed processes") { fail_without_error(id, /*is_retryable=*/true); }
  SECTION("by lost workers") {
    for (std::uint32_t i = 0; i < core_limits{}.poison_workers_lost; ++i) {
      sent(id, open_report(id, "ship"));
      lose_worker();
      take();
    }
  }
  for (int i = 0; i < 2; ++i) pass(10 * day_ms);
  CHECK(take().empty());
  CHECK(summarize(tables.inner).stalled_tasks() == 1);
  CHECK_THAT(explanation(id),
             Catch::Contains("needs an operator") && Catch::Contains("hivectl task cancel " + named(id)));
  REQUIRE(verdict(is_canceled ? cancel_task(id) : retry_task(id)) == "accepted");
  CHECK(take().at(0).journal().is_cancel_pending() == is_canceled);
  CHECK(texts(id).at(0) == "step charge=1");
  CHECK(summarize(tables.inner).parked_tasks() == 0);
}

TEST_CASE_METHOD(deliveries_fixture, "the total timeout wakes a run that waits for an operator") {
  v1::TaskSpec order = of_type("function");
  order.mutable_timeouts()->set_total_ms(hour_ms);
  const auto id = run(order);
  do_step(id, "charge");
  fail_without_error(id);
  pass(hour_ms);
  take();
  confirm(id);
  CHECK(task(id).reason() == v1::REASON_TOTAL_TIMEOUT);
}

TEST_CASE_METHOD(deliveries_fixture, "only an operator's retry of a sub-plan repeats a step of unknown outcome") {
  v1::PlanDocument made = document({{"outer"}});
  made.mutable_steps(0)->clear_task();
  made.mutable_steps(0)->mutable_task()->mutable_retry()->set_max_attempts(2);
  *made.mutable_steps(0)->mutable_sub_plan()->mutable_document() = document({{"order"}});
  create(made);
  pass(0);
  const auto id = take().at(0).task_id();
  v1::TaskReport unknown = step_report(id, step_named("charge"), "", v1::JournalEntry::OUTCOME_FAILED);
  unknown.mutable_record()->mutable_step()->mutable_error()->set_type("OutcomeUnknown");
  sent(id, unknown);
  raise_error(id);
  for (int i = 0; i < 2; ++i) pass(hour_ms);
  REQUIRE(take().empty());
  CHECK_THAT(task(id).reason_text(), Catch::Contains("step charge may have had its effect"));

  v1::Command command;
  command.mutable_control_plan()->set_plan_id(plan);
  command.mutable_control_plan()->set_action(v1::ControlPlan::ACTION_RETRY);
  applied(command);
  pass(0);
  CHECK(take().at(0).task_id() == id);
  CHECK(texts(id).empty());
}

TEST_CASE_METHOD(deliveries_fixture, "a canceled entity refuses messages until it is continued or reset") {
  const auto id = tell();
  idle(id, 1);
  cancel_and_confirm(id);
  for (int i = 0; i < 3; ++i) pass(10 * day_ms);
  for (const v1::Command& command : {keyed("say"), without_start(keyed("say")), signal_command(id, "say")})
    CHECK_THAT(apply(command).status().message(),
               Catch::Contains("task retry " + named(id)) && Catch::Contains("task purge " + named(id)));
  SECTION("continued") {
    retried(id);
    CHECK(tell("2") == id);
    CHECK(texts(id) == entry_texts{"signal say=1", "signal say#2=2"});
  }
  SECTION("reset") {
    purge_task(id);
    CHECK(applied(keyed("say")).has_started());
  }
}

TEST_CASE_METHOD(deliveries_fixture, "a retry continues an entity that was stopped within a handler") {
  const auto id = tell();
  idle(id, 1);
  tell("2");
  v1::TaskReport booking = open_report(id, "book");
  booking.mutable_record()->set_is_shielded(true);
  sent(id, booking);
  cancel_task(id);
  for (int i = 0; i < 3; ++i) pass(10 * day_ms);
  REQUIRE(task(id).state() == v1::TASK_STATE_CANCELED);
  retried(id);
  CHECK_FALSE(task(id).journal().has_stop());
  CHECK(tell("3") == id);
}

TEST_CASE_METHOD(deliveries_fixture, "an idle entity is woken once when its version drains") {
  set_batch(1);
  const auto order = run();
  suspend(order, {signal_named("address")});
  const auto id = tell();
  do_step(id, "book");
  const bool is_busy = GENERATE(false, true);
  if (!is_busy) idle(id, 1);
  v1::Command command;
  command.mutable_drain_version()->set_version("v1");
  applied(command);
  pass(0);
  if (is_busy) idle(id, 1);
  CHECK(is_suspended(order));
  CHECK(take().at(0).is_version_draining());
  idle(id, 1);
  CHECK(is_suspended(id));
}

TEST_CASE_METHOD(deliveries_fixture, "an awaited request wakes a guarded run only if it has no reply") {
  const bool is_by_key = GENERATE(false, true);
  const auto id = is_by_key ? ask_key("a") : run();
  if (!is_by_key) ask(id, "a");
  SECTION("without a reply") { suspend(id, {signal_named("say", 1), signal_named("say", 2)}); }
  SECTION("with a reply, the next request wakes it") {
    reply(id, 1, "7");
    suspend(id, {signal_named("say", 1), signal_named("say", 2)});
    CHECK(is_suspended(id));
    ask(id, "b");
  }
  SECTION("with a reply, and nothing else to wait for") {
    reply(id, 1, "7");
    suspend(id, {signal_named("say", 1)});
  }
  CHECK(take().size() == 1);
}

TEST_CASE_METHOD(deliveries_fixture, "a reply does not count for an older request whose expired key it has") {
  const auto id = run();
  ask(id, "a");
  reply(id, 1, "7");
  suspend(id, {signal_named("say", 2)});
  for (int i = 0; i < 3; ++i) pass(10 * day_ms);
  REQUIRE(ask(id, "a").count() == 2);
  take();
  reply(id, 2, "8");
  suspend(id, {signal_named("say", 1), signal_named("say", 3)});
  CHECK(take().size() == 1);
}

TEST_CASE_METHOD(messages_fixture, "an answered request wakes a run that is not guarded") {
  use_plain_runs();
  const auto id = run();
  ask(id, "a");
  reply(id, 1, "7");
  suspend(id, {signal_named("say", 1), signal_named("say", 2)});
  CHECK(take().size() == 1);
}

TEST_CASE_METHOD(deliveries_fixture, "a dropped signal is a failure that outlasts a restart, and then expires") {
  const auto id = tell();
  v1::TaskReport made = step_report(id, step_named("say.state:1"));
  made.mutable_record()->mutable_step()->set_dropped_message("signal say: no funds");
  for (int i = 0; i < 2; ++i) sent(id, made);
  restart(id, 1);
  CHECK(failures() == entry_texts{"REASON_MESSAGE_DROPPED"});
  CHECK(count_events(id, "task.message_dropped") == 1);
  pass(10 * day_ms);
  CHECK_FALSE(task(id).has_lost_work());
}

TEST_CASE_METHOD(deliveries_fixture, "a signal that an entity ends without is a failure") {
  const auto id = tell();
  idle(id, 1);
  signal(id, "say");
  take();
  finish(id);
  CHECK(failures() == entry_texts{"REASON_MESSAGE_DROPPED"});
}

TEST_CASE_METHOD(deliveries_fixture, "only an operator who names an entity can take its key away") {
  const auto id = tell();
  idle(id, 1);
  v1::Command submit;
  *submit.mutable_create_task()->mutable_spec() = holder_spec();
  submit.mutable_create_task()->mutable_spec()->mutable_unique()->set_on_conflict(
      GENERATE(v1::Unique::RETURN, v1::Unique::RESTART));
  cancel_task(id);
  CHECK(verdict(apply(submit)) == "already_exists spec.unique.key");
  take();
  confirm(id);
  v1::Command purge;
  purge.mutable_start_bulk_change()->mutable_change()->set_action(v1::BulkChange::ACTION_PURGE);
  purge.mutable_start_bulk_change()->mutable_change()->mutable_filter()->set_type("function");
  applied(purge);
  pass(hour_ms);
  CHECK_THAT(apply(submit).status().message(), Catch::Contains("task purge " + named(id)));
  SECTION("by a rerun") { CHECK(applied(rerun_command(id, "")).id() != id); }
  SECTION("by a purge") {
    purge_task(id);
    CHECK(applied(submit).id() != id);
  }
}

}  // namespace hive::core
