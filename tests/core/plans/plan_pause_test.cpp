#include "tests/core/plans/plan_fixture.hpp"

using namespace hive;
using namespace hive::core;

namespace {

using names = std::vector<std::string>;

}  // namespace

TEST_CASE("a paused plan parks what becomes ready, lets run what runs, and resumes") {
  plan_fixture on;
  on.create(plan_fixture::document({{"a"}, {"b"}, {"c", {"a"}}, {"d", {"b", "c"}}}));
  CHECK(on.lease(1) == names{"a"});
  CHECK(is_ok(on.pause().status()));
  CHECK(on.pause().is_replay());
  CHECK(on.lease().empty());  // b was queued: it is parked when it would be handed out
  CHECK(on.state("b") == v1::TASK_STATE_BLOCKED);
  CHECK(on.status("b").reason() == v1::REASON_PLAN_PAUSED);
  on.complete("a");
  CHECK(on.state("c") == v1::TASK_STATE_BLOCKED);
  CHECK(on.status("c").reason() == v1::REASON_PLAN_PAUSED);
  CHECK(on.status("d").reason() == v1::REASON_DEPENDENCIES);
  CHECK(is_ok(on.resume().status()));
  CHECK(on.tables.size(table::plan_parked) == 0);
  CHECK(on.run_all() == names{"b", "c", "d"});
  CHECK(on.plan_state() == v1::PLAN_STATE_COMPLETED);
  CHECK(on.plan_events() == names{"plan.created", "plan.paused", "plan.resumed", "plan.completed"});
}

TEST_CASE("a parked step may be canceled, and a paused plan too") {
  plan_fixture on;
  on.create(plan_fixture::document({{"a"}, {"b"}}, v1::FAILURE_POLICY_CONTINUE));
  on.pause();
  CHECK(on.lease().empty());
  CHECK(is_ok(on.cancel_step("a").status()));
  CHECK(on.tables.size(table::plan_parked) == 1);
  CHECK(is_ok(on.cancel().status()));
  CHECK(on.tables.size(table::plan_parked) == 0);
  CHECK(on.plan_state() == v1::PLAN_STATE_CANCELED);
}

TEST_CASE("a paused plan whose running steps were its last ones completes") {
  plan_fixture on;
  on.create(plan_fixture::document({{"a"}}));
  on.lease();
  on.pause();
  on.complete("a");
  CHECK(on.plan_state() == v1::PLAN_STATE_COMPLETED);
}

TEST_CASE("a step that comes back from a lost worker is parked while its plan is paused") {
  plan_fixture on;
  on.create(plan_fixture::document({{"a"}}));
  on.lease();
  on.pause();
  v1::Command lost;
  lost.mutable_end_worker()->set_worker_id(on.worker.id());
  lost.mutable_end_worker()->set_is_lost(true);
  on.applied(std::move(lost));
  CHECK(on.state("a") == v1::TASK_STATE_BLOCKED);
  CHECK(on.status("a").reason() == v1::REASON_PLAN_PAUSED);
  on.resume();
  CHECK(on.state("a") == v1::TASK_STATE_QUEUED);
}

TEST_CASE("resuming goes in chunks by ticks, and a pause stops it halfway") {
  core_limits limits;
  limits.sweep_steps_max = 3;
  plan_fixture on(limits);
  std::vector<plan_fixture::step> steps;
  for (int i = 0; i < 10; ++i) steps.push_back({"s" + std::to_string(i)});
  on.create(plan_fixture::document(steps));
  on.tick_all();
  on.pause();
  while (on.tables.size(table::plan_parked) < 10) on.lease();
  on.resume();
  CHECK(on.tables.size(table::plan_parked) == 7);
  on.tick();
  CHECK(on.tables.size(table::plan_parked) == 4);
  on.pause();
  on.tick_all();
  CHECK(on.tables.size(table::plan_parked) == 4);
  on.resume();
  CHECK(on.run_all().size() == 10);
  CHECK(on.plan_state() == v1::PLAN_STATE_COMPLETED);
}

TEST_CASE("a plan that is paused and resumed while it starts loses no step") {
  core_limits limits;
  limits.sweep_steps_max = 3;
  plan_fixture on(limits);
  std::vector<plan_fixture::step> steps;
  for (int i = 0; i < 10; ++i) steps.push_back({"s" + std::to_string(i)});
  on.create(plan_fixture::document(steps));
  on.pause();
  on.tick();
  CHECK(on.tables.size(table::plan_parked) == 3);
  on.resume();
  CHECK(on.run_all().size() == 10);
  CHECK(on.plan_state() == v1::PLAN_STATE_COMPLETED);
}
