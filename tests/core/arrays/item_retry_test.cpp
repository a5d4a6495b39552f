// Retries of single items, and of the failed items of an array that completed within max_failures.
#include "tests/core/plans/current_plan_fixture.hpp"

using namespace hive;
using namespace hive::core;

namespace {

struct item_retry_fixture : current_plan_fixture {
  using current_plan_fixture::current_plan_fixture;

  /// Runs the three items of an array, of which the first and the last fail.
  void run_items(const std::string& name) {
    REQUIRE(lease(3) == step_names{name + "[0]", name + "[1]", name + "[2]"});
    fail(name + "[0]");
    complete(name + "[1]");
    fail(name + "[2]");
  }
  void run_array(std::uint32_t failures_max, std::uint32_t parallel_max = 0) {
    v1::TaskSpec spec = document({{"a"}}).steps(0).task();
    fan_out(spec, 3, failures_max);
    spec.mutable_fan_out()->set_max_parallel(parallel_max);
    create_task("array", spec);
    if (parallel_max == 0) run_items("");
  }
  /// A plan whose first step, "load", is an array that completes with two failed items.
  static v1::PlanDocument lossy_plan(const std::vector<step>& others) {
    std::vector<step> steps{{"load"}};
    steps.insert(steps.end(), others.begin(), others.end());
    v1::PlanDocument made = document(steps);
    fan_out(*made.mutable_steps(0)->mutable_task(), 3, 2);
    return made;
  }
  void run_lossy_plan() {
    v1::PlanDocument made = lossy_plan({{"sum", {"load"}}, {"clean"}});
    test::make_finally(*made.mutable_steps(2));
    made.set_result("size(steps.load.failed_items)");
    create(made);
    run_items("load");
    REQUIRE(run_all() == step_names{"sum", "clean"});
    REQUIRE(plan_state() == v1::PLAN_STATE_COMPLETED);
  }
  [[nodiscard]] std::string plan_result() const {
    const auto found = get_task(tables.inner, task_id{plan}, false, true);
    REQUIRE(found);
    return found->result().payload();
  }
};

}  // namespace

TEST_CASE("a retry of a completed array runs only its failed items") {
  item_retry_fixture on;
  on.run_array(2);
  REQUIRE(on.state("array") == v1::TASK_STATE_COMPLETED);
  CHECK(on.retry_step("array").state() == v1::TASK_STATE_RUNNING);
  CHECK(on.run_all() == step_names{"[0]", "[2]"});
  CHECK(on.state("array") == v1::TASK_STATE_COMPLETED);
  CHECK(on.items_of("array").completed() == 3);
  CHECK(on.retry_step("array").status().code() == v1::ERROR_CODE_FAILED_PRECONDITION);
}

TEST_CASE("a retry of an item runs that item alone, and its array ends anew") {
  item_retry_fixture on;
  const bool was_completed = GENERATE(true, false);
  on.run_array(was_completed ? 2 : 1);
  REQUIRE(on.state("array") == (was_completed ? v1::TASK_STATE_COMPLETED : v1::TASK_STATE_FAILED));
  CHECK(on.retry_step("[2]").state() == v1::TASK_STATE_BLOCKED);
  CHECK(on.state("array") == v1::TASK_STATE_RUNNING);
  CHECK(on.run_all() == step_names{"[2]"});
  CHECK(on.status("[2]").attempt() == 2);
  CHECK(on.state("array") == v1::TASK_STATE_COMPLETED);
  CHECK(on.items_of("array").failed() == 1);
}

TEST_CASE("a retried item of a running array goes first, within max_parallel") {
  item_retry_fixture on;
  on.run_array(2, 1);
  on.lease();
  on.fail("[0]");
  REQUIRE(on.lease() == step_names{"[1]"});
  REQUIRE(is_ok(on.retry_step("[0]").status()));
  CHECK(on.lease().empty());
  on.complete("[1]");
  CHECK(on.run_all() == step_names{"[0]", "[2]"});
}

TEST_CASE("an item of an array that stopped early points at a retry that works") {
  item_retry_fixture on;
  on.run_array(0, 1);
  on.lease();
  on.fail("[0]");
  CHECK_THAT(on.retry_step("[0]").status().message(), Catch::Contains("retry the array"));
  REQUIRE(is_ok(on.retry_step("array").status()));
  CHECK(on.retry_step("[0]").is_replay());
  CHECK(on.run_all() == step_names{"[0]", "[1]", "[2]"});
}

TEST_CASE("a completed plan reruns failed items, and leaves its other steps alone") {
  item_retry_fixture on;
  on.run_lossy_plan();
  REQUIRE(on.plan_result() == "2");
  const std::string target = GENERATE("plan", "load", "load[2]");
  REQUIRE(is_ok((target == "plan" ? on.retry() : on.retry_step(target)).status()));
  CHECK(on.plan_state() == v1::PLAN_STATE_RUNNING);
  CHECK(on.run_all() == (target == "load[2]" ? step_names{"load[2]"} : step_names{"load[0]", "load[2]"}));
  CHECK(on.plan_state() == v1::PLAN_STATE_COMPLETED);
  CHECK(on.plan_result() == (target == "load[2]" ? "1" : "0"));
  CHECK(is_ok(on.retry().status()) == (target == "load[2]"));
}

TEST_CASE("a canceled rerun of items does not make a later retry run the steps behind them") {
  item_retry_fixture on;
  on.run_lossy_plan();
  REQUIRE(is_ok(on.retry().status()));
  REQUIRE(is_ok(on.cancel().status()));
  REQUIRE(on.plan_state() == v1::PLAN_STATE_CANCELED);
  REQUIRE(is_ok(on.retry().status()));
  CHECK(on.run_all() == step_names{"load[0]", "load[2]", "clean"});
  CHECK(on.plan_state() == v1::PLAN_STATE_COMPLETED);
}

TEST_CASE("in a running plan, only the steps that have not begun wait for retried items") {
  item_retry_fixture on;
  on.create(on.lossy_plan({{"slow"}, {"early", {"load"}}, {"late", {"load", "slow"}}}));
  on.run_items("load");
  REQUIRE(on.lease() == step_names{"slow", "early"});
  REQUIRE(is_ok(on.retry_step(GENERATE("load", "load[0]")).status()));
  on.complete("slow");
  on.complete("early");
  CHECK(on.state("late") == v1::TASK_STATE_BLOCKED);
  CHECK(on.run_all().back() == "late");
  CHECK(on.status("early").attempt() == 1);
  CHECK(on.plan_state() == v1::PLAN_STATE_COMPLETED);
}

TEST_CASE("a retry of a failed plan includes the failed items of its completed arrays") {
  item_retry_fixture on;
  on.create(on.lossy_plan({{"good", {"load"}}, {"bad", {"load"}}}));
  on.run_items("load");
  on.lease();
  on.complete("good");
  on.fail("bad");
  CHECK(on.retry_step("load[0]").status().message() == "its plan is failed: retry the plan");
  REQUIRE(is_ok(on.retry().status()));
  CHECK(on.run_all() == step_names{"load[0]", "load[2]", "bad"});
  CHECK(on.plan_state() == v1::PLAN_STATE_COMPLETED);
}

TEST_CASE("a bulk retry runs the failed items of completed arrays, as its dry run says") {
  item_retry_fixture on;
  const bool is_step = GENERATE(true, false);
  is_step ? on.run_lossy_plan() : on.run_array(2);
  v1::BulkChange change;
  change.set_action(v1::BulkChange::ACTION_RETRY);
  change.mutable_filter()->set_type("t");
  for (const bool is_dry_run : {true, false}) {
    change.set_is_dry_run(is_dry_run);
    const v1::BulkChange done = on.run_bulk(change);
    CHECK(done.changed() == 2);
    CHECK(done.refused() == 0);
  }
  CHECK(on.run_all() == (is_step ? step_names{"load[0]", "load[2]"} : step_names{"[0]", "[2]"}));
}
