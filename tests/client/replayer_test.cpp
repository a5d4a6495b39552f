#include "client/durable/replayer.hpp"

#include <catch2/catch.hpp>

#include <string>
#include <vector>

#include "base/ids.hpp"
#include "client/durable/digests.hpp"
#include "tests/client/fake_journal.hpp"

namespace hive::durable {
namespace {

using Catch::Contains;
using test::fake_journal;
using texts = std::vector<std::string>;
using amounts = std::vector<int>;

struct database {
  std::string url;
};

constexpr hive::task<int(int)> pay{"pay"};

/// Starts all children, and then returns their results.
amounts pay_together(context& ctx, const amounts& payloads) {
  std::vector<pending_child<int>> children;
  for (const int payload : payloads) children.push_back(ctx.start(pay, payload));
  amounts results;
  for (const auto& child : children) results.push_back(child.result());
  return results;
}

std::string run_step(context& ctx, const std::string& name) { return ctx.step(name, hive::step_key); }

int await_go(context& ctx) { return ctx.signal<int>("go"); }

v1::JournalEntry& send_go(fake_journal& journal, std::uint32_t count = 1) {
  return journal.add({v1::JournalKey::KIND_SIGNAL, "go", count}, std::to_string(count));
}

/// The names of the entries, without memos, in the order in which they were added.
texts names_in(fake_journal& journal) {
  texts names;
  for (const auto& entry : journal.page().entries()) {
    if (!entry.is_memo()) names.push_back(entry_key::of(entry.key()).text());
  }
  return names;
}

/// Runs an attempt that must complete without a warning.
void complete(fake_journal& journal, const fake_journal::function& code) {
  const v1::TaskReport report = journal.run(code);
  INFO(report.ShortDebugString());
  CHECK(report.has_completed());
  CHECK(journal.log.empty());
}

TEST_CASE("a step's key has the assignment's prefix, and the last report keeps that form") {
  fake_journal journal;
  CHECK_FALSE(journal.run([](context&) {}).has_journal());
  const auto report = journal.run([](context& ctx) {
    CHECK(run_step(ctx, "charge") == "seed/0/charge#1");
    CHECK(run_step(ctx, "charge") == "seed/0/charge#2");
  });
  CHECK(report.has_completed());
  CHECK(report.has_journal());
}

TEST_CASE("an old run without a prefix keeps its keys, matches by count, and gets no digests") {
  fake_journal journal;
  journal.assignment.clear_step_key_prefix();
  journal.assignment.clear_is_structured();
  journal.assignment.clear_is_guarded();
  const auto suspension = journal.run([](context& ctx) {
    CHECK(run_step(ctx, "charge") == to_string(task_id{1}) + "/0/charge#1");
    pay_together(ctx, {1, 2});
    await_go(ctx);
  });
  CHECK(suspension.has_suspended());
  complete(journal, [](context& ctx) {
    CHECK_FALSE(ctx.changed("early"));
    run_step(ctx, "charge");
    CHECK(pay_together(ctx, {2, 1}) == amounts{1, 2});
    CHECK(ctx.changed("late"));
  });
  CHECK(names_in(journal) == texts{"charge", "pay", "pay#2", "early", "late"});
  for (const auto& record : journal.records) {
    INFO(record.ShortDebugString());
    CHECK((record.digest().empty() && record.position() == 0 && !record.is_marker() && !record.is_inserted()));
  }
}

TEST_CASE("an old run of a plain task gets its cancel once, and its later steps still run") {
  const bool is_old = GENERATE(true, false);
  fake_journal journal;
  journal.assignment.set_is_structured(!is_old);
  journal.assignment.set_is_guarded(!is_old);
  send_go(journal).set_outcome(v1::JournalEntry::OUTCOME_CANCELED);
  journal.run([](context& ctx) {
    CHECK_THROWS_AS(await_go(ctx), run_canceled);
    run_step(ctx, "release");
  });
  CHECK(names_in(journal) == (is_old ? texts{"go", "release"} : texts{"go"}));
}

TEST_CASE("a step that a plain task has recorded without arguments keeps its result if the code accepts new ones") {
  fake_journal journal;
  journal.assignment.clear_is_structured();
  journal.assignment.clear_is_guarded();
  journal.add({v1::JournalKey::KIND_STEP, "charge", 1}, "900").set_digest(digest_of({}, 0));
  const auto charge = [](context& ctx) {
    const int paid = ctx.step(
        "charge", [](int cents) { return cents; }, 1);
    CHECK(paid == 900);
  };
  CHECK_THAT(journal.run(charge).parked().message(), Contains("call accept_changed_arguments()"));
  CHECK(journal.run([&](context& ctx) { ctx.accept_changed_arguments(), charge(ctx); }).has_completed());
}

TEST_CASE("the arguments of a step or an undo reach no record, report or log, and their digest stays as it was") {
  const auto code_with = [](const std::string& password) {
    return [password](context& ctx) {
      const auto use = [](const database&) {};
      const database given{"postgres://ada:" + password + "@db/shop"};
      ctx.with_undo([&](undo& steps) {
        steps.add("drop", use, given);
        ctx.step("create", use, given);
        await_go(ctx);
      });
    };
  };
  fake_journal journal;
  CHECK(journal.run(code_with("hunter2")).has_suspended());
  const v1::TaskReport changed = journal.run(code_with("hunter3"));
  CHECK_THAT(changed.parked().message(), Contains("the step 'create' was recorded with other arguments"));
  CHECK_THAT(changed.ShortDebugString() + journal.log, !Contains("hunter"));
  REQUIRE(journal.records.size() == 3);
  for (const v1::JournalRecord& record : journal.records) {
    CHECK(record.arguments().empty());
    CHECK_THAT(record.ShortDebugString(), !Contains("hunter"));
    CHECK(record.digest() == "ae7440e2dd1766aa9f0fa71591cdd7b6");
  }
}

TEST_CASE("children that start in another order get their own results, and an added one is new work") {
  fake_journal journal;
  complete(journal, [](context& ctx) { pay_together(ctx, {1, 2, 2}); });
  for (int replay = 0; replay < 2; ++replay) {
    complete(journal, [](context& ctx) { CHECK(pay_together(ctx, {3, 2, 1, 2}) == amounts{3, 2, 1, 2}); });
    CHECK(names_in(journal) == texts{"pay", "pay#2", "pay#3", "pay#4"});
  }
}

TEST_CASE("a new guard between two children does not give the first one the entry of the second") {
  fake_journal journal;
  complete(journal, [](context& ctx) { ctx.call(pay, 1); });
  for (int replay = 0; replay < 2; ++replay) {
    complete(journal, [](context& ctx) {
      const auto added = ctx.start(pay, 9);
      CHECK_FALSE(ctx.changed("v2"));
      CHECK(ctx.call(pay, 1) == 1);
      CHECK(added.result() == 9);
    });
  }
}

TEST_CASE("a child whose payload has changed parks the run, or gets the recorded result and one warning") {
  fake_journal journal;
  complete(journal, [](context& ctx) { pay_together(ctx, {1, 2}); });
  const auto is_named = Contains("the call 'pay' was recorded with other arguments");
  CHECK_THAT(journal.run([](context& ctx) { pay_together(ctx, {3, 4}); }).parked().message(), is_named);
  const auto report = journal.run([](context& ctx) {
    ctx.accept_changed_arguments();
    CHECK(pay_together(ctx, {3, 4}) == amounts{1, 2});
  });
  CHECK(report.has_completed());
  CHECK_THAT(journal.log, is_named && !Contains("pay#2"));
  CHECK(names_in(journal) == texts{"pay", "pay#2"});
}

TEST_CASE("swapped and ambiguous calls park the run before any new work, even if it accepts changed arguments") {
  const bool is_swapped = GENERATE(true, false);
  fake_journal journal;
  complete(journal, [&](context& ctx) { pay_together(ctx, is_swapped ? amounts{1} : amounts{1, 2}); });
  const texts recorded = names_in(journal);
  const auto report = journal.run([&](context& ctx) {
    ctx.accept_changed_arguments();
    for (const int payload : is_swapped ? amounts{9, 1} : amounts{2, 9}) ctx.call(pay, payload);
  });
  CHECK_THAT(report.parked().message(),
             Contains(is_swapped ? "has received the result of the call 'pay'" : "may be the call 'pay' with other"));
  CHECK(names_in(journal) == recorded);
}

TEST_CASE("changed is false before the signal that a run has waited for, and true after it for a new name") {
  fake_journal journal;
  send_go(journal);
  journal.run([](context& ctx) { await_go(ctx), await_go(ctx); });
  send_go(journal, 2);
  for (int replay = 0; replay < 2; ++replay) {
    complete(journal, [](context& ctx) {
      CHECK_FALSE(ctx.changed("v2"));
      await_go(ctx);
      CHECK_FALSE(ctx.changed("v3"));
      await_go(ctx);
      CHECK_FALSE(ctx.changed("v2"));
      CHECK(ctx.changed("v4"));
    });
  }
  CHECK(names_in(journal) == texts{"go", "go#2", "v2", "v3", "v2#2", "v4"});
}

TEST_CASE("a removed or an inserted step parks the run") {
  fake_journal journal;
  complete(journal, [](context& ctx) { run_step(ctx, "first"), run_step(ctx, "second"); });
  const auto removed = journal.run([](context& ctx) { run_step(ctx, "second"); });
  CHECK_THAT(removed.parked().message(), Contains("returns, but has not asked for first"));
  const auto inserted = journal.run([](context& ctx) { run_step(ctx, "first"), run_step(ctx, "inserted"); });
  CHECK_THAT(inserted.parked().message(), Contains("new work, but has not asked for second"));
  CHECK(names_in(journal) == texts{"first", "second"});
}

TEST_CASE("a marker and a step of one name do not take each other's entries") {
  fake_journal journal;
  complete(journal, [](context& ctx) { run_step(ctx, "tax"); });
  for (int replay = 0; replay < 2; ++replay) {
    complete(journal, [](context& ctx) {
      CHECK_FALSE(ctx.changed("tax"));
      CHECK(run_step(ctx, "tax") == "seed/0/tax#1");
    });
  }
}

TEST_CASE("a guard that a run passed as true can be deleted, and the log is not silent afterwards") {
  fake_journal journal;
  complete(journal, [](context& ctx) {
    CHECK(ctx.changed("v2"));
    run_step(ctx, "new");
  });
  complete(journal, [&](context& ctx) {
    CHECK(journal.is_replaying());
    run_step(ctx, "new");
    CHECK_FALSE(journal.is_replaying());
    run_step(ctx, "next");
  });
}

TEST_CASE("old code that meets a newer run names the guard") {
  const bool was_step_running = GENERATE(true, false);
  fake_journal journal;
  complete(journal, [&](context& ctx) {
    CHECK(ctx.changed("v2"));
    if (!was_step_running) run_step(ctx, "new");
  });
  if (was_step_running) journal.page().set_lost_after_number(1);
  const auto report = journal.run([](context& ctx) { run_step(ctx, "old"); });
  CHECK_THAT(report.parked().message(), Contains(R"(the new branch of changed("v2"))"));
  CHECK(names_in(journal).back() != "old");
}

TEST_CASE("a lost attempt does not make a guard false") {
  fake_journal journal;
  journal.page().set_lost_after_number(0);
  complete(journal, [](context& ctx) {
    CHECK(ctx.changed("tax"));
    CHECK(run_step(ctx, "pay") == "seed/0/pay#1");
    CHECK(ctx.changed("later"));
  });
}

TEST_CASE("the entries that a rerun has copied are no divergence") {
  fake_journal journal;
  journal.add({v1::JournalKey::KIND_STEP, "later", 1}, "1").set_is_copied(true);
  complete(journal, [](context& ctx) { run_step(ctx, "again"); });
}

TEST_CASE("a false marker does not carry the function past a cancel") {
  fake_journal journal;
  send_go(journal).set_outcome(v1::JournalEntry::OUTCOME_CANCELED);
  journal.page().set_suspended_position(0);
  const auto report = journal.run([](context& ctx) {
    CHECK_FALSE(ctx.changed("v2"));
    CHECK_THROWS_AS(await_go(ctx), run_canceled);
  });
  CHECK(report.has_canceled());
}

TEST_CASE("a rejected signal is skipped") {
  fake_journal journal;
  send_go(journal).set_is_rejected(true);
  send_go(journal, 2);
  complete(journal, [](context& ctx) { CHECK(await_go(ctx) == 2); });
}

}  // namespace
}  // namespace hive::durable
