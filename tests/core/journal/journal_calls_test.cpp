#include <catch2/catch.hpp>
#include <string>
#include <vector>

#include "tests/core/journal/journal_fixture.hpp"

namespace hive::core {

TEST_CASE_METHOD(journal_fixture, "a call starts one child, whose end closes the entry and outlives the child") {
  const auto id = run();
  const auto child = call(id, of_type("child")).child_task_id();
  CHECK(call(id, of_type("child")).child_task_id() == child);
  const auto failing = call(id, of_type("child"), 2).child_task_id();
  suspend(id, {call_named("child")});
  REQUIRE(take().size() == 2);
  finish(child, "42");
  CHECK(is_queued(id));
  give_up(failing);
  purge_task(child);
  retry_task(failing);
  take();
  finish(failing);
  CHECK(texts(id) == entry_texts{"call child=42", "call child#2 failed"});
  CHECK(entries(id).at(1).message() == "boom");
}

TEST_CASE_METHOD(journal_fixture, "a refused child closes its entry as failed") {
  v1::TaskSpec made = of_type("child");
  made.mutable_unique()->set_key("k");
  made.mutable_unique()->set_lasting(v1::Unique::ACTIVE);
  made.mutable_unique()->set_on_conflict(v1::Unique::RETURN);
  const auto id = run(made);
  CHECK(call(id, made).message().find("holds the unique key") != std::string::npos);
  made = of_type("child");
  made.set_delay_ms(-1);
  CHECK(call(id, made, 2).child_task_id() == 0);
  CHECK(texts(id) == entry_texts{"call child failed", "call child#2 failed"});
}

TEST_CASE_METHOD(journal_fixture, "a called plan closes its entry with its result, even if it ends at once") {
  v1::PlanDocument made = document({{"a"}});
  made.set_result("6 * 7");
  const auto id = run();
  call_plan(id, made);
  suspend(id, {call_named("plan")});
  finish(take().at(0).task_id());
  CHECK(texts(id) == entry_texts{"call plan=42"});
  made.mutable_steps(0)->clear_task();
  CHECK(call_plan(run(), made).value() == "42");
}

TEST_CASE_METHOD(journal_fixture, "a called array leaves its counts, and stays until its parent is purged") {
  constexpr std::int64_t month_ms = 30LL * 24 * 3'600'000;
  v1::TaskSpec made = of_type("child");
  fan_out(made, 2, 1);
  const auto id = run();
  const auto array = call(id, made).child_task_id();
  const auto items = take();
  finish(items.at(0).task_id());
  give_up(items.at(1).task_id());
  CHECK(entries(id).at(0).items().completed() == 1);
  CHECK(entries(id).at(0).items().failed() == 1);
  pass(month_ms);
  CHECK(task(items.at(0).task_id()).has_result());
  finish(id);
  pass(month_ms);
  pass(month_ms);
  CHECK_FALSE(tables.get(table::task_status, key{}.u64(array)));
}

TEST_CASE_METHOD(journal_fixture, "a child inherits priority, fairness, trace and creator, but no queue or limits") {
  v1::Command command;
  command.set_by("user ops");
  v1::TaskSpec& made = *command.mutable_create_task()->mutable_spec() = of_type("function");
  made.set_priority(7);
  made.set_queue("night");
  made.add_limits()->set_name("db");
  made.mutable_limits(0)->set_units(1);
  made.mutable_fairness()->set_key("acme");
  made.mutable_fairness()->set_weight(1);
  made.set_trace_parent("00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01");
  const auto id = applied(command).id();
  take();
  const auto child = get_task(tables.inner, task_id{call(id, of_type("child")).child_task_id()}, false, false);
  CHECK(child->spec().priority() == 7);
  CHECK(child->spec().fairness().key() == "acme");
  CHECK(child->spec().trace_parent() == made.trace_parent());
  CHECK(child->status().created_by() == "user ops");
  CHECK(child->spec().queue().empty());
  CHECK(child->spec().limits().empty());
  v1::TaskReport low = record_of(id, call_named("low"));
  low.mutable_record()->mutable_call()->mutable_task()->set_type("low");
  low.mutable_record()->mutable_call()->set_has_priority(true);
  CHECK(task(recorded(id, low).child_task_id()).priority() == 0);
}

TEST_CASE_METHOD(journal_fixture, "calls nest 64 deep, and the end of the root cancels them all") {
  is_checking = false;
  const auto root = run();
  auto id = root;
  for (int depth = 1; depth <= 64; ++depth) {
    const auto child = call(id, of_type("child")).child_task_id();
    if (id != root) suspend(id, {call_named("child")});
    take();
    id = child;
  }
  CHECK(call(id, of_type("child")).outcome() == v1::JournalEntry::OUTCOME_FAILED);
  suspend(id, {signal_named("never")});
  finish(root);
  for (int depth = 1; depth <= 64; ++depth) {
    tick_all();
    confirm(take().at(0).task_id());
  }
  expect_consistent();
  CHECK(texts(root) == entry_texts{"call child canceled"});
}

TEST_CASE_METHOD(journal_fixture, "the end of a parent cancels its children in sweeps, but not the detached ones") {
  is_checking = false;
  const auto id = run();
  const auto detached = call(id, of_type("detached"), 1, /*detaches=*/true).child_task_id();
  const auto planned = call_plan(id, document({{"a"}})).child_task_id();
  for (std::uint32_t count = 1; count <= 2100; ++count) call(id, of_type("child"), count);
  finish(id);
  tick();
  CHECK(task(id).journal().open_entries() > 1);
  expect_consistent();
  tick_all();
  expect_consistent();
  CHECK(task(id).journal().open_entries() == 1);
  CHECK(is_queued(detached));
  CHECK(task(planned).state() == v1::TASK_STATE_CANCELED);
  CHECK(task(planned).reason() == v1::REASON_PARENT_CANCELED);
}

TEST_CASE_METHOD(journal_fixture, "waiting for all of many children wakes the parent once") {
  is_checking = false;
  const auto id = run();
  std::vector<v1::JournalKey> calls;
  for (std::uint32_t count = 1; count <= 300; ++count) calls.push_back(call(id, of_type("child"), count).key());
  suspend(id, calls, /*needs_all=*/true);
  for (const v1::TaskAssignment& child : take()) {
    REQUIRE(is_suspended(id));
    finish(child.task_id());
  }
  expect_consistent();
  CHECK(task(id).journal().wakings() == 1);
}

}  // namespace hive::core
