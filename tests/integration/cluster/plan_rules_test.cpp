// Plans that decide, while the nodes that decide are killed.
#include <string>

#include <catch2/catch.hpp>

#include "tests/integration/cluster/cluster_fixture.hpp"

using namespace hive;
using namespace hive::test;
using namespace std::chrono_literals;

namespace {

v1::PlanStepSpec& add_step(v1::PlanDocument& plan, const std::string& name,
                           const std::vector<std::string>& needs = {}) {
  v1::PlanStepSpec& step = *plan.add_steps();
  step.set_name(name);
  for (const auto& need : needs) step.add_needs(need);
  return step;
}

/// Waits, an approval, rounds, and forty steps of which every other one is not taken.
v1::PlanDocument deciding_plan() {
  v1::PlanDocument plan;
  plan.set_name("deciding");
  plan.set_max_parallel(3);
  auto& parameter = *plan.add_parameters();
  parameter.set_name("odd");
  parameter.set_default_value("true");
  add_step(plan, "ask").mutable_wait()->set_is_approval(true);
  add_step(plan, "cool").mutable_wait()->set_duration_ms(2'000);
  auto& poll = add_step(plan, "poll");
  poll.mutable_task()->set_type("noop");
  poll.mutable_repeat()->set_until("round >= 20");
  poll.mutable_repeat()->set_every_ms(200);
  poll.mutable_repeat()->set_max_rounds(100);
  v1::PlanStepSpec join;
  for (int i = 0; i < 40; ++i) {
    auto& step = add_step(plan, "s" + std::to_string(i), {i % 4 == 0 ? "ask" : "cool"});
    step.mutable_task()->set_type("noop");
    step.set_condition("params.odd == " + std::string{i % 2 == 1 ? "true" : "false"});
    join.add_needs(step.name());
  }
  join.set_name("all");
  join.set_trigger(v1::STEP_TRIGGER_COMPLETED);
  join.add_needs("poll");
  *plan.add_steps() = join;
  auto& last = add_step(plan, "last");
  last.set_is_finally(true);
  last.set_fails_plan(true);
  last.mutable_task()->set_type("noop");
  return plan;
}

/// "ask completed", a line each.
std::string states_at(client& connection, plan_id plan) {
  // What the leader has acknowledged may be a moment away from here.
  if (const auto barrier = connection.read_barrier(); !barrier) return to_string(barrier.failure());
  const auto status = connection.get_execution_plan_status(plan);
  if (!status) return to_string(status.failure());
  std::string states;
  for (const auto& step : status->steps()) states += step.name() + " " + v1::TaskState_Name(step.state()) + "\n";
  return states;
}

}  // namespace

TEST_CASE("an array loses no item when its nodes are killed while they start items") {
  cluster members(3);
  const auto worker = members.start_worker("w1", 8);
  const auto connection = members.connect();
  v1::PlanDocument document;
  auto& many = add_step(document, "many");
  many.mutable_task()->set_type("noop");
  many.mutable_task()->mutable_fan_out()->set_range_first(1);
  many.mutable_task()->mutable_fan_out()->set_range_last(20'000);
  // Items that ask for workers of their own become tasks ahead, some thousands a tick.
  if (GENERATE(false, true)) {
    many.set_has_templates(true);
    many.mutable_task()->add_required_capabilities("${{ item > 0 ? null : 'never' }}");
  }
  const std::size_t first_leader = members.wait_leader();
  add_step(document, "join", {"many"}).mutable_task()->set_type("noop");
  const auto created = connection->submit_plan(std::move(document));
  if (!created) FAIL(to_string(created.failure()));
  const plan_id plan{created->plan_id()};
  for (int i = 0; i < 2; ++i) {
    const std::size_t leader = i == 0 ? first_leader : members.wait_leader();
    if (i == 0) {
      const v1::ItemCounts items = connection->get_execution_plan_status(plan)->steps(0).items();
      CHECK(items.completed() < 10'000);
      CHECK(items.waiting() > 0);  // these are no tasks yet
    }
    members.kill(leader);
    members.wait_leader();
    members.start(leader);
  }
  const auto ended = connection->wait_plan(plan, 120s);
  if (!ended) FAIL(to_string(ended.failure()) << members.logs());
  CHECK(ended->status().state() == v1::PLAN_STATE_COMPLETED);
  const auto status = connection->get_execution_plan_status(plan);
  REQUIRE(status);
  CHECK(status->steps(0).items().completed() == 20'000);
  members.wait_caught_up({0, 1, 2});
  for (std::size_t i = 0; i < 3; ++i) {
    const auto checked = members.ctl_at(i, {"debug", "check"});
    INFO(checked.output);
    CHECK(checked.status == 0);
  }
}

TEST_CASE("large payloads for a worker that does not read are leased up to a bound, and the rest when it does") {
  cluster members(3, {"--set", "workers.grace_ms=60000"});
  const auto worker = members.start_worker("w1", 120);
  const auto connection = members.connect();
  const auto first = connection->create_task(task_of("noop"));
  REQUIRE(first);
  REQUIRE(connection->wait_task(first->id, 30s));
  worker.signal(SIGSTOP);
  v1::TaskSpec spec = task_of("noop");
  spec.set_payload(std::string(1'000'000, '1'));
  spec.mutable_fan_out()->set_range_first(1);
  spec.mutable_fan_out()->set_range_last(120);
  const auto array = connection->create_task(spec);
  REQUIRE(array);
  const auto under_way = [&] { return connection->get_task(array->id)->items().under_way(); };
  REQUIRE(eventually([&] { return under_way() >= 32; }));
  for (int i = 0; i < 10; ++i) REQUIRE(connection->create_task(task_of("other")));  // each of them is a chance for more
  CHECK(under_way() < 40);
  worker.signal(SIGCONT);
  const auto ended = connection->wait_task(array->id, 120s);
  REQUIRE(ended);
  CHECK(ended->status().state() == v1::TASK_STATE_COMPLETED);
  members.wait_caught_up({0, 1, 2});
  for (std::size_t i = 0; i < 3; ++i) CHECK(members.ctl_at(i, {"debug", "check"}).status == 0);
}

TEST_CASE("a plan decides the same on every node, whoever leads") {
  cluster members(3);
  const auto worker = members.start_worker("w1", 4);
  const auto connection = members.connect();
  const auto created = connection->submit_plan(deciding_plan());
  if (!created) FAIL(to_string(created.failure()));
  const plan_id plan{created->plan_id()};
  for (int i = 0; i < 2; ++i) {
    const std::size_t leader = members.wait_leader();
    members.kill(leader);
    members.wait_leader();
    members.start(leader);
  }
  const auto answered =
      connection->update_task_status(task_id{created->first_step_task_id()}, v1::TASK_STATE_COMPLETED);
  if (!answered) FAIL(to_string(answered.failure()));
  const auto ended = connection->wait_plan(plan, 60s);
  if (!ended) FAIL(to_string(ended.failure()) << members.logs());
  CHECK(ended->status().state() == v1::PLAN_STATE_COMPLETED);
  CHECK(ended->status().steps_skipped() == 20);

  members.wait_caught_up({0, 1, 2});
  const auto expected = states_at(*connection, plan);
  for (std::size_t i = 0; i < 3; ++i) {
    CHECK(states_at(*members.connect_to(i), plan) == expected);
    const auto checked = members.ctl_at(i, {"debug", "check"});
    INFO(checked.output);
    CHECK(checked.status == 0);
  }
}
