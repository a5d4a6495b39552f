// Due timers take turns by owner, so that a backlog delays only whoever made it.
#include <stdexcept>
#include <string>
#include <vector>

#include "core/machine/entry_budget.hpp"
#include "tests/core/machine/forwarding_tables.hpp"
#include "tests/core/plans/current_plan_fixture.hpp"

using namespace hive;
using namespace hive::core;

namespace {

struct busy_timers : current_plan_fixture {
  busy_timers() { is_checking = false; }

  std::uint64_t delay(const std::string& type, std::int64_t delay_ms) {
    v1::TaskSpec made;
    made.set_type(type);
    made.set_delay_ms(delay_ms);
    return create_task(type, made);
  }
  std::uint64_t create_wide_plan(int width) {
    std::vector<step> steps;
    for (int i = 0; i < width; ++i) steps.push_back({"s" + std::to_string(i)});
    return create(document(steps));
  }
  [[nodiscard]] bool is_queued(std::uint64_t id) const { return task(id).state() == v1::TASK_STATE_QUEUED; }
  [[nodiscard]] bool is_behind() const { return rules.next_due_unix_ms(tables) <= now; }
};

/// Throws what a broken rule would when one task is stored as queued.
class tables_that_refuse_a_task final : public forwarding_tables {
 public:
  tables_that_refuse_a_task(table_transaction& tables, std::uint64_t task) : forwarding_tables(tables), task_(task) {}
  void put(table where, std::string_view at, std::string_view value) override {
    v1::TaskStatus status;
    if (where == table::task_status && read_u64(at, 0) == task_ && status.ParseFromString(std::string{value}) &&
        status.state() == v1::TASK_STATE_QUEUED)
      throw std::logic_error("thrown by the test");
    forwarding_tables::put(where, at, value);
  }

 private:
  std::uint64_t task_;
};

}  // namespace

TEST_CASE("a delay ends in the first tick, whether many other timers were due before it or just after it") {
  const std::int64_t delay_ms = GENERATE(99, 101);
  busy_timers hive;
  const std::uint64_t oldest = hive.delay("early", 1);
  for (int i = 0; i < 1'500; ++i) hive.delay("many", 50);
  const std::uint64_t mine = hive.delay("mine", delay_ms);
  for (int i = 0; i < 5'000; ++i) hive.delay("many", 100);
  hive.now += 101;
  hive.tick();
  CHECK(hive.is_queued(oldest));
  CHECK(hive.is_queued(mine));
  CHECK(hive.rules.rows_written() < command_budget_rows + 100);
  hive.expect_consistent();

  // No timer is lost, not even over a restart.
  REQUIRE(hive.rules.load(hive.tables));
  hive.tick_all();
  CHECK(hive.rules.startable() == 6'502);
  CHECK(hive.tables.size(table::timer_backlog) == 0);
}

TEST_CASE_METHOD(busy_timers, "large sweeps take turns with each other, and a delay waits for neither") {
  const std::vector<std::uint64_t> plans{create_wide_plan(12'000), create_wide_plan(12'000)};
  const auto started = [&](std::size_t which) {
    plan = plans[which];
    return plan_status().sweep_next();
  };
  const std::uint32_t at_first = started(0);
  for (int i = 0; i < 3; ++i) {
    const std::uint64_t mine = delay("mine", 100);
    now += 100;
    tick();
    // The first tick finds out that it cannot fire all timers.
    if (i > 0) CHECK(is_queued(mine));
  }
  CHECK(is_behind());
  CHECK(started(0) > at_first + 1'500);
  CHECK(started(1) > at_first + 1'500);
  tick_all();
  CHECK(rules.startable() == 24'003);
}

TEST_CASE_METHOD(busy_timers, "a delay does not wait for the purge of old tasks, wherever it lies among them") {
  const std::int64_t retention_ms = core_limits{}.retention_ms;
  std::uint64_t mine = 0;
  for (int i = 0; i < 6'000; ++i, ++now) {
    delay("old", 1);
    cancel_step("old");
    if (i == 3'000) mine = delay("mine", retention_ms);
    if (i % 500 == 0) tick_all();
  }
  tick_all();
  now += retention_ms;
  tick();
  CHECK(is_queued(mine));
  CHECK(tables.size(table::task_status) > 5'000);
  CHECK(tables.size(table::task_status) < 6'000);
  tick_all();
  CHECK(tables.size(table::task_status) == 1);
  expect_consistent();
}

TEST_CASE_METHOD(busy_timers, "a timer whose rule throws is set aside from its lane, and the others fire") {
  std::vector<std::uint64_t> tasks;
  for (int i = 0; i < 30; ++i) tasks.push_back(delay("many", 100));
  // The first tick moves all timers, and fires the first ten.
  const std::uint64_t broken = tasks[GENERATE(0U, 15U)];
  tables_that_refuse_a_task breaking{tables, broken};
  now += 100;
  v1::Command command;
  command.set_time_unix_ms(now);
  command.mutable_tick()->set_limit(10);
  int failures = 0;
  for (int i = 0; i < 20 && is_behind(); ++i) {
    if (!is_ok(rules.apply(command, breaking, out).status())) ++failures;
  }
  CHECK_FALSE(is_behind());
  CHECK(failures == 1);
  CHECK(rules.startable() == 29);
  CHECK(tables.size(table::timer_backlog) == 0);
}
