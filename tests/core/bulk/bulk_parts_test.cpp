// Bulk changes that find steps and items, and the order of a bulk cancel.
#include "tests/core/plans/current_plan_fixture.hpp"

using namespace hive;
using namespace hive::core;

namespace {

/// Matches every task, plans too.
v1::BulkChange change_of_all(v1::BulkChange::Action action) {
  v1::BulkChange change;
  change.set_action(action);
  change.mutable_filter()->set_created_after_unix_ms(1);
  return change;
}

}  // namespace

TEST_CASE("a bulk retry retries the failed steps of a running plan, or counts them as refused") {
  current_plan_fixture on;
  on.create(on.document({{"leaf"}, {"inner"}, {"slow"}, {"next", {"inner", "slow"}}}, v1::FAILURE_POLICY_CONTINUE));
  on.lease();
  on.fail("leaf");
  on.fail("inner");
  v1::BulkChange change = change_of_all(v1::BulkChange::ACTION_RETRY);
  for (const bool is_dry_run : {true, false}) {
    change.set_is_dry_run(is_dry_run);
    const v1::BulkChange done = on.run_bulk(change);
    CHECK(done.changed() == 1);
    REQUIRE(done.refused() == 1);
    CHECK(done.refusals(0).task_id() == on.ids.at("inner"));
  }
  CHECK(on.lease() == step_names{"leaf"});
}

TEST_CASE("a slow bulk retry of a plan does not retry its steps a second time") {
  current_plan_fixture on;
  on.create(on.document({{"a"}, {"b"}}, v1::FAILURE_POLICY_CONTINUE));
  on.lease();
  on.fail("a");
  on.fail("b");
  v1::BulkChange change = change_of_all(v1::BulkChange::ACTION_RETRY);
  change.set_rate(1);
  const std::uint64_t id = on.start_bulk(change);
  on.tick_all();
  on.now += 10;
  REQUIRE(on.lease() == step_names{"a", "b"});
  on.fail("a");
  on.now += 1'000;
  on.tick_all();
  CHECK(on.bulk(id).ended_unix_ms() != 0);
  CHECK(on.bulk(id).changed() == 1);
  CHECK(on.bulk(id).refused() == 0);
  CHECK(on.state("a") == v1::TASK_STATE_FAILED);
}

TEST_CASE("a bulk cancel of queued tasks takes the queued steps of a running plan, and reports a running array") {
  current_plan_fixture on;
  on.create(on.document({{"running"}, {"queued"}}, v1::FAILURE_POLICY_CONTINUE));
  on.lease(1);
  v1::TaskSpec spec = on.document({{"a"}}).steps(0).task();
  on.fan_out(spec, 3, 0);
  on.create_task("array", spec);
  v1::BulkChange change = change_of_all(v1::BulkChange::ACTION_CANCEL);
  change.mutable_filter()->add_states(v1::TASK_STATE_QUEUED);
  const v1::BulkChange done = on.run_bulk(change);
  CHECK(done.changed() == 1);
  REQUIRE(done.refused() == 1);
  CHECK(done.refusals(0).task_id() == on.ids.at("array"));
  CHECK(on.state("queued") == v1::TASK_STATE_CANCELED);
  CHECK_FALSE(on.status("running").cancel_requested());
}

TEST_CASE("a bulk cancel takes waiting tasks first, so that a freed slot starts none of them") {
  current_plan_fixture on;
  const v1::TaskSpec spec = on.document({{"a"}}).steps(0).task();
  for (const char* name : {"running", "returned", "first", "second"}) on.create_task(name, spec);
  on.lease(2);
  v1::BulkChange change = change_of_all(v1::BulkChange::ACTION_CANCEL);
  change.set_rate(1);
  const std::uint64_t id = on.start_bulk(change);
  for (const char* name : {"first", "second"}) {
    on.tick_all();
    CHECK(on.state(name) == v1::TASK_STATE_CANCELED);
    CHECK_FALSE(on.status("running").cancel_requested());
    on.now += 1'000;
  }
  v1::TaskReport report = on.report("returned");
  report.mutable_returned();
  on.say(report);
  for (int second = 0; second < 3; ++second, on.now += 1'000) on.tick_all();
  CHECK(on.status("running").cancel_requested());
  CHECK(on.state("returned") == v1::TASK_STATE_CANCELED);
  CHECK(on.bulk(id).ended_unix_ms() != 0);
  CHECK(on.bulk(id).changed() == 4);
  CHECK(on.bulk(id).looked_at() == 4);
}

TEST_CASE("a bulk move without delay ends the backoff of a step or item") {
  const bool is_array = GENERATE(false, true);
  current_plan_fixture on;
  v1::PlanDocument plan = on.document({{"a"}});
  v1::TaskSpec& task = *plan.mutable_steps(0)->mutable_task();
  task.mutable_retry()->set_max_attempts(2);
  task.mutable_retry()->set_backoff_initial_ms(60'000);
  task.mutable_retry()->set_backoff_max_ms(60'000);
  if (is_array) on.fan_out(task, 1, 0);
  on.create(plan);
  const step_names leased = on.lease();
  on.fail(leased.at(0), /*is_retryable=*/true);
  v1::BulkChange change = change_of_all(v1::BulkChange::ACTION_MOVE);
  change.set_delay_ms(0);
  on.run_bulk(change);
  CHECK(on.lease() == leased);
}

TEST_CASE("the dry run of a bulk retry refuses a plan that is still running") {
  current_plan_fixture on;
  on.create(on.document({{"a"}}));
  v1::BulkChange change = change_of_all(v1::BulkChange::ACTION_RETRY);
  change.mutable_filter()->add_states(v1::TASK_STATE_RUNNING);
  change.set_is_dry_run(true);
  const v1::BulkChange promised = on.run_bulk(change);
  CHECK(promised.changed() == 0);
  CHECK(promised.refused() == 1);
}
