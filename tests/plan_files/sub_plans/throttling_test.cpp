// Nested arrays of sub-plans: how far they grow, and what others notice of them.
#include <algorithm>
#include <string>

#include "core/records/family_rows.hpp"
#include "core/records/record_reader.hpp"
#include "tests/plan_files/sub_plans/nested_plans.hpp"

using namespace hive;
using namespace hive::core;

namespace {

std::string nested_arrays(int depth, int width, std::string plan = "{steps: [{name: leaf, type: t}]}") {
  for (int i = 0; i < depth; ++i)
    plan = "{steps: [{name: a, array: 1-" + std::to_string(width) + ", plan: " + plan + "}]}";
  return plan;
}

struct large_tree : nested_plans {
  explicit large_tree(std::uint32_t level = rules_level_max) : nested_plans({}, level) { is_checking = false; }

  [[nodiscard]] std::uint64_t task_count() const { return tables.size(table::task_status); }
  [[nodiscard]] std::uint64_t pending() const {
    return pending_from(read_family_load(tables.inner, plan).value_or(v1::FamilyLoad{}), 0);
  }
  /// Completes all that one offer leases. Returns how many.
  std::size_t work_once() {
    events.clear();
    lease();
    const auto leased = out.assignments;
    for (const auto& made : leased) {
      v1::TaskReport done;
      done.set_task_id(made.message.task_id());
      done.set_attempt(made.message.attempt());
      done.mutable_completed();
      say(done);
    }
    return leased.size();
  }
  /// Ticks until the task has left this state. Each tick takes a millisecond.
  int ticks_while(std::uint64_t id, v1::TaskState state) {
    int ticks = 0;
    for (; task(id).state() == state && ticks < 100; ++ticks, ++now) tick();
    return ticks;
  }
};

}  // namespace

TEST_CASE_METHOD(large_tree,
                 "three nested arrays of a thousand sub-plans grow slowly, and a cancel ends that at once") {
  submit(nested_arrays(3, 1000));
  // Each level has about the bound pending, and a sub-plan has two tasks besides its item.
  const std::uint64_t at_first = task_count();
  CHECK(at_first > family_pending_max);
  CHECK(at_first < 8 * family_pending_max);
  for (int i = 0; i < 100; ++i) advance(100);
  CHECK(task_count() > at_first);
  CHECK(task_count() < at_first + 2'000);
  expect_consistent();

  cancel();
  const std::uint64_t at_cancel = task_count();
  CHECK(lease().empty());
  advance(1'000);
  CHECK(task_count() == at_cancel);
  CHECK(plan_state() == v1::PLAN_STATE_CANCELED);
  advance(60'000);
  CHECK(tables.size(table::family_load) + tables.size(table::family_throttled) == 0);
  expect_consistent();
}

TEST_CASE_METHOD(large_tree, "a tree of sub-plans that exceeds the bound completes without waiting for a turn") {
  std::string leaves = "{steps: [";
  for (int i = 0; i < 100; ++i) leaves += "{name: s" + std::to_string(i) + ", type: t},";
  submit(nested_arrays(2, 12, leaves + "]}"));
  CHECK(tables.size(table::family_throttled) > 0);
  CHECK_THAT(explain(id_of("a[11]/a[11]")), Catch::StartsWith("Throttled: 10000 tasks are waiting to start below"));
  std::size_t ran = 0;
  while (const std::size_t count = work_once()) {  // the clock stands still
    ran += count;
    tick_all();
    CHECK(pending() < family_pending_max + 300);
  }
  CHECK(ran == 14'400);
  CHECK(plan_state() == v1::PLAN_STATE_COMPLETED);
  expect_consistent();
}

TEST_CASE_METHOD(large_tree, "a branch goes on although no worker takes what another branch has queued") {
  submit(R"(
steps:
  - name: stuck
    array: 1-1000
    plan: {steps: [{name: gpu, type: t, requires: [gpu], array: 1-20, priority: "${{ item }}"}]}
  - {name: first, type: t}
  - {name: flat, needs: first, type: t, array: 1-500}
  - {name: rent, needs: flat, plan: {steps: [{name: machine, type: t}]}}
)");
  REQUIRE(pending() >= family_pending_max);
  CHECK(work_once() == 1);
  CHECK(work_once() == 500);  // items that create no work are never throttled
  tick_all();
  CHECK(work_once() == 0);
  for (int i = 0; i < 5; ++i) advance(300);
  CHECK(run() == step_paths{"rent/machine"});
  expect_consistent();
}

TEST_CASE_METHOD(large_tree, "steps that wait for a signal do not count against the bound") {
  submit(nested_arrays(1, 11, "{steps: [{name: hold, array: 1-1000, wait: {signal: go}}]}"));
  CHECK(tables.size(table::signal_wait) >= 11'000);
  CHECK(tables.size(table::family_load) == 0);
}

TEST_CASE("a tree that has grown at level 20 holds up nobody after the raise, and stops growing") {
  large_tree hive{level_20};
  const std::uint64_t large = hive.adopt(hive.applied(*hive.prepare(nested_arrays(3, 1000))));
  for (; hive.tables.size(table::timer) < 20'000; ++hive.now) hive.tick();
  hive.raise_rules(level_21);

  v1::Command delayed;
  delayed.mutable_create_task()->mutable_spec()->set_type("other");
  delayed.mutable_create_task()->mutable_spec()->set_delay_ms(100);
  const std::uint64_t id = hive.applied(delayed).id();
  hive.now += 100;
  CHECK(hive.ticks_while(id, v1::TASK_STATE_SCHEDULED) == 1);

  // Another client's plan needs a tick for each level, on the way down and on the way up.
  const std::uint64_t small =
      hive.adopt(hive.applied(*hive.prepare(nested_arrays(1, 1, "{steps: [{name: a, wait: 1ms}]}"))));
  CHECK(hive.ticks_while(small, v1::TASK_STATE_RUNNING) <= 8);
  const std::uint64_t unwanted = hive.adopt(hive.applied(*hive.prepare(nested_arrays(1, 1))));
  for (int i = 0; i < 3; ++i) hive.tick();
  hive.cancel();
  CHECK(hive.ticks_while(unwanted, v1::TASK_STATE_RUNNING) <= 10);
  REQUIRE(hive.rules.next_due_unix_ms(hive.tables) < hive.now - 100);  // the backlog was there all the time

  hive.plan = large;
  hive.tick_all();
  CHECK(hive.task_count() < 12 * family_pending_max);
  CHECK(hive.tables.size(table::timer_backlog) == 0);
  hive.expect_consistent();
}
