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

std::string wide_plan(int width, const std::string& step = "type: t") {
  std::string plan = "{steps: [";
  for (int i = 0; i < width; ++i) plan += "{name: s" + std::to_string(i) + ", " + step + "},";
  return plan + "]}";
}

struct large_tree : nested_plans {
  large_tree() { is_checking = false; }

  [[nodiscard]] std::uint64_t task_count() const { return tables.size(table::task_status); }
  [[nodiscard]] std::uint64_t pending() const {
    return pending_from(read_family_load(tables.inner, plan).value_or(v1::FamilyLoad{}), 0);
  }
  /// The step "side" becomes ready when 100 sub-plans of an array are throttled, and no worker takes the array's tasks.
  /// Further steps make the share of each step smaller.
  void submit_beside_stuck_array(const std::string& side, int further_steps = 0, bool is_array_nested = false) {
    std::string stuck = "array: 1-200, plan: " + wide_plan(100, "type: t, requires: [gpu]");
    if (is_array_nested) stuck = "plan: " + wide_plan(1, stuck);
    std::string yaml = "steps:\n- {name: stuck, " + stuck +
                       "}\n- {name: gate, wait: 10ms}\n- {name: side, needs: gate, " + side + "}\n";
    for (int i = 0; i < further_steps; ++i) yaml += "- {name: s" + std::to_string(i) + ", wait: 1h}\n";
    submit(yaml);
    REQUIRE(tables.size(table::family_throttled) == 100);
    advance(10);
  }
  [[nodiscard]] bool has_started(const std::string& path) const { return child_of(path) != 0; }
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
  submit(nested_arrays(2, 12, wide_plan(100)));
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
  CHECK(run() == step_paths{"rent/machine"});
  expect_consistent();
}

TEST_CASE_METHOD(large_tree, "a small branch starts at once beside a throttled array of sub-plans") {
  submit_beside_stuck_array("plan: " + nested_arrays(2, 2));
  CHECK(run().size() == 4);  // the clock stands still
  CHECK(at("side").state() == v1::TASK_STATE_COMPLETED);
  CHECK(pending() < family_pending_max + 100);
}

TEST_CASE_METHOD(large_tree, "a branch that exceeds its share takes turns with a throttled array") {
  submit_beside_stuck_array("plan: " + wide_plan(100), 100);
  CHECK_THAT(explain(id_of("side")), Catch::StartsWith("Throttled"));
  for (int i = 0; i < 12; ++i) advance(100);  // two turns
  CHECK(tables.size(table::family_throttled) == 99);
  CHECK(run().size() == 100);
  CHECK(at("side").state() == v1::TASK_STATE_COMPLETED);
}

TEST_CASE_METHOD(large_tree, "sub-plans that multiply without arrays are throttled") {
  files["inner.yaml"] = wide_plan(100);
  files["middle.yaml"] = wide_plan(30, "plan: inner.yaml");
  submit(wide_plan(30, "plan: middle.yaml"));
  CHECK(pending() < family_pending_max + 1'000);
}

TEST_CASE_METHOD(large_tree, "a run timeout does not count time in which the step or all below it is throttled") {
  const bool is_nested = GENERATE(false, true);
  const std::string path = is_nested ? "side/s0" : "side";
  std::string side = "plan: " + wide_plan(100);
  if (is_nested) side = "plan: " + wide_plan(1, side);
  submit_beside_stuck_array("timeouts: {run: 50ms}, " + side, 100, is_nested);
  int waited_ms = 0;
  for (; waited_ms < 5'000 && !has_started(path); waited_ms += 10) advance(10);
  CHECK(waited_ms > 50);
  REQUIRE(has_started(path));
  advance(40);
  CHECK(at("side").state() == v1::TASK_STATE_RUNNING);
  advance(10);
  CHECK(at("side").reason() == v1::REASON_RUN_TIMEOUT);
  expect_consistent();
}

TEST_CASE_METHOD(large_tree, "steps that wait for a signal do not count against the bound") {
  submit(nested_arrays(1, 11, "{steps: [{name: hold, array: 1-1000, wait: {signal: go}}]}"));
  CHECK(tables.size(table::signal_wait) >= 11'000);
  CHECK(tables.size(table::family_load) == 0);
}
