// An operator resolves a step of a workflow, an entity or a plan.
#include <catch2/catch.hpp>
#include <string>
#include <utility>

#include "tests/core/deliveries/deliveries_fixture.hpp"

namespace hive::core {
namespace {

using Catch::Contains;

v1::Command resolve_command(std::uint64_t id, const std::string& step, const std::string& value,
                            const std::string& fail = {}) {
  v1::Command command;
  command.set_by("user ops");
  command.mutable_resolve_step()->set_task_id(id);
  command.mutable_resolve_step()->set_step(step);
  command.mutable_resolve_step()->set_result(value);
  command.mutable_resolve_step()->set_fail(fail);
  return command;
}

struct resolution_fixture : deliveries_fixture {
  resolution_fixture() {
    v1::WorkerSpec spec = worker.spec();
    spec.set_supports_files(true);
    for (const char* type : {"*", "process"}) spec.add_task_types(type);
    worker = join(spec).worker();
  }

  /// Returns the warning.
  std::string resolve(std::uint64_t id, const std::string& step, const std::string& value = "7") {
    return applied(resolve_command(id, step, value)).warning();
  }
  std::string give_up_on(std::uint64_t id, const std::string& step) {
    return applied(resolve_command(id, step, "", "no such account")).warning();
  }
  /// Returns the message of a refusal that has changed nothing.
  std::string refused(const v1::Command& command, errc code = errc::failed_precondition) {
    const v1::Outcome outcome = apply(command);
    CHECK(code_of(outcome) == code);
    CHECK(out.events.empty());
    return outcome.status().message();
  }
  std::string refused(std::uint64_t id, const std::string& step) { return refused(resolve_command(id, step, "7")); }

  void keep_trying(std::uint64_t id, const std::string& step, std::uint32_t tries = 1, bool times_out = false) {
    for (std::uint32_t number = 1; number <= tries; ++number) {
      v1::TaskReport made = failed_try(id, step, number);
      made.mutable_record()->mutable_step()->set_is_persistent(true);
      made.mutable_record()->mutable_step()->set_has_timed_out(times_out);
      sent(id, made);
    }
  }
  /// The function has asked for this step before it saw any result.
  std::uint32_t end_beside(std::uint64_t id, const std::string& step, v1::JournalEntry::Outcome outcome) {
    v1::TaskReport made = step_report(id, step_named(step), "", outcome);
    made.mutable_record()->clear_seen_number();
    return recorded(id, made).number();
  }
  std::uint32_t undo(std::uint64_t id, const std::string& step, v1::JournalEntry::Outcome outcome) {
    v1::TaskReport made = shielded(step_report(id, step_named(step), "", outcome));
    made.mutable_record()->mutable_undo();
    return recorded(id, made).number();
  }
  void begin_step(std::uint64_t id, const std::string& step) {
    v1::TaskReport made = record_of(id, step_named(step));
    made.mutable_record()->mutable_open();
    sent(id, made);
    pass(1);
  }
  void withdraw_step(std::uint64_t id, const std::string& step) {
    v1::TaskReport made = record_of(id, step_named(step));
    made.mutable_record()->mutable_withdraw();
    sent(id, made);
  }
  /// The function does not catch the failure of the entry with this number.
  void raise_from(std::uint64_t id, std::uint32_t number) {
    v1::TaskReport made;
    made.mutable_failed()->mutable_error()->set_type("StepFailed");
    made.mutable_journal()->set_failed_number(number);
    sent(id, made);
  }
  void meet_bug(std::uint64_t id) {
    v1::TaskReport bug;
    bug.mutable_parked()->set_message("the result does not fit");
    sent(id, bug);
  }
  std::uint64_t failed_order() {
    const auto id = run();
    do_step(id, "check");
    raise_from(id, fail_step(id, "pay").number());
    return id;
  }
  static std::string command_for(std::uint64_t id, const std::string& step) {
    return "hivectl task resolve " + named(id) + " --step " + step;
  }
};

constexpr auto entry_failed = v1::JournalEntry::OUTCOME_FAILED;
constexpr auto entry_completed = v1::JournalEntry::OUTCOME_COMPLETED;

}  // namespace

TEST_CASE_METHOD(resolution_fixture, "a resolved step continues its failed run, and says who resolved it") {
  const auto id = failed_order();
  CHECK_THAT(explanation(id), Contains(command_for(id, "pay#1 --result JSON")) && !Contains("--fail") &&
                                  Contains("If it had none, retry it") && !Contains("Retry it"));
  CHECK_THAT(refused(resolve_command(id, "pay", "", "no")), Contains("can only get a result"));
  CHECK(resolve(id, "pay", R"("receipt 1")").empty());
  const v1::Event event = out.events.front();
  CHECK(event.task().name() == "task.resolved");
  CHECK(event.task().message() == "step pay completed");
  CHECK(event.by() == "user ops");
  const v1::JournalEntry step = take().at(0).journal().entries(1);
  CHECK(step.value() == R"("receipt 1")");
  CHECK(step.number() == 2);
  CHECK(step.is_resolved());
  CHECK(step.by() == "user ops");
  CHECK_FALSE(step.has_error());
  finish(id);
  CHECK_THAT(refused(id, "pay"), Contains("completed"));
}

TEST_CASE_METHOD(resolution_fixture, "a retry or rerun warns of a step whose only try may have had its effect") {
  const std::string warning =
      " repeats step pay, which may have had its effect already: for a step that had, use hivectl task resolve instead";
  const auto preview_rerun = [&](std::uint64_t id) {
    v1::Command command;
    command.mutable_rerun_task()->set_task_id(id);
    command.mutable_rerun_task()->set_dry_run(true);
    return applied(command).warning();
  };
  SECTION("it has failed") {
    const auto id = failed_order();
    CHECK_THAT(preview_rerun(id), Contains("the rerun" + warning));
    CHECK(retry_task(id).warning() == "the retry" + warning);
  }
  SECTION("it is still open, which a retry notices by itself") {
    const auto id = run();
    begin_step(id, "pay");
    raise_from(id, 0);
    CHECK(preview_rerun(id) == "the rerun" + warning);
    CHECK(retry_task(id).warning().empty());
  }
  SECTION("not if it has had several tries") {
    const auto id = run();
    keep_trying(id, "pay");
    v1::TaskReport last = failed_try(id, "pay", 2);
    last.mutable_record()->mutable_step()->set_is_retryable(false);
    raise_from(id, recorded(id, last).number());
    CHECK(preview_rerun(id).empty());
    CHECK(retry_task(id).warning().empty());
  }
}

TEST_CASE_METHOD(resolution_fixture, "a parked step is completed or failed, but not while a try may run") {
  const bool is_stalled = GENERATE(false, true);
  const auto id = run();
  keep_trying(id, "mail", is_stalled ? 10 : 1, is_stalled);
  if (!is_stalled)
    CHECK_THAT(refused(id, "mail"), Contains("may be running") && Contains("hivectl worker drain worker-"));
  open_wait(id, sleep_named("nap"), day_ms);
  suspend(id, {step_named("mail"), sleep_named("nap")}, /*needs_all=*/true);
  CHECK_THAT(explanation(id), Contains(command_for(id, "mail#1 --result JSON")) &&
                                  Contains("To give it up, run " + command_for(id, "mail#1 --fail MESSAGE")) &&
                                  Contains(is_stalled ? "If it had none, run hivectl task retry" : "at once"));
  SECTION("with a result") {
    resolve(id, "mail");
    CHECK(texts(id).front() == "step mail=7");
  }
  SECTION("with a message") {
    give_up_on(id, "mail");
    CHECK(texts(id).front() == "step mail failed");
    CHECK(entries(id).front().message() == "no such account");
    CHECK(entries(id).front().error_fields() == R"({"is_final":true})");
  }
  CHECK(is_queued(id));
  CHECK_FALSE(task(id).journal().has_parking());
}

TEST_CASE_METHOD(resolution_fixture, "a stalled step is resolved while another branch runs, and others stay stalled") {
  const auto id = run();
  keep_trying(id, "mail", 10, /*times_out=*/true);
  keep_trying(id, "text", 10, /*times_out=*/true);
  SECTION("in a running task") { CHECK(resolve(id, "mail").empty()); }
  SECTION("in a failed task") {
    raise_error(id);
    CHECK_THAT(resolve(id, "mail"), Contains("step text has failed too"));
  }
  CHECK(texts(id) == entry_texts{"step mail=7", "step text open"});
  CHECK(task(id).journal().stalled_steps() == 1);
}

TEST_CASE_METHOD(resolution_fixture, "resolving one failed step does not repeat another") {
  const auto id = run();
  const std::uint32_t first = end_beside(id, "pay", entry_failed);
  end_beside(id, "tip", entry_failed);
  raise_from(id, first);
  CHECK_THAT(resolve(id, "pay"), Contains("step tip has failed too"));
  CHECK(task(id).state() == v1::TASK_STATE_FAILED);
  SECTION("which is resolved too") {
    CHECK(resolve(id, "tip", "8").empty());
    CHECK(texts(id) == entry_texts{"step pay=7", "step tip=8"});
  }
  SECTION("which a retry repeats") {
    REQUIRE(is_ok(retry_task(id).status()));
    CHECK(texts(id) == entry_texts{"step pay=7"});
  }
  CHECK(is_queued(id));
}

TEST_CASE_METHOD(resolution_fixture, "a step that was withdrawn after its start must be settled too") {
  const auto id = run();
  begin_step(id, "pay");
  const std::uint32_t number = end_beside(id, "tip", entry_failed);
  withdraw_step(id, "pay");
  withdraw_step(id, "unstarted");
  SECTION("but not while the function goes on") {
    suspend(id, {signal_named("go")});
    CHECK_THAT(refused(id, "pay"), Contains("depends on"));
  }
  SECTION("once the run has failed") {
    raise_from(id, number);
    CHECK_THAT(explanation(id), Contains(command_for(id, "pay#1 --result JSON")) && !Contains("unstarted"));
    CHECK_THAT(resolve(id, "tip"), Contains("step pay was stopped, and may have had its effect"));
    CHECK(resolve(id, "pay", "8").empty());
    CHECK(texts(id) == entry_texts{"step tip=7", "step pay=8"});
    CHECK(is_queued(id));
  }
}

TEST_CASE_METHOD(resolution_fixture, "a step that was canceled after its start is resolved for a retry") {
  const auto id = run();
  begin_step(id, "pay");
  cancel_task(id);
  end_beside(id, "pay", v1::JournalEntry::OUTCOME_CANCELED);
  confirm(id);
  CHECK_THAT(explanation(id), Contains(command_for(id, "pay#1 --result JSON")) && !Contains("Retry it"));
  CHECK_THAT(resolve(id, "pay"), Contains("it was canceled"));
  REQUIRE(is_ok(retry_task(id).status()));
  CHECK(texts(id) == entry_texts{"step pay=7"});
}

TEST_CASE_METHOD(resolution_fixture, "the advice to rerun names a step that may have had its effect") {
  const auto id = run();
  const std::uint32_t number = fail_step(id, "pay").number();
  do_step(id, "alert");
  SECTION("if its error has ended the run") { raise_from(id, number); }
  SECTION("if the function has raised its own") { raise_from(id, 0); }
  CHECK_THAT(explanation(id), Contains("A rerun repeats step pay, so check first") && !Contains("Retry it"));
}

TEST_CASE_METHOD(resolution_fixture, "a step that is given up is not offered to be given up again") {
  const auto id = run();
  keep_trying(id, "mail");
  suspend(id, {step_named("mail")});
  give_up_on(id, "mail");
  CHECK_THAT(explanation(id), Contains("mail#1 --result") && !Contains("--fail"));
}

TEST_CASE_METHOD(resolution_fixture, "a failed parent points to its failed child workflow") {
  const auto id = run();
  const auto child = call(id, of_type("child")).child_task_id();
  take();
  raise_from(child, fail_step(child, "pay").number());
  raise_from(id, 1);
  CHECK_THAT(explanation(id), Contains("Settle that first: see hivectl task explain " + named(child)));
}

TEST_CASE_METHOD(resolution_fixture, "resolving a step does not take back a cancel") {
  const auto id = run();
  keep_trying(id, "mail");
  suspend(id, {step_named("mail")});
  cancel_task(id, 0, /*is_immediate=*/true);
  resolve(id, "mail");
  take();
  CHECK(is_cancel_pending(task(id)));
}

TEST_CASE_METHOD(resolution_fixture, "a result can be resolved again until later work depends on it") {
  const auto id = failed_order();
  resolve(id, "pay", "1");
  take();
  meet_bug(id);
  CHECK_THAT(explanation(id), Contains("does not fit, correct it with " + command_for(id, "pay#1 --result JSON")));
  resolve(id, "pay", "2");
  REQUIRE(take().at(0).journal().entries(1).value() == "2");
  v1::TaskReport cached = suspension({signal_named("go")});
  cached.mutable_suspended()->set_cached_number(2);
  sent(id, cached);
  resolve(id, "pay", "3");
  REQUIRE(take().at(0).journal().entries(1).value() == "3");
  do_step(id, "ship");
  meet_bug(id);
  CHECK_THAT(refused(id, "pay"), Contains("later work or an undo depends on how step pay has ended"));
  CHECK_THAT(explanation(id), !Contains("task resolve"));
}

TEST_CASE_METHOD(resolution_fixture, "a step is not resolved once the function has acted on its failure") {
  const auto id = run();
  const std::uint32_t number = fail_step(id, "pay").number();
  SECTION("with an undo") {
    undo(id, "release", entry_completed);
    raise_from(id, number);
  }
  SECTION("with other work") {
    do_step(id, "apologize");
    suspend(id, {signal_named("go")});
  }
  SECTION("by stopping a sibling") {
    withdraw_step(id, "tip");
    suspend(id, {signal_named("go")});
  }
  CHECK_THAT(refused(id, "pay"), Contains("depends on"));
  CHECK_THAT(explanation(id), !Contains("task resolve"));
}

TEST_CASE_METHOD(resolution_fixture, "a run that was rerun is not resolved") {
  const auto id = failed_order();
  applied(rerun_command(id, ""));
  CHECK_THAT(refused(id, "pay"), Contains("has taken over"));
}

TEST_CASE_METHOD(resolution_fixture, "a failed undo is resolved, also an inner one and after a cancel") {
  const bool is_canceled = GENERATE(false, true);
  const bool is_inner = GENERATE(false, true);
  const auto id = run();
  do_step(id, "book");
  if (is_canceled) {
    suspend(id, {signal_named("go")});
    cancel_task(id);
    take();
  } else {
    fail_step(id, "ship");
  }
  const std::uint32_t number = undo(id, "refund", entry_failed);
  if (is_inner) undo(id, "release", entry_completed);
  raise_error(id);
  REQUIRE(failures() == entry_texts{"REASON_CLEANUP_FAILED"});
  CHECK_THAT(explanation(id), Contains(command_for(id, "refund#1 --result JSON")) && !Contains("--step ship"));
  CHECK(resolve(id, "refund", "null").empty());
  CHECK_FALSE(task(id).has_lost_work());
  CHECK(take().at(0).journal().repeated_undo_number() == (is_inner ? number : 0));
  CHECK(texts(id).at(2) == "step refund=null");
  if (is_canceled) {
    confirm(id);
  } else {
    raise_from(id, 2);
  }
  CHECK(task(id).state() == (is_canceled ? v1::TASK_STATE_CANCELED : v1::TASK_STATE_FAILED));
  CHECK(code_of(retry_task(id)) == errc::failed_precondition);
}

TEST_CASE_METHOD(resolution_fixture, "an undo that is given up counts as a failed cleanup") {
  const auto id = run();
  v1::TaskReport made = shielded(failed_try(id, "refund"));
  made.mutable_record()->mutable_undo();
  made.mutable_record()->mutable_step()->set_is_persistent(true);
  sent(id, made);
  suspend(id, {step_named("refund")});
  give_up_on(id, "refund");
  CHECK(task(id).lost_work().message() == "step refund: no such account");
}

TEST_CASE_METHOD(resolution_fixture, "an entity that has failed with its message is told to reject that") {
  const auto id = tell();
  sent(id, publishing({{"state", "[7]"}}));
  for (const char* step : {"a", "b", "c"}) end_beside(id, step, entry_completed);
  raise_from(id, end_beside(id, "pay", entry_failed));
  CHECK_THAT(explanation(id), Contains("To reject its message, run " + command_for(id, "pay#1 --fail MESSAGE")));
  set_batch(1);
  CHECK(give_up_on(id, "pay").empty());
  CHECK_THAT(refused(id, "pay"), Contains("try again"));
  pass(0);
  REQUIRE(take().size() == 1);
  CHECK(entries(id).back().error_fields() == R"({"is_final":true})");
  raise_from(id, entries(id).back().number());
  REQUIRE(is_ok(retry_task(id).status()));
  pass(0);
  CHECK(texts(id).back() == "step c=");
}

TEST_CASE_METHOD(resolution_fixture, "approvals, signals and children are never resolved") {
  const auto entity = tell();
  idle(entity, 1);
  cancel_and_confirm(entity);
  const auto id = run();
  open_wait(id, approval_named("ship"), 0);
  call(id, of_type("child"));
  REQUIRE(recorded(id, message(id, step_named("send"), 0)).is_persistent());
  suspend(id, {approval_named("ship"), signal_named("go"), step_named("send")});
  for (const char* name : {"ship", "go", "child", "ship#1"})
    CHECK_THAT(refused(resolve_command(id, name, "7"), errc::not_found), Contains("cannot be resolved"));
  CHECK_THAT(refused(id, "send"), Contains("stands for a signal"));
  CHECK_THAT(explanation(id), !Contains("task resolve"));
}

TEST_CASE_METHOD(resolution_fixture, "a name without a count means the only step that can be resolved") {
  const auto id = run();
  do_step(id, "pay");
  for (const std::uint32_t count : {2U, 3U}) {
    v1::TaskReport made = failed_try(id, "pay");
    made.mutable_record()->mutable_key()->set_count(count);
    sent(id, made);
  }
  suspend(id, {step_named("pay", 2)});
  CHECK_THAT(refused(resolve_command(id, "pay", "7"), errc::invalid_argument), Contains("pay#2 or pay#3"));
  CHECK_THAT(refused(id, "pay#1"), Contains("has not failed"));
  resolve(id, "pay#3");
  take();
  do_step(id, "mail");
  suspend(id, {step_named("pay", 2)});
  CHECK(applied(resolve_command(id, "pay", "8")).journal().entry().key().count() == 2);
}

TEST_CASE_METHOD(resolution_fixture, "a resolution needs a step, and either a valid result or a message") {
  const auto id = failed_order();
  for (const v1::Command& wrong :
       {resolve_command(id, "", "7"), resolve_command(id, "pay#0", "7"), resolve_command(id, "pay", ""),
        resolve_command(id, "pay", "7", "no"), resolve_command(id, "pay", "receipt"),
        resolve_command(id, "pay", json_of_size(2 << 20))})
    refused(wrong, errc::invalid_argument);
  refused(resolve_command(id + 100, "pay", "7"), errc::not_found);
  CHECK_THAT(refused(run(of_type("plain")), "pay"), Contains("no step"));
}

TEST_CASE_METHOD(resolution_fixture, "a plan goes on with the result of a resolved step") {
  create(document(chain(3)));
  lease();
  fail("s0");
  CHECK_THAT(explanation(plan), Contains(command_for(plan, "NAME --result JSON")) && !Contains("Retry the plan"));
  CHECK_THAT(explanation(ids.at("s0")), Contains(command_for(plan, "s0 --result JSON")));
  CHECK_THAT(refused(plan, "s1"), Contains("only a failed step"));
  CHECK_THAT(refused(ids.at("s0"), "s0"), Contains("name its plan"));
  refused(resolve_command(plan, "s9", "7"), errc::not_found);
  refused(resolve_command(plan, "s0", "", "no"), errc::invalid_argument);
  CHECK(resolve(plan, "s0").empty());
  CHECK(count_events(ids.at("s0"), "task.resolved") == 1);
  CHECK(status("s0").reason() == v1::REASON_RESOLVED);
  CHECK(status("s0").reason_text() == "resolved by user ops");
  REQUIRE(lease() == step_names{"s1"});
  CHECK(assignments.at("s1").inputs(0).result().payload() == "7");
  complete("s1");
  CHECK(run_all() == step_names{"s2"});
  CHECK(plan_state() == v1::PLAN_STATE_COMPLETED);
}

TEST_CASE_METHOD(resolution_fixture, "the result of a resolved command is its output") {
  const bool is_text = GENERATE(false, true);
  v1::PlanDocument made = document(chain(2));
  made.mutable_steps(0)->mutable_task()->set_type("process");
  made.mutable_steps(0)->mutable_task()->set_payload(R"({"argv":["false"]})");
  made.mutable_steps(1)->set_has_templates(true);
  made.mutable_steps(1)->mutable_task()->set_payload(is_text ? R"(["${{ steps.s0.output }}"])"
                                                             : R"(["${{ steps.s0.json.id }}"])");
  create(made);
  lease();
  fail("s0");
  const v1::Outcome outcome = applied(resolve_command(plan, "s0", is_text ? R"( "r17" )" : R"({"id": "r17"})"));
  CHECK(counted_name(outcome.journal().entry().key()) == "s0");
  REQUIRE(lease() == step_names{"s1"});
  CHECK(assignments.at("s1").spec().payload() == R"(["r17"])");
}

TEST_CASE_METHOD(resolution_fixture, "resolving one step of a plan does not repeat another") {
  create(document({{"a"}, {"b"}, {"c"}, {"slow"}, {"join", {"a", "b"}}}, v1::FAILURE_POLICY_CONTINUE));
  lease();
  for (const char* step : {"a", "b", "c"}) fail(step);
  CHECK_THAT(refused(plan, "a"), Contains("when the plan has ended"));
  CHECK(resolve(plan, "c").empty());
  complete("slow");
  CHECK_THAT(resolve(plan, "a"), Contains("other steps have failed"));
  CHECK(plan_state() == v1::PLAN_STATE_FAILED);
  CHECK(resolve(plan, "b").empty());
  CHECK(run_all() == step_names{"join"});
  CHECK(plan_state() == v1::PLAN_STATE_COMPLETED);
}

TEST_CASE_METHOD(resolution_fixture, "neither a resolved step nor the work behind it is taken from the cache") {
  v1::PlanDocument made = document(chain(2));
  made.mutable_steps(1)->mutable_task()->mutable_cache();
  if (GENERATE(false, true)) made.mutable_steps(0)->mutable_task()->mutable_cache();
  create(made);
  lease();
  fail("s0");
  resolve(plan, "s0", "1");
  REQUIRE(run_all() == step_names{"s1"});
  create(made);
  CHECK(run_all() == step_names{"s0", "s1"});
}

TEST_CASE_METHOD(resolution_fixture, "a plan's step is not resolved if others need its files or have acted") {
  v1::PlanDocument made = document(chain(3));
  v1::OutputSpec& output = *made.mutable_steps(0)->mutable_task()->add_outputs();
  output.set_name("report");
  output.set_path("report.pdf");
  made.mutable_steps(2)->set_has_templates(true);
  std::string why;
  SECTION("a later step reads a file") {
    v1::FileInput& input = *made.mutable_steps(2)->mutable_task()->add_input_files();
    input.set_path("in.pdf");
    input.set_source("${{ steps.s0.files.report }}");
    why = "step s2 needs the files of step s0";
  }
  SECTION("the plan's result names a file") {
    made.set_result("steps.s0.files.report");
    why = "the plan's result needs the files";
  }
  SECTION("a later step has run after the failure") {
    made.mutable_steps(2)->set_trigger(v1::STEP_TRIGGER_ALWAYS);
    why = "step s2 depends on how step s0 has ended";
  }
  SECTION("a later step reads only its value") {
    made.mutable_steps(2)->mutable_task()->set_payload(R"("${{ steps.s0.json }}")");
  }
  create(made);
  lease();
  fail("s0");
  run_all();
  if (why.empty()) {
    resolve(plan, "s0");
    CHECK(run_all() == step_names{"s1", "s2"});
  } else {
    CHECK_THAT(refused(plan, "s0"), Contains(why));
  }
}

TEST_CASE_METHOD(resolution_fixture, "a plan's step is resolved again until a later step has used its result") {
  v1::PlanDocument made = document(chain(3));
  made.mutable_steps(1)->set_has_templates(true);
  made.mutable_steps(1)->mutable_task()->set_payload(R"("${{ steps.s0.json - 1 }}")");
  create(made);
  lease();
  fail("s0");
  resolve(plan, "s0", R"("seven")");
  REQUIRE(status("s1").reason() == v1::REASON_BAD_EXPRESSION);
  CHECK_THAT(resolve(plan, "s0", "7"), Contains("hivectl plan retry"));
  retry();
  REQUIRE(lease() == step_names{"s1"});
  CHECK(assignments.at("s1").spec().payload() == "6");
  fail("s1");
  CHECK_THAT(refused(plan, "s0"), Contains("step s1 depends on"));
}

TEST_CASE_METHOD(resolution_fixture, "a workflow in a failed plan keeps its resolved step for the plan's retry") {
  create(document(chain(2)));
  lease();
  const auto id = ids.at("s0");
  raise_from(id, fail_step(id, "pay").number());
  CHECK_THAT(explanation(plan), Contains(command_for(id, "pay#1 --result JSON")) && !Contains("--step NAME"));
  SECTION("if its own step is resolved") {
    CHECK_THAT(resolve(id, "pay"), Contains("retry the plan"));
    REQUIRE(is_ok(retry().status()));
    CHECK(take().at(0).journal().entries(0).value() == "7");
  }
  SECTION("but is skipped if it is resolved as a whole") {
    CHECK(resolve(plan, "s0").empty());
    CHECK(task(id).reason_text() == "resolved by user ops, which skipped the rest of this workflow");
    CHECK(lease() == step_names{"s1"});
  }
}

}  // namespace hive::core
