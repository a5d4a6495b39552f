// Trees of durable calls: what starts below a canceled function, and how far a tree grows.
#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include "core/records/family_rows.hpp"
#include "tests/core/journal/journal_fixture.hpp"

using namespace hive;
using namespace hive::core;

namespace {

struct call_tree : journal_fixture {
  /// Calls one child, suspends until it has ended, and leases it.
  std::uint64_t descend(std::uint64_t parent, const std::string& type) {
    const std::uint64_t child = call(parent, of_type(type)).child_task_id();
    suspend(parent, {call_named(type)});
    take();
    return child;
  }
  std::vector<std::string> take_types() {
    std::vector<std::string> types;
    for (const v1::TaskAssignment& one : take()) types.push_back(one.spec().type());
    return types;
  }

  /// Plays functions that call `widths[depth]` children and wait for all of them, four at a time and with a clock that
  /// stands still. Those of type "level N" have depth N. Returns the number of leaves that ran.
  std::uint64_t play(const std::vector<std::uint32_t>& widths) {
    std::uint64_t leaves = 0;
    for (tick_all(); !lease(4).empty() || tick_all() != 0 || rules.startable() != 0; tick_all()) {
      events.clear();
      for (const auto& made : std::vector{out.assignments}) {
        const std::uint64_t id = made.message.task_id();
        const std::size_t depth = std::stoul(made.message.spec().type().substr(6));
        leaves += depth == widths.size() ? 1U : 0U;
        if (depth == widths.size() || task(id).has_children()) {
          finish(id);
        } else {
          fan_out_and_wait(id, "level " + std::to_string(depth + 1), widths[depth]);
        }
      }
      queued_max = std::max(queued_max, rules.startable());
      throttled_max = std::max(throttled_max, tables.size(table::family_throttled));
    }
    return leaves;
  }
  void fan_out_and_wait(std::uint64_t id, const std::string& type, std::uint32_t width) {
    std::vector<v1::JournalKey> calls;
    for (std::uint32_t count = 1; count <= width; ++count) calls.push_back(call(id, of_type(type), count).key());
    suspend(id, calls, /*needs_all=*/true);
  }

  /// The function calls as many children as the bound allows, and no worker takes them.
  void fill_family(std::uint64_t caller) {
    is_checking = false;
    v1::TaskSpec stuck = of_type("stuck");
    stuck.add_required_capabilities("gpu");
    for (std::uint32_t count = 1; count <= family_pending_max; ++count) call(caller, stuck, count);
  }

  std::uint64_t queued_max = 0;
  std::uint64_t throttled_max = 0;
};

using task_types = std::vector<std::string>;

}  // namespace

TEST_CASE_METHOD(call_tree, "nothing that was called below a canceled function starts, except detached children") {
  const std::uint64_t root = run();
  const std::uint64_t inner = descend(descend(root, "middle"), "inner");
  const std::uint64_t plain = call(inner, of_type("plain")).child_task_id();
  v1::TaskSpec items = of_type("items");
  fan_out(items, 3, 0);
  call(inner, items);
  const std::uint64_t called_plan = call_plan(inner, document({{"a"}})).child_task_id();
  call(inner, of_type("detached"), 1, /*detaches=*/true);
  suspend(inner, {call_named("plain")});

  cancel_task(root);
  CHECK(take_types() == task_types{"detached"});
  CHECK(task(plain).reason() == v1::REASON_PARENT_CANCELING);
  tick_all();
  CHECK(task(plain).state() == v1::TASK_STATE_CANCELED);
  CHECK(task(called_plan).state() == v1::TASK_STATE_CANCELED);

  // The innermost function learns of the cancel, and what it calls to clean up runs.
  CHECK(take_types() == task_types{"inner"});
  call(inner, of_type("cleanup"));
  CHECK(take_types() == task_types{"cleanup"});
}

TEST_CASE_METHOD(call_tree, "a function that has begun continues below a canceled one until the cancel reaches it") {
  const std::uint64_t root = run();
  const std::uint64_t inner = descend(descend(root, "middle"), "inner");
  suspend(inner, {signal_named("go")});
  signal(inner, "go");
  cancel_task(root);
  CHECK(take_types() == task_types{"inner"});
}

TEST_CASE_METHOD(call_tree, "the pause of a plan does not hold the calls of a function that has begun") {
  create(document({{"a"}}));
  take();
  call(ids.at("a"), of_type("child"));
  call_plan(ids.at("a"), document({{"b"}}));
  pause();
  CHECK(take_types() == task_types{"child", "t"});
}

TEST_CASE_METHOD(call_tree, "a tree in which every parent waits for its children completes within the bound") {
  is_checking = false;
  v1::TaskSpec top = of_type("level 0");
  std::vector<std::uint32_t> widths{60, 250};
  SECTION("below one function") {}
  SECTION("below an array of functions") {
    fan_out(top, widths.front(), 0);
    widths.erase(widths.begin());
  }
  const std::uint64_t root = create_task("root", top);
  // Workers take the oldest task first, so without the bound all 15,000 leaves would be queued before one runs.
  CHECK(play(widths) == 15'000);
  CHECK(queued_max < family_pending_max + 1'100);
  CHECK(throttled_max > 0);
  CHECK(task(root).state() == v1::TASK_STATE_COMPLETED);
  pass(60'000);
  CHECK(tables.size(table::family_load) + tables.size(table::family_throttled) == 0);
  expect_consistent();
}

TEST_CASE_METHOD(call_tree, "a throttled function gets a turn although no worker takes the queued tasks") {
  const std::uint64_t root = run();
  const std::uint64_t first = call(root, of_type("caller"), 1).child_task_id();
  take();
  fill_family(first);

  const std::uint64_t second = call(root, of_type("caller"), 2).child_task_id();
  const std::uint64_t third = call(root, of_type("caller"), 3).child_task_id();
  call(root, of_type("leaf"));
  CHECK(take_types() == task_types{"leaf"});
  CHECK(task(second).reason() == v1::REASON_THROTTLED);
  expect_consistent();
  pass(100);
  CHECK(take_types() == task_types{"caller"});
  CHECK(task(third).reason() == v1::REASON_THROTTLED);
  pass(1'000);
  CHECK(take_types() == task_types{"caller"});
}

TEST_CASE_METHOD(call_tree, "a function that is throttled when it resumes keeps its progress, and can be canceled") {
  const std::uint64_t root = run();
  const std::uint64_t caller = descend(root, "caller");
  fill_family(caller);
  v1::TaskReport half;
  half.mutable_progress()->set_ppm(500'000);
  sent(caller, half);
  for (const std::uint32_t count : {1U, 2U}) {
    suspend(caller, {signal_named("go", count)});
    signal(caller, "go");
    CHECK(take_types().empty());
    CHECK(task(caller).reason() == v1::REASON_THROTTLED);
    if (count == 1) {
      expect_consistent();
      pass(100);
    } else {
      cancel_task(caller);  // its cleanup does not wait for a turn
    }
    CHECK(task(caller).progress_ppm() == 500'000);
    CHECK(take_types() == task_types{"caller"});
  }
  expect_consistent();
}
