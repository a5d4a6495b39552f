#include "core/records/retention_rows.hpp"

#include <algorithm>
#include <catch2/catch.hpp>
#include <stdexcept>
#include <string>
#include <vector>

#include "core/checker/check.hpp"
#include "core/queries/history.hpp"
#include "tests/core/machine/forwarding_tables.hpp"
#include "tests/core/machine/machine_fixture.hpp"

namespace hive::core {
namespace {

/// 200 tasks that ended at one time: every fourth has a timer of its own, as release 1.0.0 stored it.
class retained_history : public machine_fixture {
 public:
  retained_history() {
    for (int i = 0; i < 200; ++i) tasks.push_back(created());
    for (const std::uint64_t task : tasks) {
      if (task % 4 == 0) cancel(task);
    }
    const std::int64_t due = now + core_limits{}.retention_ms;
    for (const std::uint64_t task : tasks) tables.erase(table::timer, retention_group_key(due, task));
    for (const std::uint64_t task : tasks) {
      if (task % 4 == 0) tables.put(table::timer, timer_key(due, timer_kind::retention, task), {});
    }
    for (const std::uint64_t task : tasks) cancel(task);
  }

  [[nodiscard]] std::size_t retention_rows() const {
    std::size_t rows = 0;
    tables.scan(table::timer, {}, [&](std::string_view at, std::string_view) {
      rows += static_cast<timer_kind>(read_number(at, 8, 1)) == timer_kind::retention ? 1 : 0;
      return true;
    });
    return rows;
  }
  bool is_consistent() {
    rules.flush(tables);
    return check(tables).violations().empty();
  }

  std::vector<std::uint64_t> tasks;
};

/// Breaks the purge of one task, which reads its spec.
class unpurgeable_tables final : public forwarding_tables {
 public:
  unpurgeable_tables(table_transaction& inner, std::uint64_t task) : forwarding_tables(inner), task_(task) {}
  [[nodiscard]] std::optional<std::string_view> get(table where, std::string_view at) const override {
    if (where == table::task_spec && read_u64(at, 0) == task_) throw std::logic_error("thrown by the test");
    return forwarding_tables::get(where, at);
  }

 private:
  std::uint64_t task_;
};

}  // namespace

TEST_CASE("tasks that end together share retention rows, and a tick purges no more of them than its limit") {
  retained_history hive;
  CHECK(hive.retention_rows() == 50 + 1);  // three of the four groups took over the row of their first task
  hive.now += core_limits{}.retention_ms - 1;
  hive.tick();
  CHECK(hive.tables.size(table::task_status) == 200);
  ++hive.now;
  for (const std::uint64_t left : {130U, 60U, 0U}) {
    hive.tick(700);  // a purge that is on time counts as ten timers
    CHECK(hive.tables.size(table::task_status) == left);
    CHECK(hive.is_consistent());
  }
  CHECK(hive.retention_rows() == 0);
}

TEST_CASE("the tasks of one second are purged together, and none of them early") {
  machine_fixture hive;
  const std::int64_t first_end = hive.now = grouped_retention_due(hive.now) + 1;
  for (int i = 0; i < 250; ++i, ++hive.now) hive.cancel(hive.created());
  hive.now = first_end + core_limits{}.retention_ms - 1;
  hive.tick(1'000);
  int ticks = 0;
  for (std::uint64_t left = 250; left != 0; ++ticks) {
    REQUIRE(hive.tables.size(table::task_status) == left);
    hive.now = std::max(hive.now, hive.rules.next_due_unix_ms(hive.tables));
    hive.tick(1'000);
    left -= std::min<std::uint64_t>(left, 100);
  }
  CHECK(hive.tables.size(table::task_status) == 0);
  CHECK(ticks == 3);
  CHECK(hive.now == first_end + core_limits{}.retention_ms + 999);
}

TEST_CASE("purges that are a second late are not paced") {
  retained_history hive;
  hive.now += core_limits{}.retention_ms + 1'000;
  hive.tick(1'000);
  CHECK(hive.tables.size(table::task_status) == 0);
}

TEST_CASE("a purge by hand removes the task's timer, whichever release armed it") {
  retained_history hive;
  for (const bool is_rounded : {false, true}) {  // release 1.2.0 did not round the time
    hive.now = grouped_retention_due(hive.now) + 7;
    const std::uint64_t task = hive.tasks.emplace_back(hive.created());
    hive.cancel(task);
    if (is_rounded) continue;
    const std::int64_t due = hive.now + core_limits{}.retention_ms;
    REQUIRE(hive.tables.erase(table::timer, retention_group_key(grouped_retention_due(due), task)));
    hive.tables.put(table::timer, retention_group_key(due, task), key{}.u64(retention_bit(task)));
  }
  for (const std::uint64_t task : hive.tasks) REQUIRE(is_ok(hive.purge(task).status()));
  CHECK(hive.retention_rows() == 0);
}

TEST_CASE("a purge that throws sets aside only its own task") {
  retained_history hive;
  // The first task of a shared row, another one of that row, and one with a row of its own.
  const std::uint64_t broken = hive.tasks.at(GENERATE(64U, 70U, 72U) - 1);
  hive.now += core_limits{}.retention_ms + retention_step_ms;  // too late to be paced
  hive.rules.flush(hive.tables);
  memory_tables followed = hive.tables;
  v1::Command tick;
  tick.set_time_unix_ms(hive.now);
  tick.mutable_tick()->set_limit(1'000);
  unpurgeable_tables tables{hive.tables, broken};
  REQUIRE(hive.rules.apply(tick, tables, hive.out).status().code() == v1::ERROR_CODE_INTERNAL);

  machine follower;
  effects told;
  REQUIRE(follower.load(followed));
  follower.skip(tick, hive.rules.failed_at().value_or(""), followed, told, hive.rules.failed_task());
  follower.flush(followed);
  CHECK((followed == hive.tables));

  REQUIRE(is_ok(hive.rules.apply(tick, tables, hive.out).status()));
  CHECK(hive.tables.size(table::task_status) == 1);
  CHECK(hive.status(broken).state() == v1::TASK_STATE_CANCELED);
  CHECK(hive.retention_rows() == 0);
  CHECK(hive.tables.size(table::failed_timer) == 1);
}

TEST_CASE("a purge by hand takes only its own task out of a retention row") {
  retained_history hive;
  if (GENERATE(false, true)) std::reverse(hive.tasks.begin(), hive.tasks.end());
  for (std::size_t i = 0; i < hive.tasks.size(); ++i) {
    REQUIRE(is_ok(hive.purge(hive.tasks[i]).status()));
    if (i % 32 == 7) REQUIRE(hive.is_consistent());
  }
  CHECK(hive.retention_rows() == 0);
}

TEST_CASE("a retried task outlives the retention row that it shared") {
  retained_history hive;
  const std::uint64_t retried = hive.tasks[70];
  hive.now += 2 * retention_step_ms;
  REQUIRE(is_ok(hive.retry(retried).status()));
  REQUIRE(is_ok(hive.cancel(retried).status()));
  hive.now += core_limits{}.retention_ms - 1;
  hive.tick();
  CHECK(hive.tables.size(table::task_status) == 1);
  CHECK(hive.has_task(retried));
  ++hive.now;
  hive.tick();
  CHECK_FALSE(hive.has_task(retried));
}

TEST_CASE("the search for tasks to purge continues inside a shared retention row") {
  retained_history hive;
  const purge_bounds one_task{hive.now + 1, core_limits{}.retention_ms, 1, history_class::completed};
  std::vector<std::uint64_t> found;
  std::string position;
  for (std::size_t look = 0; look < hive.tasks.size(); ++look) {
    const ended_tasks next = find_ended_tasks(hive.tables, position, one_task);
    REQUIRE(next.ids.size() == 1);
    found.push_back(next.ids.front());
    position = next.looked_to;
  }
  std::sort(found.begin(), found.end());
  CHECK(found == hive.tasks);
}

}  // namespace hive::core
