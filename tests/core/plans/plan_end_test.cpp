// How the steps of a plan end that fails, or whose time is over; and what is told of its critical path.
#include "core/queries/queries.hpp"
#include "tests/core/plans/plan_fixture.hpp"

using namespace hive;
using namespace hive::core;

TEST_CASE("a step between two attempts ends as failed, with its own error, when fail_fast ends its plan") {
  plan_fixture on;
  auto document = plan_fixture::document({{"a"}, {"b"}, {"late"}});
  for (const int retried : {1, 2})
    document.mutable_steps(retried)->mutable_task()->mutable_retry()->set_max_attempts(5);
  on.create(std::move(document));
  const auto failed = on.spec().first_step_task_id() + 1;
  SECTION("while it waits for its back-off") {
    on.lease(2);
    on.fail("b", true);
    REQUIRE(on.state("b") == v1::TASK_STATE_SCHEDULED);
    on.fail("a");
  }
  SECTION("while it waits for a worker again") {
    on.lease(2);
    on.fail("b", true);
    on.now += 10'000;
    on.tick_all();
    REQUIRE(on.state("b") == v1::TASK_STATE_QUEUED);
    on.fail("a");
  }
  SECTION("while its plan is paused") {
    on.lease(2);
    on.fail("b", true);
    on.pause();
    on.now += 10'000;
    on.tick_all();
    on.lease(2);
    REQUIRE(on.status("b").reason() == v1::REASON_PLAN_PAUSED);
    on.fail("a");
  }
  SECTION("when its attempt fails later than the plan") {
    on.lease(2);
    on.fail("a");
    on.fail("b", true);
  }
  SECTION("when its next attempt is lost with the worker") {
    on.lease(2);
    on.fail("b", true);
    on.now += 10'000;
    on.tick_all();
    on.lease(1);
    on.fail("a");
    v1::Command lost;
    lost.mutable_end_worker()->set_worker_id(on.worker.id());
    lost.mutable_end_worker()->set_is_lost(true);
    on.applied(std::move(lost));
  }
  CHECK(on.task(failed).state() == v1::TASK_STATE_FAILED);
  CHECK(on.task(failed).reason() == v1::REASON_HANDLER_ERROR);
  CHECK(on.task(failed).reason_text() == "boom");
  // What never ran is skipped.
  CHECK(on.state("late") == v1::TASK_STATE_SKIPPED);
  CHECK(on.plan_state() == v1::PLAN_STATE_FAILED);
  CHECK(on.plan_status().steps_failed() == 2);

  REQUIRE(is_ok(on.retry().status()));
  CHECK(on.status("b").failure_text().empty());
}

TEST_CASE("the steps that a deadline ends say so") {
  plan_fixture on;
  auto document = plan_fixture::document({{"held"}, {"waits"}, {"blocked", {"held"}}, {"retried"}});
  document.mutable_steps(3)->mutable_task()->mutable_retry()->set_max_attempts(5);
  SECTION("the plan's own") {
    document.set_deadline_ms(5'000);
    on.create(std::move(document));
  }
  SECTION("the total timeout of its parent") {
    auto create = plan_fixture::create_command(std::move(document));
    create.mutable_create_plan()->mutable_begin()->mutable_parent_spec()->mutable_timeouts()->set_total_ms(5'000);
    on.adopt(on.applied(std::move(create)));
  }
  on.lease(1);
  on.now += 5'000;
  on.tick_all();
  CHECK(on.plan_state() == v1::PLAN_STATE_CANCELING);
  CHECK(on.status("held").cancel_reason() == v1::REASON_PLAN_DEADLINE);
  on.confirm_cancel("held");
  for (const auto* name : {"held", "waits", "blocked", "retried"}) {
    INFO(name);
    CHECK(on.state(name) == v1::TASK_STATE_CANCELED);
    CHECK(on.status(name).reason() == v1::REASON_PLAN_DEADLINE);
  }
  CHECK(on.plan_state() == v1::PLAN_STATE_FAILED);
}

TEST_CASE("a critical path of more steps than are named says how many it leaves out") {
  plan_fixture on;
  on.is_checking = false;
  on.create(plan_fixture::document(plan_fixture::chain(1'007)));
  on.run_all();
  v1::GetPlanStatusRequest request;
  request.set_plan_id(on.plan);
  on.rules.flush(on.tables);
  const auto shown = get_plan_status(on.tables, request);
  REQUIRE(shown);
  CHECK(shown->plan().critical_path_size() == 1'000);
  CHECK(shown->plan().critical_path(999) == "s1006");
  CHECK(shown->plan().critical_path_omitted() == 7);
}

TEST_CASE("a retry sets back what needs a step that is canceled in the middle of it") {
  core_limits limits;
  limits.sweep_steps_max = 1;
  plan_fixture on(limits);
  v1::PlanDocument plan = test::new_plan();
  plan.set_name("p");
  for (const char* name : {"work", "report"}) {
    v1::PlanStepSpec& step = *plan.add_steps();
    step.set_name(name);
    step.mutable_task()->set_type("t");
  }
  plan.mutable_steps(1)->add_needs("work");
  plan.mutable_steps(1)->set_trigger(v1::STEP_TRIGGER_ENDED);
  on.create(plan);
  on.tick_all();
  REQUIRE(is_ok(on.cancel_step("work").status()));
  REQUIRE(on.run_all() == std::vector<std::string>{"report"});

  REQUIRE(is_ok(on.retry().status()));
  REQUIRE(on.state("report") == v1::TASK_STATE_COMPLETED);  // the retry has not come to it yet
  REQUIRE(is_ok(on.cancel_step("work").status()));
  CHECK(on.run_all() == std::vector<std::string>{"report"});
}
