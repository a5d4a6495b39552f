// Retries of workflows that went on after a failure or a cancel, and steps that are open while they run.
#include <algorithm>
#include <random>
#include <string>

#include "tests/core/journal/handles_fixture.hpp"

namespace hive::core {
namespace {

struct workflow_retry_fixture : handles_fixture {
  std::uint64_t flow = 0;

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
        for (const v1::JournalEntry& entry : entries(flow)) {
          if (entry.child_task_id() != 0 && random() % 2 == 0) retry_task(entry.child_task_id());
        }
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

TEST_CASE_METHOD(workflow_retry_fixture, "a workflow that went on after its failure cannot be retried") {
  flow = run();
  if (GENERATE(false, true)) {
    cancel_task(flow);
    sent(flow, open_report(flow, "ship"));
  } else {
    end_step("charge", 0, false);
  }
  end_step("refund", 1, true, true);
  end_step("mail", 2, false, true);
  give_up(flow, 2);
  CHECK(says(retry_task(flow).status().message(), "may have undone"));
}

TEST_CASE_METHOD(workflow_retry_fixture, "only a plain task can be retried after its rerun") {
  const bool is_plain = GENERATE(false, true);
  if (is_plain) use_plain_runs();
  flow = run();
  give_up(flow, fail_step(flow, "pay").number());
  const std::string rerun = to_string(task_id{applied(rerun_command(flow, "pay")).id()});
  const v1::Outcome retried = retry_task(flow);
  CHECK(is_ok(retried.status()) == is_plain);
  CHECK(says(retried.status().message(), rerun.c_str()) == !is_plain);
}

TEST_CASE_METHOD(workflow_retry_fixture, "the queue timeout does not end a workflow that has begun") {
  const bool is_plain = GENERATE(false, true);
  if (is_plain) use_plain_runs();
  v1::TaskSpec limited = of_type("function");
  limited.mutable_timeouts()->set_queue_ms(100);
  flow = run(limited);
  SECTION("at a waking") {
    suspend(flow, {signal_named("go")});
    signal(flow, "go");
  }
  SECTION("before its cleanup") {
    suspend(flow, {signal_named("go")});
    cancel_task(flow);
  }
  SECTION("after a lost attempt") { lose_worker(); }
  pass(60'000);
  pass(100);
  CHECK((task(flow).state() == v1::TASK_STATE_QUEUED) == !is_plain);
}

TEST_CASE_METHOD(workflow_retry_fixture, "a retry repeats a failed cleanup, and the run ends as it did before") {
  set_batch(GENERATE(1U, 100U));
  const bool is_timed_out = GENERATE(false, true);
  v1::TaskSpec limited = of_type("function");
  limited.mutable_timeouts()->set_total_ms(hour_ms);
  flow = run(limited);
  suspend(flow, {signal_named("go")});
  if (!is_timed_out) cancel_task(flow);
  pass(hour_ms);
  take();
  end_step("refund", 1, true, true);
  end_step("release", 1, false, true);
  give_up(flow, 2);
  const v1::TaskStatus before = task(flow);
  CHECK(before.state() == (is_timed_out ? v1::TASK_STATE_FAILED : v1::TASK_STATE_CANCELED));
  CHECK(before.reason_text() == "hivectl task retry repeats the cleanup; boom");
  if (GENERATE(false, true)) {  // a retry that gets no worker loses nothing
    retry_task(flow);
    cancel_task(flow);
  }
  REQUIRE(code_of(retry_task(flow)) == errc::none);
  lease_again();
  CHECK(texts(flow) == entry_texts{"signal go canceled", "step release=1"});
  CHECK(recorded(flow, open_report(flow, "ship")).outcome() == v1::JournalEntry::OUTCOME_CANCELED);
  end_step("refund", 1, false, true);
  finish(flow);
  CHECK(task(flow).state() == before.state());
  CHECK(task(flow).reason() == before.reason());
  CHECK(code_of(retry_task(flow)) == errc::failed_precondition);
}

TEST_CASE_METHOD(workflow_retry_fixture, "a cancel that a shield had held back is pending again after a retry") {
  flow = run();
  sent(flow, shielded(open_report(flow, "refund")));
  cancel_task(flow, 10);
  pass(10);
  REQUIRE(code_of(retry_task(flow)) == errc::none);
  lease_again();
  end_step("refund", 0, false, true);
  CHECK(recorded(flow, open_report(flow, "ship")).outcome() == v1::JournalEntry::OUTCOME_CANCELED);
}

TEST_CASE_METHOD(workflow_retry_fixture, "a retry continues a canceled workflow that has no cleanup") {
  flow = run();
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
  flow = run();
  sent(flow, open_report(flow, "charge"));
  cancel_task(flow);
  sent(flow, open_report(flow, "ship"));
  end_step("charge", 0, false);
  CHECK(texts(flow) == entry_texts{"step ship canceled", "step charge=1"});
}

TEST_CASE_METHOD(workflow_retry_fixture, "opening a step does not forgive lost workers") {
  flow = run();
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
  flow = run();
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
