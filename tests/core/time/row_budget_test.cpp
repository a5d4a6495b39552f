// However much is due at once, one command writes a bounded number of rows, and later ticks do the rest.
#include <algorithm>

#include "core/machine/entry_budget.hpp"
#include "core/tables/memory_tables.hpp"
#include "core/tables/noted_transaction.hpp"
#include "core/tasks/journal_purge.hpp"
#include "tests/core/plans/current_plan_fixture.hpp"

using namespace hive;
using namespace hive::core;

namespace {

struct budget_fixture : current_plan_fixture {
  /// A command may pass its budget by the step that it is at, and by its own closing rows.
  static constexpr std::uint64_t slack_rows = 200;
  static constexpr int step_count = 1'000;

  budget_fixture() { is_checking = false; }

  void create_plans(int count, std::int64_t deadline_ms = 0) {
    v1::PlanDocument made = document(chain(step_count));
    made.set_deadline_ms(deadline_ms);
    const v1::Command command = create_command(made);
    for (int i = 0; i < count; ++i) plans.push_back(applied(command).id());
    tick_all();
  }
  /// Ticks until nothing is due; returns the most writes of one tick.
  std::uint64_t largest_tick() {
    std::uint64_t largest = 0;
    for (auto due = rules.next_due_unix_ms(tables); due >= 0 && due <= now; due = rules.next_due_unix_ms(tables)) {
      tick();
      largest = std::max(largest, rules.rows_written());
    }
    expect_consistent();
    return largest;
  }
  void expect_plans(v1::TaskState state) const {
    for (const std::uint64_t id : plans) CHECK(task(id).state() == state);
  }

  std::vector<std::uint64_t> plans;
};

}  // namespace

TEST_CASE("plans with one deadline end, and are purged, within the row budget of each tick") {
  budget_fixture on;
  on.create_plans(8, 1'000);
  on.now += 1'000;
  on.tables.reset();
  on.tick();
  CHECK(on.tables.writes < 2 * command_budget_rows);  // as the store counts them
  CHECK(on.largest_tick() < command_budget_rows + on.slack_rows);
  on.expect_plans(v1::TASK_STATE_FAILED);

  on.now += on.rules.limits().retention_ms;
  CHECK(on.largest_tick() < command_budget_rows + on.slack_rows + budget_fixture::step_count);  // and a plan's edges
  CHECK(on.tables.size(table::task_status) == 0);
}

TEST_CASE("a bulk cancel of plans stays within the row budget of each tick") {
  budget_fixture on;
  on.create_plans(8);
  v1::BulkChange change;
  change.set_action(v1::BulkChange::ACTION_CANCEL);
  change.mutable_filter()->set_type("plan");
  const std::uint64_t id = on.start_bulk(change);
  CHECK(on.largest_tick() < command_budget_rows + on.slack_rows);
  on.expect_plans(v1::TASK_STATE_CANCELED);
  CHECK(on.bulk(id).changed() == 8);
  CHECK(on.bulk(id).looked_at() == 8 * (budget_fixture::step_count + 1));
}

TEST_CASE("a list of cancels shares one row budget") {
  budget_fixture on;
  on.create_plans(8);
  entry_budget budget;
  std::uint64_t rows = 0;
  for (const std::uint64_t id : on.plans) {
    v1::Command command;
    command.mutable_cancel_task()->set_task_id(id);
    budget.assign(command);
    on.applied(command);
    budget.count(on.rules);
    rows += on.rules.rows_written();
  }
  CHECK(rows < 2 * command_budget_rows);
  CHECK(on.lease().empty());  // the steps that no sweep has reached do not start either
  CHECK(on.largest_tick() < command_budget_rows + on.slack_rows);
  on.expect_plans(v1::TASK_STATE_CANCELED);
}

TEST_CASE("canceled arrays stop their items within the row budget of each tick") {
  budget_fixture on;
  v1::TaskSpec spec = on.document({{"a"}}).steps(0).task();
  on.fan_out(spec, 1'300, 0);
  for (const char* name : {"a", "b", "c"}) on.create_task(name, spec);
  std::size_t leased = 0;
  while (const std::size_t more = on.lease().size()) leased += more;
  REQUIRE(leased == 3'900);
  for (const char* name : {"a", "b", "c"}) on.cancel_step(name);
  CHECK(on.largest_tick() < command_budget_rows + on.slack_rows);
  CHECK(std::count_if(on.events.begin(), on.events.end(),
                      [](const v1::Event& event) { return event.task().name() == "task.cancel_requested"; }) == 3'903);
}

TEST_CASE("the purge of a journal keeps its budget of rows in a command that has written many bytes") {
  memory_tables stored;
  for (std::uint64_t i = 0; i < 3 * command_budget_rows; ++i) stored.put(table::journal_index, key{}.u64(1).u64(i), {});
  machine_state state;
  state.undo.reset_rows();
  state.undo.count_bytes(command_budget_rows * undo_log::bytes_per_row);
  noted_transaction noted{stored, state.undo, nullptr};
  effects out;
  context on{state, noted, out, 0, {}};
  purge_before(on, task_id{1}, key{}.u64(2), 3 * command_budget_rows);
  state.undo.finish(stored);
  CHECK(stored.size(table::journal_index) == 2 * command_budget_rows);
}
