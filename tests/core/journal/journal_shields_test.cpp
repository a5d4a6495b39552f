// Shielded entries, and the cancel of a structured function.
#include <catch2/catch.hpp>
#include <string>

#include "tests/core/journal/handles_fixture.hpp"

namespace hive::core {

TEST_CASE_METHOD(handles_fixture, "a cancel waits for a shielded block, and reaches the next unshielded call") {
  if (GENERATE(false, true)) use_plain_runs();
  const auto id = run();
  recorded(id, shielded(open_report(id, "refund")));
  cancel_task(id);
  CHECK(refusal_of(id, shielded(step_report(id, step_named("refund"), "", v1::JournalEntry::OUTCOME_CANCELED))) ==
        "invalid_argument record.step.outcome");
  v1::TaskReport failed = step_report(id, step_named("refund"), "", v1::JournalEntry::OUTCOME_FAILED);
  failed.mutable_record()->mutable_step()->set_is_retryable(true);
  failed.mutable_record()->mutable_step()->set_retry_after_ms(1000);
  sent(id, failed);
  suspend(id, {step_named("refund")});
  CHECK(is_suspended(id));
  pass(1000);
  CHECK(take().at(0).journal().is_cancel_pending());
  do_step(id, "refund");
  recorded(id, shielded(wait_report(id, sleep_named("settle"), 1000)));
  suspend(id, {sleep_named("settle")});
  pass(1000);
  take();
  suspend_for_shielded_signal(id, signal_named("receipt"));
  CHECK(is_suspended(id));
  signal(id, "receipt");
  CHECK(take().at(0).journal().is_cancel_pending());
  recorded(id, open_report(id, "next"));
  CHECK(texts(id) == entry_texts{"step refund=1", "sleep settle=", "signal receipt=1", "step next canceled"});
}

TEST_CASE_METHOD(handles_fixture, "a cancel that an unshielded entry meets spares the shielded ones") {
  const auto id = run();
  if (GENERATE(false, true)) set_batch(1);
  const auto other = call(id, of_type("other")).child_task_id();
  const auto child = call_shielded(id, of_type("child"));
  recorded(id, shielded(wait_report(id, approval_named("refund"), 0)));
  v1::TaskReport made = suspension({signal_named("a"), signal_named("b"), call_named("child")});
  *made.mutable_suspended()->add_shielded_signals() = signal_named("a");
  sent(id, made);
  cancel_task(id);
  tick_all();
  CHECK(texts(id) == entry_texts{"signal b canceled", "call other canceled", "approval refund open", "signal a open",
                                 "call child open"});
  CHECK(task(other).state() == v1::TASK_STATE_CANCELED);
  CHECK(is_queued(child));
}

TEST_CASE_METHOD(handles_fixture, "a rerun cannot begin in the cleanup of a cancel, and a dry run names repeats") {
  const auto id = run();
  do_step(id, "charge");
  suspend(id, {signal_named("address")});
  cancel_task(id);
  take();
  recorded(id, shielded(step_report(id, step_named("refund"), "", v1::JournalEntry::OUTCOME_FAILED)));
  confirm(id);
  const v1::Outcome refused = apply(rerun_command(id, "refund"));
  CHECK(code_of(refused) == errc::failed_precondition);
  CHECK(refused.status().field() == "from");

  v1::Command command = rerun_command(id, "charge");
  command.mutable_rerun_task()->set_dry_run(true);
  CHECK(applied(command).warning() ==
        "completed work would run again, with new step keys: step charge; "
        "the rerun repeats step refund, which may have had its effect already");
  command.mutable_rerun_task()->set_from("address");
  CHECK_THAT(applied(command).warning(), Catch::StartsWith("the kept steps count as done"));
}

TEST_CASE_METHOD(handles_fixture, "a rerun warns if it keeps a step that the earlier task may have undone") {
  const bool has_compensated = GENERATE(true, false);
  const auto id = run();
  do_step(id, "charge");
  const auto failed = fail_step(id, "ship");
  if (has_compensated) do_step(id, "refund");
  give_up(id, GENERATE_COPY(failed.number(), 0U));  // 0: the function has raised an error of its own
  const std::string warning = applied(rerun_command(id, "ship")).warning();
  const std::string kept =
      "the kept steps count as done, although the earlier task may have undone them: "
      "if it did, rerun from the first step that it undid; ";
  CHECK_THAT(warning, Catch::StartsWith((has_compensated ? kept : "") + "the rerun repeats step ship"));
}

TEST_CASE_METHOD(handles_fixture, "the rerun of a completed run warns only if it drops a shielded step") {
  const bool is_shielded = GENERATE(true, false);
  const auto id = run();
  do_step(id, "charge");
  const v1::TaskReport last = step_report(id, step_named("last"), "", v1::JournalEntry::OUTCOME_COMPLETED);
  recorded(id, is_shielded ? shielded(last) : last);
  finish(id);
  CHECK(applied(rerun_command(id, "last")).warning().empty() == !is_shielded);
}

TEST_CASE_METHOD(handles_fixture, "a dry run does not promise to repeat the work behind a signal that is not kept") {
  const auto id = run();
  do_step(id, "charge");
  signal(id, "address");
  do_step(id, "ship");
  give_up(id);
  v1::Command command = rerun_command(id, "address");
  command.mutable_rerun_task()->set_dry_run(true);
  CHECK_THAT(applied(command).warning(), Catch::Contains("does not get these signals and requests: signal address") &&
                                             Catch::Contains("runs again only if the function reaches it: step ship;"));
}

TEST_CASE_METHOD(handles_fixture, "the latest wait for a signal decides whether it is shielded") {
  const auto id = run();
  suspend_for_shielded_signal(id, signal_named("s"));
  cancel_task(id);
  CHECK(is_suspended(id));
  signal(id, "s");
  take();
  recorded(id, shielded(wait_report(id, sleep_named("limit"), 1000)));
  v1::TaskReport made = suspension({signal_named("s", 2), sleep_named("limit")});
  *made.mutable_suspended()->add_shielded_signals() = signal_named("s", 2);
  sent(id, made);
  pass(1000);
  take();
  suspend(id, {signal_named("s", 2)});
  CHECK(texts(id) == entry_texts{"signal s=1", "sleep limit=", "signal s#2 canceled"});
}

TEST_CASE_METHOD(handles_fixture, "a shielded child and its descendants start and finish during any stop above them") {
  v1::PlanDocument plan = document({{"a"}, {"b"}});
  v1::TaskSpec spec = of_type("function");
  std::uint64_t top = 0;
  std::uint64_t id = 0;
  const std::string stop = GENERATE("cancel", "timeout", "grandparent", "array", "plan", "plan with items", "deadline");
  CAPTURE(stop);
  if (stop == "timeout") spec.mutable_timeouts()->set_total_ms(1000);
  if (stop == "array") fan_out(spec, 1, 0);
  if (stop == "plan with items") fan_out(*plan.mutable_steps(0)->mutable_task(), 1, 0);
  if (stop == "deadline") plan.set_deadline_ms(1000);
  if (stop.starts_with("plan") || stop == "deadline") {
    top = create(plan);
    lease();
    complete("b");
    id = ids.at(stop == "plan with items" ? "a[0]" : "a");
  } else {
    top = create_task("top", spec);
    id = take().at(0).task_id();
  }
  if (stop == "grandparent") {
    id = call(top, of_type("parent")).child_task_id();
    suspend(top, {call_named("parent")});
    take();
  }
  const auto child = call_shielded(id, of_type("child"));
  suspend(id, {call_named("child")});

  if (stop == "timeout" || stop == "deadline") {
    now += 1000;
    tick();
  } else {
    REQUIRE(code_of(cancel_task(top)) == errc::none);
  }
  REQUIRE(take().size() == 1);  // before any sweep has come to it
  tick_all();
  pass(200'000);  // much longer than the grace period of an ordinary task
  REQUIRE(task(id).journal().has_stop());
  const auto called = call_plan(child, document({{"x"}})).child_task_id();
  suspend(child, {call_named("plan")});
  tick_all();
  finish(take().at(0).task_id());
  tick_all();
  CHECK(task(called).state() == v1::TASK_STATE_COMPLETED);
  REQUIRE(take().size() == 1);
  finish(child, "7");
  CHECK(texts(id) == entry_texts{"call child=7"});
  CHECK(take().at(0).journal().is_cancel_pending());
}

TEST_CASE_METHOD(handles_fixture,
                 "an immediate cancel or the end of the grace stops a shield, and the message says so") {
  const auto id = run();
  recorded(id, shielded(open_report(id, "refund")));
  const auto child = call_shielded(id, of_type("child"));
  v1::TaskReport detached = shielded(call_report(id, of_type("other")));
  detached.mutable_record()->mutable_call()->set_is_detached(true);
  sent(id, detached);
  const std::string stopped = "shielded work that was stopped: step refund, call child";
  const std::string advice = "hivectl task retry repeats the cleanup";
  SECTION("--now, while a worker has it") {
    cancel_task(id, 0, /*is_immediate=*/true);
    confirm(id);
    CHECK(task(id).reason_text() == stopped + "; " + advice);
  }
  SECTION("--now, with the user's reason") {
    suspend(id, {call_named("child")});
    v1::Command command;
    command.mutable_cancel_task()->set_task_id(id);
    command.mutable_cancel_task()->set_is_immediate(true);
    command.mutable_cancel_task()->set_message("fraud");
    applied(command);
    CHECK(task(id).reason_text() == advice + "; " + stopped + "; fraud");
  }
  SECTION("the grace period") {
    suspend_for_shielded_signal(id, signal_named("receipt"));
    cancel_task(id, 1000);
    pass(1000);
    CHECK(task(id).reason_text() ==
          "the function did not end within the grace period; shielded work that was stopped: step refund, signal "
          "receipt, call child; " +
              advice);
  }
  tick_all();
  CHECK(task(id).state() == v1::TASK_STATE_CANCELED);
  CHECK(task(child).reason() == v1::REASON_PARENT_CANCELED);
}

TEST_CASE_METHOD(handles_fixture, "a shield does not protect the child of an earlier journal") {
  const auto id = run();
  const auto earlier = call_shielded(id, of_type("child"));
  v1::TaskReport restart;
  restart.mutable_restarted();
  sent(id, restart);
  REQUIRE(take().size() == 1);
  const auto later = call_shielded(id, of_type("child"));
  cancel_task(id);
  suspend(id, {call_named("child")});
  tick_all();
  CHECK(task(earlier).state() == v1::TASK_STATE_CANCELED);
  CHECK(is_queued(later));
}

TEST_CASE_METHOD(handles_fixture, "a step that starts over after its cleanup is free for older workers again") {
  use_plain_runs();
  create(document({{"a"}}));
  lease();
  const auto id = ids.at("a");
  suspend(id, {signal_named("s")});
  control(v1::ControlPlan::ACTION_CANCEL);
  tick_all();
  take();
  recorded(id, shielded(step_report(id, step_named("refund"))));
  confirm(id);
  register_worker({});
  retry();
  tick_all();
  CHECK(take().at(0).journal().generation() == 1);
}

TEST_CASE_METHOD(handles_fixture, "a worker that polls during a shielded step is not answered by the pending cancel") {
  const auto id = run();
  recorded(id, shielded(open_report(id, "refund")));
  cancel_task(id);
  v1::GetJournalRequest request;
  request.set_task_id(id);
  CHECK_FALSE(has_journal_news(tables.inner, request));
  request.set_after(do_step(id, "refund").number());
  CHECK(has_journal_news(tables.inner, request));
}

TEST_CASE_METHOD(handles_fixture, "a structured function starts only shielded work once it has met its cancel") {
  const auto id = run();
  call_shielded(id, of_type("child"));
  suspend(id, {signal_named("s")});
  cancel_task(id);
  take();
  recorded(id, open_report(id, "a"));
  open_wait(id, sleep_named("nap"), 1000);
  call(id, of_type("other"));
  recorded(id, send_report(id, step_named("go"), "go"));
  recorded(id, shielded(send_report(id, step_named("stop"), "stop")));
  suspend(id, {signal_named("t")});
  CHECK(is_queued(id));
  const auto child = entries(id).back().child_task_id();
  CHECK(texts(id) == entry_texts{"signal s canceled", "step a canceled", "sleep nap canceled", "call other canceled",
                                 "step go canceled", "step stop=" + id_json(child), "signal t canceled",
                                 "call child open"});
  CHECK(texts(child) == entry_texts{"signal stop="});
}

TEST_CASE_METHOD(handles_fixture, "a structured function that has met its cancel ends as canceled") {
  const bool is_structured = GENERATE(false, true);
  const bool has_met_it = GENERATE(false, true);
  if (!is_structured) use_plain_runs();
  const auto id = run();
  do_step(id, "a");
  cancel_task(id);
  if (has_met_it) recorded(id, open_report(id, "b"));
  if (GENERATE(false, true)) cancel_task(id, 0, /*is_immediate=*/true);
  finish(id);
  CHECK(task(id).state() == (is_structured && has_met_it ? v1::TASK_STATE_CANCELED : v1::TASK_STATE_COMPLETED));
}

TEST_CASE_METHOD(handles_fixture, "a structured function has a day to undo its work, from its lease on") {
  v1::TaskSpec made = of_type("function");
  made.mutable_timeouts()->set_total_ms(1000);
  const auto id = create_task("flow", made);
  CHECK(take().at(0).run_limit_ms() == 0);
  const bool times_out = GENERATE(false, true);
  if (times_out) {
    pass(1000);
  } else {
    cancel_task(id);
  }
  CHECK(task(id).journal().stop().due_unix_ms() == now + 24 * hour_ms);
  lose_worker();
  pass(hour_ms);
  CHECK(take().at(0).journal().is_cancel_pending());
  suspend_for_shielded_signal(id, signal_named("receipt"));
  pass(23 * hour_ms - 1);
  CHECK(is_suspended(id));
  pass(1);
  CHECK(task(id).reason() == (times_out ? v1::REASON_TOTAL_TIMEOUT : v1::REASON_CANCELED_BY_CLIENT));
}

TEST_CASE_METHOD(handles_fixture, "a workflow whose worker was lost during its first step can still undo it") {
  const bool is_workflow = GENERATE(false, true);
  if (!is_workflow) use_plain_runs();
  const auto id = run();
  lose_worker();
  cancel_task(id);
  tick_all();
  CHECK(task(id).journal().has_stop() == is_workflow);
  CHECK(take().size() == (is_workflow ? 1 : 0));
}

TEST_CASE_METHOD(handles_fixture, "a workflow that no worker has had is canceled at once") {
  CHECK(cancel_task(create_task("flow", of_type("function"))).state() == v1::TASK_STATE_CANCELED);
}

}  // namespace hive::core
