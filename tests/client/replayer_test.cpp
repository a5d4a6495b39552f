#include "client/durable/replayer.hpp"

#include <catch2/catch.hpp>

#include <string>
#include <thread>
#include <vector>

#include "base/ids.hpp"
#include "base/journal_fields.hpp"
#include "tests/client/fake_journal.hpp"

namespace hive::durable {
namespace {

using Catch::Contains;
using test::fake_journal;
using texts = std::vector<std::string>;

handle start_pay(replayer& task, const std::string& payload) {
  v1::JournalRecord record;
  record.mutable_call()->mutable_task()->set_payload(payload);
  return task.start(v1::JournalKey::KIND_CALL, "pay", record);
}

std::string call_pay(replayer& task, const std::string& payload) {
  return task.outcome(start_pay(task, payload)).value();
}

/// Starts all children, and then returns their results.
texts pay_together(replayer& task, const texts& payloads) {
  std::vector<handle> handles;
  for (const std::string& payload : payloads) handles.push_back(start_pay(task, payload));
  texts results;
  for (const handle& started : handles) results.push_back(task.outcome(started).value());
  return results;
}

std::string run_step(replayer& task, const std::string& name) {
  return task.step(name, [&] { return '"' + task.step_key() + '"'; }, {});
}

std::string await_go(replayer& task) {
  return task.outcome(task.start(v1::JournalKey::KIND_TIMEOUT, "go", {})).value();
}

v1::JournalEntry& send_go(fake_journal& journal, std::uint32_t count = 1) {
  return journal.add({v1::JournalKey::KIND_SIGNAL, "go", count}, std::to_string(count));
}

/// The names of the entries, in the order of their numbers.
texts names_in(fake_journal& journal) {
  texts names;
  for (const auto& entry : journal.page().entries()) names.push_back(entry_key::of(entry.key()).text());
  return names;
}

TEST_CASE("a step's key has the assignment's prefix, and the last report keeps that form") {
  fake_journal journal;
  CHECK_FALSE(journal.run([](replayer&) {}).has_journal());
  const auto report = journal.run([](replayer& task) {
    CHECK(run_step(task, "charge") == R"("seed/0/charge#1")");
    CHECK(run_step(task, "charge") == R"("seed/0/charge#2")");
  });
  CHECK(report.has_journal());
}

TEST_CASE("a journal without a prefix keeps its keys, matches by count, and gets no new fields") {
  fake_journal journal{""};
  const auto suspension = journal.run([](replayer& task) {
    CHECK(run_step(task, "charge") == '"' + to_string(task_id{1}) + "/0/charge#1\"");
    pay_together(task, {"1", "2"});
    await_go(task);
  });
  CHECK(find_report_field(suspension, 21).empty());
  journal.run([](replayer& task) {
    task.fail_on_change();
    CHECK_FALSE(task.changed("early"));
    run_step(task, "charge");
    CHECK(pay_together(task, {"2", "1"}) == texts{"1", "2"});
    CHECK(task.changed("late"));
  });
  CHECK(journal.log.empty());
  CHECK(names_in(journal) == texts{"charge", "pay", "pay#2", "early", "late"});
  for (const auto& record : journal.records) {
    v1::TaskReport report;
    *report.mutable_record() = record;
    CHECK(find_report_field(report, 21).empty());
  }
}

TEST_CASE("children that start in another order get their own results, and an added one is new work") {
  fake_journal journal;
  journal.run([](replayer& task) { pay_together(task, {"1", "2", "2"}); });
  for (int replay = 0; replay < 2; ++replay) {
    const auto report = journal.run([](replayer& task) {
      task.fail_on_change();
      CHECK(pay_together(task, {"3", "2", "1", "2"}) == texts{"3", "2", "1", "2"});
    });
    CHECK(report.has_completed());
    CHECK(journal.log.empty());
    CHECK(names_in(journal) == texts{"pay", "pay#2", "pay#3", "pay#4"});
  }
}

TEST_CASE("a new guard between two children does not give the first one the entry of the second") {
  fake_journal journal;
  journal.run([](replayer& task) { call_pay(task, "1"); });
  for (int replay = 0; replay < 2; ++replay) {
    texts results;
    journal.run([&](replayer& task) {
      const handle added = start_pay(task, "9");
      CHECK_FALSE(task.changed("v2"));
      results = {call_pay(task, "1"), task.outcome(added).value()};
    });
    CHECK(results == texts{"1", "9"});
    CHECK(journal.log.empty());
  }
}

TEST_CASE("a child whose payload has changed gets the recorded result and one warning, also after fail_on_change") {
  fake_journal journal;
  journal.run([](replayer& task) { pay_together(task, {"1", "2"}); });
  const auto report = journal.run([](replayer& task) {
    task.fail_on_change();
    CHECK(pay_together(task, {"3", "4"}) == texts{"1", "2"});
  });
  CHECK(report.has_completed());
  CHECK_THAT(journal.log, Contains("the call 'pay' was recorded with other arguments") && !Contains("pay#2"));
  CHECK(names_in(journal) == texts{"pay", "pay#2"});
}

TEST_CASE("swapped and ambiguous calls are logged, or fail the task before any new work") {
  const bool is_swapped = GENERATE(true, false);
  const bool fails = GENERATE(true, false);
  fake_journal journal;
  journal.run([&](replayer& task) { pay_together(task, is_swapped ? texts{"1"} : texts{"1", "2"}); });
  const texts recorded = names_in(journal);
  texts results;
  const auto report = journal.run([&](replayer& task) {
    if (fails) task.fail_on_change();
    for (const std::string& payload : is_swapped ? texts{"9", "1"} : texts{"2", "9"})
      results.push_back(call_pay(task, payload));
  });
  CHECK_THAT(fails ? report.failed().message() : journal.log,
             Contains(is_swapped ? "has received the result of the call 'pay'" : "may be the call 'pay' with other"));
  if (fails) {
    CHECK_FALSE(report.failed().is_retryable());
    CHECK(names_in(journal) == recorded);
  } else {
    CHECK(results == (is_swapped ? texts{"1", "1"} : texts{"2", "1"}));
  }
}

TEST_CASE("changed is false before the signal that a run has waited for, and true after it") {
  fake_journal journal;
  send_go(journal);
  journal.run([](replayer& task) { await_go(task), await_go(task); });
  send_go(journal, 2);
  for (int replay = 0; replay < 2; ++replay) {
    journal.run([](replayer& task) {
      CHECK_FALSE(task.changed("v2"));
      await_go(task);
      CHECK_FALSE(task.changed("v2"));
      await_go(task);
      CHECK(task.changed("v2"));
    });
  }
  CHECK(names_in(journal) == texts{"go", "go#2", "v2", "v2#2", "v2#3"});
}

TEST_CASE("changed is true at the run's end although an earlier step was removed") {
  fake_journal journal;
  journal.run([](replayer& task) { run_step(task, "removed"), run_step(task, "kept"); });
  journal.run([](replayer& task) {
    CHECK_FALSE(task.changed("early"));
    run_step(task, "kept");
    CHECK(task.changed("late"));
  });
}

TEST_CASE("an inserted step does not carry the function past the entries that follow it") {
  fake_journal journal;
  journal.run([](replayer& task) { run_step(task, "old"); });
  journal.run([](replayer& task) {
    run_step(task, "inserted");
    CHECK_FALSE(task.changed("v2"));
    run_step(task, "old");
  });
  CHECK_THAT(journal.log, Contains("has not asked for old"));
}

TEST_CASE("changed stays false for a thread that another one has overtaken") {
  fake_journal journal;
  journal.run([](replayer& task) { run_step(task, "slow"), run_step(task, "fast"); });
  journal.run([](replayer& task) {
    std::thread{[&] { run_step(task, "fast"); }}.join();
    CHECK_FALSE(task.changed("v2"));
  });
}

TEST_CASE("a marker and a step of one name do not take each other's entries") {
  fake_journal journal;
  journal.run([](replayer& task) { run_step(task, "tax"); });
  for (int replay = 0; replay < 2; ++replay) {
    journal.run([](replayer& task) {
      CHECK_FALSE(task.changed("tax"));
      CHECK(run_step(task, "tax") == R"("seed/0/tax#1")");
    });
    CHECK(journal.log.empty());
  }
}

TEST_CASE("a guard that a run passed as true can be deleted, and the log is not silent afterwards") {
  fake_journal journal;
  journal.run([](replayer& task) { task.changed("v2"), run_step(task, "new"); });
  const auto report = journal.run([](replayer& task) {
    task.fail_on_change();
    CHECK(task.is_replaying());
    run_step(task, "new");
    CHECK_FALSE(task.is_replaying());
    run_step(task, "next");
  });
  CHECK(report.has_completed());
  CHECK(journal.log.empty());
}

TEST_CASE("old code that meets a newer run names the guard") {
  const bool was_step_running = GENERATE(true, false);
  const bool fails = GENERATE(true, false);
  fake_journal journal;
  journal.run([&](replayer& task) {
    REQUIRE(task.changed("v2"));
    if (!was_step_running) run_step(task, "new");
  });
  if (was_step_running) journal.page().set_lost_after_number(1);
  const auto report = journal.run([&](replayer& task) {
    if (fails) task.fail_on_change();
    run_step(task, "old");
  });
  CHECK_THAT(fails ? report.failed().message() : journal.log, Contains(R"(the new branch of changed("v2"))"));
  CHECK((names_in(journal).back() == "old") == !fails);
}

TEST_CASE("a lost attempt does not make a guard false") {
  fake_journal journal;
  journal.page().set_lost_after_number(0);
  const auto report = journal.run([](replayer& task) {
    CHECK(task.changed("tax"));
    CHECK(run_step(task, "pay") == R"("seed/0/pay#1")");
    CHECK(task.changed("later"));
  });
  CHECK(report.has_completed());
}

TEST_CASE("the entries that a rerun has copied are no divergence") {
  fake_journal journal;
  journal.add({v1::JournalKey::KIND_STEP, "later", 1}, "1").set_is_copied(true);
  CHECK(journal.run([](replayer& task) { task.fail_on_change(), run_step(task, "again"); }).has_completed());
}

TEST_CASE("a false marker does not carry the function past a cancel") {
  fake_journal journal;
  send_go(journal).set_outcome(v1::JournalEntry::OUTCOME_CANCELED);
  journal.page().set_suspended_position(0);
  bool is_canceled = false;
  journal.run([&](replayer& task) {
    CHECK_FALSE(task.changed("v2"));
    try {
      await_go(task);
    } catch (const canceled&) {
      is_canceled = true;
    }
  });
  CHECK(is_canceled);
}

TEST_CASE("a rejected signal is skipped") {
  fake_journal journal;
  send_go(journal).set_is_rejected(true);
  send_go(journal, 2);
  std::string value;
  journal.run([&](replayer& task) { value = await_go(task); });
  CHECK(value == "2");
}

TEST_CASE("a run that needs calls of another SDK is parked before the handler runs") {
  const std::string cause = GENERATE(as<std::string>{}, "it is structured", "the call 'pay#2' is shielded",
                                     "was canceled", "through its handle", "signals a child");
  fake_journal journal;
  v1::JournalEntry& entry = journal.add({v1::JournalKey::KIND_CALL, "pay", 2}, "1");
  journal.assignment.set_is_structured(cause == "it is structured");
  entry.set_is_shielded(cause.ends_with("shielded"));
  if (cause == "was canceled") entry.set_outcome(v1::JournalEntry::OUTCOME_WITHDRAWN);
  entry.set_is_withdrawing(cause == "through its handle");
  if (cause == "signals a child") entry.mutable_about_call();
  const auto report = journal.run([](replayer&) { FAIL("the handler ran"); });
  CHECK_THAT(report.parked().message(), Contains("the C++ SDK cannot continue this run") && Contains(cause));
}

}  // namespace
}  // namespace hive::durable
