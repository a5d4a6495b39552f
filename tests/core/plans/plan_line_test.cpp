// Plans that wait before their first step: for limits, or for the end of another plan.
#include "core/queries/queries.hpp"
#include "tests/core/plans/plan_fixture.hpp"

using namespace hive;
using namespace hive::core;

namespace {

struct line_fixture : plan_fixture {
  line_fixture() { set_limit("deploy", 1); }
  void set_limit(const std::string& name, std::uint32_t max, std::uint32_t total = 0) {
    v1::Command command;
    command.mutable_set_limit()->mutable_limit()->set_name(name);
    command.mutable_set_limit()->mutable_limit()->set_max_running(max);
    command.mutable_set_limit()->mutable_limit()->set_total(total);
    applied(std::move(command));
  }
  /// `limits`: names, or "name:key".
  static v1::PlanDocument holding(const std::vector<std::string>& limits, std::uint32_t units = 1,
                                  const std::vector<step>& steps = {{"a"}, {"b", {"a"}}}) {
    v1::PlanDocument made = document(steps);
    for (const std::string& text : limits) {
      v1::LimitUse& use = *made.add_limits();
      use.set_name(text.substr(0, text.find(':')));
      if (text.find(':') != std::string::npos) use.set_key(text.substr(text.find(':') + 1));
      use.set_units(units);
    }
    return made;
  }
  static std::vector<step> many(int count) {
    std::vector<step> made;
    for (int i = 0; i < count; ++i) made.push_back({"s" + std::to_string(i)});
    return made;
  }
  void cancel_plan(std::uint64_t id) {
    plan = id;
    REQUIRE(is_ok(cancel().status()));
  }
  std::uint64_t create_unique(v1::Unique::OnConflict on_conflict) {
    v1::Command command = create_command(holding({}));
    v1::Unique& unique = *command.mutable_create_plan()->mutable_begin()->mutable_parent_spec()->mutable_unique();
    unique.set_key("site");
    unique.set_on_conflict(on_conflict);
    return adopt(applied(std::move(command)));
  }
  static v1::Outcome outcome_of(std::uint64_t id) {
    v1::Outcome outcome;
    outcome.set_id(id);
    return outcome;
  }
  v1::PlanState state_of(std::uint64_t id) {
    plan = id;
    return plan_state();
  }
  std::string explain(std::uint64_t id) {
    rules.flush(tables);
    const auto why = explain_task(tables.inner, task_id{id}, now, [](worker_id) { return worker_liveness{}; });
    REQUIRE(why);
    return why->summary();
  }
};

}  // namespace

TEST_CASE("a plan waits for its limits as a whole, holds them to its end, and the next one starts with that") {
  line_fixture hive;
  const auto first = hive.create(line_fixture::holding({"deploy"}));
  const auto second = hive.create(line_fixture::holding({"deploy"}));
  const auto third = hive.create(line_fixture::holding({"deploy"}));
  CHECK(hive.state_of(first) == v1::PLAN_STATE_RUNNING);
  CHECK(hive.state_of(second) == v1::PLAN_STATE_WAITING);
  CHECK(hive.task(second).state() == v1::TASK_STATE_BLOCKED);
  CHECK_THAT(hive.explain(second), Catch::Contains("Waiting for limit \"deploy\": 1 of 1 in use"));
  CHECK_THAT(hive.explain(hive.ids.at("a")), Catch::Contains("has not started: hivectl task explain"));
  hive.plan = second;
  CHECK(to_error(hive.pause().status()).code == errc::failed_precondition);
  for (const auto id : {first, second, third}) {
    CHECK(hive.state_of(id) == v1::PLAN_STATE_RUNNING);
    hive.adopt(line_fixture::outcome_of(id));
    for (const std::string step : {"a", "b"}) {
      REQUIRE(hive.lease() == std::vector<std::string>{step});
      hive.complete(step);
    }
    CHECK(hive.state_of(id) == v1::PLAN_STATE_COMPLETED);
  }
}

TEST_CASE("a plan that waits can be canceled, and its deadline counts") {
  line_fixture hive;
  const auto first = hive.create(line_fixture::holding({"deploy"}));
  const auto second = hive.create(line_fixture::holding({"deploy"}));
  auto hurried = line_fixture::holding({"deploy"});
  hurried.set_deadline_ms(5'000);
  const auto third = hive.create(std::move(hurried));
  hive.plan = second;
  REQUIRE(is_ok(hive.cancel().status()));
  CHECK(hive.plan_state() == v1::PLAN_STATE_CANCELED);
  hive.now += 5'000;
  hive.tick_all();
  CHECK(hive.state_of(third) == v1::PLAN_STATE_FAILED);
  CHECK(hive.state_of(first) == v1::PLAN_STATE_RUNNING);
  // Run again they wait again.
  hive.plan = second;
  REQUIRE(is_ok(hive.retry().status()));
  CHECK(hive.plan_state() == v1::PLAN_STATE_WAITING);
  hive.plan = first;
  REQUIRE(is_ok(hive.cancel().status()));
  hive.tick_all();
  CHECK(hive.state_of(second) == v1::PLAN_STATE_RUNNING);
  hive.adopt(line_fixture::outcome_of(second));
  CHECK(hive.run_all() == std::vector<std::string>{"a", "b"});
  CHECK(hive.state_of(second) == v1::PLAN_STATE_COMPLETED);
}

TEST_CASE("a plan waits for all of its limits at once, and steps run on the units that their plan holds") {
  line_fixture hive;
  hive.set_limit("site", 1);
  const auto site = hive.create(line_fixture::holding({"site"}));
  const auto both = hive.create(line_fixture::holding({"deploy", "site"}));
  auto asking = line_fixture::holding({"deploy"});
  for (auto& step : *asking.mutable_steps()) step.mutable_task()->add_limits()->set_name("deploy");
  const auto last = hive.create(std::move(asking));  // the other one holds nothing while it waits
  CHECK(hive.state_of(both) == v1::PLAN_STATE_WAITING);
  CHECK(hive.state_of(last) == v1::PLAN_STATE_RUNNING);
  hive.plan = site;
  REQUIRE(is_ok(hive.cancel().status()));
  CHECK(hive.state_of(both) == v1::PLAN_STATE_WAITING);
  REQUIRE(hive.lease() == std::vector<std::string>{"a"});
  hive.complete("a");
  REQUIRE(hive.lease() == std::vector<std::string>{"b"});
  hive.complete("b");
  CHECK(hive.state_of(last) == v1::PLAN_STATE_COMPLETED);
  CHECK(hive.state_of(both) == v1::PLAN_STATE_RUNNING);
}

TEST_CASE("a newer plan of a unique key cancels the one that runs, and starts when that has ended") {
  line_fixture hive;
  const auto first = hive.create_unique(v1::Unique::RESTART);
  REQUIRE(hive.lease() == std::vector<std::string>{"a"});
  const auto running = hive.ids.at("a");
  const auto second = hive.create_unique(v1::Unique::RESTART);
  CHECK(hive.state_of(first) == v1::PLAN_STATE_CANCELING);
  CHECK(hive.state_of(second) == v1::PLAN_STATE_WAITING);
  CHECK_THAT(hive.explain(second), Catch::Contains("to stop. It is being canceled"));
  const auto third = hive.create_unique(v1::Unique::RESTART);  // takes the place of the one that waits
  CHECK(hive.state_of(second) == v1::PLAN_STATE_CANCELED);
  CHECK(hive.state_of(third) == v1::PLAN_STATE_WAITING);
  v1::TaskReport canceled;
  canceled.set_task_id(running);
  canceled.set_attempt(1);
  canceled.mutable_canceled();
  hive.say(canceled);
  hive.tick_all();
  CHECK(hive.state_of(first) == v1::PLAN_STATE_CANCELED);
  CHECK(hive.state_of(third) == v1::PLAN_STATE_RUNNING);
  CHECK(hive.run_all() == std::vector<std::string>{"a", "b"});
}

TEST_CASE("a machine that reads its tables anew knows which plans wait") {
  line_fixture hive;
  const auto first = hive.create(line_fixture::holding({"deploy"}));
  const auto second = hive.create(line_fixture::holding({"deploy"}));
  hive.rules.flush(hive.tables);
  REQUIRE(hive.rules.load(hive.tables));
  hive.plan = first;
  REQUIRE(is_ok(hive.cancel().status()));
  CHECK(hive.state_of(second) == v1::PLAN_STATE_RUNNING);
  const auto third = hive.create(line_fixture::holding({"deploy"}));
  hive.set_limit("deploy", 2);
  CHECK(hive.state_of(third) == v1::PLAN_STATE_RUNNING);
}

TEST_CASE("a plan that asks for more than is free lets smaller ones pass, and the first of those that fit starts") {
  line_fixture hive;
  hive.set_limit("deploy", 3);
  const auto running = hive.create(line_fixture::holding({"deploy"}, 2));
  const auto large = hive.create(line_fixture::holding({"deploy"}, 3));
  const auto small = hive.create(line_fixture::holding({"deploy"}, 1));
  CHECK(hive.state_of(large) == v1::PLAN_STATE_WAITING);
  CHECK(hive.state_of(small) == v1::PLAN_STATE_RUNNING);
  hive.cancel_plan(running);
  CHECK(hive.state_of(large) == v1::PLAN_STATE_WAITING);
  hive.cancel_plan(small);
  CHECK(hive.state_of(large) == v1::PLAN_STATE_RUNNING);
}

TEST_CASE("plans at other keys of a limit start when its total is taken away") {
  line_fixture hive;
  hive.set_limit("deploy", 0, 1);
  hive.create(line_fixture::holding({"deploy:a"}));
  const auto other = hive.create(line_fixture::holding({"deploy:b"}));
  CHECK(hive.state_of(other) == v1::PLAN_STATE_WAITING);
  hive.set_limit("deploy", 0, 0);
  CHECK(hive.state_of(other) == v1::PLAN_STATE_RUNNING);
}

TEST_CASE("of very many plans that have room at once some start with each command, until all run") {
  line_fixture hive;
  hive.is_checking = false;
  hive.set_limit("deploy", 1);
  std::vector<std::uint64_t> plans;
  for (int i = 0; i < 100; ++i) plans.push_back(hive.create(line_fixture::holding({"deploy"}, 1, {{"only"}})));
  hive.set_limit("deploy", 0);
  CHECK(hive.state_of(plans.at(16)) == v1::PLAN_STATE_RUNNING);
  CHECK(hive.state_of(plans.at(17)) == v1::PLAN_STATE_WAITING);
  hive.tick_all();
  CHECK(hive.state_of(plans.back()) == v1::PLAN_STATE_RUNNING);
  CHECK(hive.lease().size() == plans.size());
  hive.expect_consistent();
}

TEST_CASE("a large plan that is canceled while it waits does not start with the room that it leaves") {
  line_fixture hive;
  hive.is_checking = false;
  const auto first = hive.create(line_fixture::holding({"deploy"}));
  const auto large = hive.create(line_fixture::holding({"deploy"}, 1, line_fixture::many(5'000)));
  hive.cancel_plan(large);
  hive.cancel_plan(first);
  for (int i = 0; i < 10; ++i) hive.tick_all();
  CHECK(hive.lease().empty());
  CHECK(hive.state_of(large) == v1::PLAN_STATE_CANCELED);
  hive.expect_consistent();
}

TEST_CASE("single steps of a plan that waits cannot be canceled, and the error says what to do") {
  line_fixture hive;
  hive.create(line_fixture::holding({"deploy"}));
  hive.create(line_fixture::holding({"deploy"}));
  const auto refused = hive.cancel_step("a");
  CHECK(to_error(refused.status()).code == errc::failed_precondition);
  CHECK_THAT(refused.status().message(), Catch::Contains("cancel the plan"));
}

TEST_CASE("a step does not wait for a key that its plan holds when only a template names it") {
  line_fixture hive;
  auto made = line_fixture::holding({"deploy:acme"});
  v1::LimitUse& use = *made.mutable_steps(0)->mutable_task()->add_limits();
  use.set_name("deploy");
  use.set_key("${{ 'ac' + 'me' }}");
  made.mutable_steps(0)->mutable_task()->set_payload("{}");
  made.mutable_steps(0)->mutable_task()->set_content_type("application/json");
  made.mutable_steps(0)->set_has_templates(true);
  hive.create(std::move(made));
  hive.tick_all();
  REQUIRE(hive.lease() == std::vector<std::string>{"a"});
  CHECK(hive.out.assignments.front().message.spec().limits(0).key() == "acme");
}
