// Retries of workflows that went on after a failure or a cancel, and steps that are open while they run.
#include <algorithm>
#include <random>
#include <string>

#include "tests/core/journal/handles_fixture.hpp"

namespace hive::core {
namespace {

struct workflow_retry_fixture : handles_fixture {
  std::uint64_t flow = 0;

  v1::Outcome retry_keeping(std::uint64_t id) {
    v1::Command command;
    command.mutable_retry_task()->set_task_id(id);
    command.mutable_retry_task()->set_keep_later_work(true);
    return apply(std::move(command));
  }
  /// Ends a step that the function asked for when it had received the number `seen`.
  void end_step(const std::string& name, std::uint32_t seen, bool fails, bool is_shielded = false) {
    v1::TaskReport made = step_report(flow, step_named(name), fails ? "" : "1",
                                      fails ? v1::JournalEntry::OUTCOME_FAILED : v1::JournalEntry::OUTCOME_COMPLETED);
    made.mutable_record()->set_seen_number(seen);
    made.mutable_record()->set_position(seen);
    made.mutable_record()->set_is_shielded(is_shielded);
    sent(flow, made);
  }
  void lease_again() {
    pass(0);
    take();
    REQUIRE(task(flow).state() == v1::TASK_STATE_LEASED);
  }
  static bool says(const std::string& text, const char* part) { return text.find(part) != std::string::npos; }

  /// Does what a worker or an operator might. The rules refuse what does not fit the task's state.
  void act(std::mt19937& random) {
    const std::string name = "s" + std::to_string(random() % 6);
    const auto record = [&](v1::TaskReport made) {
      made.mutable_record()->set_is_shielded(random() % 2 == 0);
      send(flow, std::move(made));
    };
    v1::TaskReport last;
    switch (random() % 12) {
      case 0:
        return record(open_report(flow, name));
      case 1:
        return record(step_report(flow, step_named(name)));
      case 2:
        return record(step_report(flow, step_named(name), "", v1::JournalEntry::OUTCOME_FAILED));
      case 3:
        return record(call_report(flow, of_type(name)));
      case 4:
        return record(wait_report(flow, sleep_named(name), 10));
      case 5:
        cancel_task(flow, 20, random() % 4 == 0);
        return;
      case 6:
        retry_task(flow);
        return;
      case 7:
        retry_keeping(flow);
        return;
      case 8:
        last.mutable_failed();
        last.mutable_journal()->set_failed_number(static_cast<std::uint32_t>(random() % 4));
        break;
      case 9:
        last.mutable_canceled();
        break;
      default:
        pass(7);
        take();
        return;
    }
    send(flow, last);
  }
};

}  // namespace

TEST_CASE_METHOD(workflow_retry_fixture, "a retry that keeps later work removes only the unhandled failures") {
  set_batch(GENERATE(1U, 100U));
  flow = run(of_type("flow"));
  end_step("a", 0, true);
  end_step("b", 0, true);
  end_step("c", 0, true);
  withdraw(flow, step_named("loser"));
  end_step("fallback", 3, false);
  end_step("mail", 5, false);
  call(flow, of_type("child"));
  withdraw(flow, step_named("last"));
  give_up(flow, 1);
  CHECK(says(retry_task(flow).status().message(), "--keep-later-work"));
  REQUIRE(code_of(retry_keeping(flow)) == errc::none);
  lease_again();
  CHECK(texts(flow) == entry_texts{"step c failed", "step loser withdrawn", "step fallback=1", "step mail=1"});
  CHECK(task(flow).journal().generation() == 0);
}

TEST_CASE_METHOD(workflow_retry_fixture, "the retry of a workflow does not start a half-done child over") {
  flow = run(of_type("flow"));
  const auto child = call(flow, of_type("child")).child_task_id();
  take();
  const bool has_paid = GENERATE(false, true);
  if (has_paid) do_step(child, "pay");
  give_up(child);
  const bool went_on = GENERATE(false, true);
  if (went_on) do_step(flow, "later");
  give_up(flow, 1);
  CHECK(code_of(went_on ? retry_keeping(flow) : retry_task(flow)) ==
        (has_paid ? errc::failed_precondition : errc::none));
}

TEST_CASE_METHOD(workflow_retry_fixture, "a plain task cannot keep its later work") {
  const auto id = run();
  give_up(id, fail_step(id, "a").number());
  CHECK(retry_keeping(id).status().field() == "keep_later_work");
}

TEST_CASE_METHOD(workflow_retry_fixture, "a retry repeats a failed cleanup, and the run ends as it did before") {
  set_batch(GENERATE(1U, 100U));
  const bool is_timed_out = GENERATE(false, true);
  v1::TaskSpec limited = of_type("flow");
  limited.mutable_timeouts()->set_total_ms(hour_ms);
  flow = run(limited);
  suspend(flow, {signal_named("go")});
  if (!is_timed_out) cancel_task(flow);
  pass(hour_ms);
  take();
  end_step("refund", 1, true, true);
  end_step("release", 1, false, true);
  end_step("mail", 3, false, true);
  give_up(flow, 2);
  const v1::TaskStatus before = task(flow);
  CHECK(before.state() == (is_timed_out ? v1::TASK_STATE_FAILED : v1::TASK_STATE_CANCELED));
  CHECK(before.reason_text() == "hivectl task retry repeats the cleanup; boom");
  CHECK(code_of(retry_keeping(flow)) == errc::failed_precondition);
  if (GENERATE(false, true)) {  // a retry that gets no worker loses nothing
    retry_task(flow);
    cancel_task(flow);
  }
  REQUIRE(code_of(retry_task(flow)) == errc::none);
  lease_again();
  CHECK(texts(flow) == entry_texts{"signal go canceled", "step release=1", "step mail=1"});
  CHECK(recorded(flow, open_report(flow, "ship")).outcome() == v1::JournalEntry::OUTCOME_CANCELED);
  end_step("refund", 1, false, true);
  finish(flow);
  CHECK(task(flow).state() == before.state());
  CHECK(task(flow).reason() == before.reason());
  CHECK(code_of(retry_task(flow)) == errc::failed_precondition);
}

TEST_CASE_METHOD(workflow_retry_fixture, "a cancel that a shield had held back is pending again after a retry") {
  flow = run(of_type("flow"));
  sent(flow, shielded(open_report(flow, "refund")));
  cancel_task(flow, 10);
  pass(10);
  REQUIRE(code_of(retry_task(flow)) == errc::none);
  lease_again();
  end_step("refund", 0, false, true);
  CHECK(recorded(flow, open_report(flow, "ship")).outcome() == v1::JournalEntry::OUTCOME_CANCELED);
}

TEST_CASE_METHOD(workflow_retry_fixture, "a retry continues a canceled workflow that has no cleanup") {
  flow = run(of_type("flow"));
  suspend(flow, {signal_named("go")});
  cancel_task(flow);
  take();
  confirm(flow);
  retry_task(flow);
  lease_again();
  CHECK(texts(flow).empty());
  CHECK_FALSE(task(flow).journal().has_stop());
}

TEST_CASE_METHOD(workflow_retry_fixture, "a cancel leaves a running step to its worker") {
  flow = run(of_type("flow"));
  sent(flow, open_report(flow, "charge"));
  cancel_task(flow);
  sent(flow, open_report(flow, "ship"));
  end_step("charge", 0, false);
  CHECK(texts(flow) == entry_texts{"step ship canceled", "step charge=1"});
}

TEST_CASE_METHOD(workflow_retry_fixture, "opening a step does not forgive lost workers") {
  flow = run(of_type("flow"));
  for (const char* name : {"a", "b"}) {
    sent(flow, open_report(flow, name));
    lose_worker();
    pass(hour_ms);
    take();
  }
  CHECK(task(flow).workers_lost() == 2);
}

TEST_CASE_METHOD(workflow_retry_fixture, "no sequence of cancels and retries loses a workflow's completed step") {
  const unsigned seed = GENERATE(range(0U, 40U));
  CAPTURE(seed);
  std::mt19937 random{seed};
  set_batch(seed % 2 == 0 ? 1 : 100);
  flow = run(of_type("flow"));
  do_step(flow, "first");
  std::ptrdiff_t completed = 0;
  for (int i = 0; i < 80; ++i) {
    act(random);
    const auto count =
        std::ranges::count(entries(flow), v1::JournalEntry::OUTCOME_COMPLETED, &v1::JournalEntry::outcome);
    REQUIRE(count >= completed);
    completed = count;
  }
}

}  // namespace hive::core
