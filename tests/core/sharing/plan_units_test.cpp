// Plans together with limits and holds: the units of steps, reservations, and held labels.
#include <catch2/catch.hpp>
#include <string>
#include <vector>

#include "core/queries/queries.hpp"
#include "core/state/rules_level.hpp"
#include "tests/core/plans/plan_fixture.hpp"

using namespace hive;
using namespace hive::core;

namespace {

v1::LimitUse units_of(std::uint32_t units, const std::string& limit_key = {}) {
  v1::LimitUse use;
  use.set_name("gpu");
  use.set_key(limit_key);
  use.set_units(units);
  return use;
}

struct units_fixture : plan_fixture {
  explicit units_fixture(std::uint32_t max_running, std::uint32_t total = 0) {
    v1::Command command;
    command.mutable_set_limit()->mutable_limit()->set_name("gpu");
    command.mutable_set_limit()->mutable_limit()->set_max_running(max_running);
    command.mutable_set_limit()->mutable_limit()->set_total(total);
    applied(command);
  }
  /// A plan that holds `held`, with steps "s0", "s1" and so on that each ask for `asked`.
  static v1::PlanDocument asking(const v1::LimitUse& held, const v1::LimitUse& asked, int count = 1) {
    std::vector<step> steps;
    steps.reserve(static_cast<std::size_t>(count));
    for (int i = 0; i < count; ++i) steps.push_back({"s" + std::to_string(i)});
    v1::PlanDocument made = document(steps);
    *made.add_limits() = held;
    for (auto& one : *made.mutable_steps()) {
      if (asked.units() != 0) *one.mutable_task()->add_limits() = asked;
    }
    return made;
  }
  std::uint64_t create_task(const v1::LimitUse& asked) {
    v1::Command command;
    command.mutable_create_task()->mutable_spec()->set_type("t");
    *command.mutable_create_task()->mutable_spec()->add_limits() = asked;
    return applied(command).id();
  }
  void hold_label(bool is_held) {
    v1::Command command;
    command.mutable_hold_tasks()->set_name("label:team=web");
    command.mutable_hold_tasks()->set_is_held(is_held);
    applied(command);
  }
  std::uint64_t used() {
    v1::GetLimitRequest request;
    request.set_name("gpu");
    return get_limit(tables, request)->limit().used();
  }
  std::string summary(std::uint64_t id) {
    return explain_task(tables, task_id{id}, now, [](worker_id) { return worker_liveness{}; })->summary();
  }
};

}  // namespace

TEST_CASE("steps that name their plan's key use its units first, and take the rest from the limit") {
  const bool is_total = GENERATE(false, true);
  CAPTURE(is_total);
  units_fixture hive{is_total ? 0U : 3U, is_total ? 3U : 0U};
  hive.create(hive.asking(units_of(1), units_of(1), 6));
  CHECK(hive.lease() == std::vector<std::string>{"s0", "s1", "s2"});
  CHECK(hive.used() == 3);
  CHECK_THAT(hive.summary(hive.ids.at("s3")), Catch::Contains("3 of 3 in use"));
  if (GENERATE(false, true)) REQUIRE(hive.rules.load(hive.tables));
  hive.complete("s0");
  CHECK(hive.lease() == std::vector<std::string>{"s3"});
  for (const std::string name : {"s1", "s2", "s3"}) hive.complete(name);
  CHECK(hive.used() == 1);
  CHECK(hive.run_all() == std::vector<std::string>{"s4", "s5"});
  CHECK(hive.used() == 0);
}

TEST_CASE("a plan holds as many units as its largest step, so that two plans cannot wait for each other") {
  units_fixture hive{2};
  auto made = hive.asking(units_of(1), units_of(2));
  made.mutable_steps(0)->mutable_task()->mutable_fan_out()->set_range_first(1);
  made.mutable_steps(0)->mutable_task()->mutable_fan_out()->set_range_last(3);
  const auto first = hive.create(made);
  // The second one arrives in parts.
  const v1::Command command = hive.create_command(made);
  const auto second = hive.begin(command).id();
  REQUIRE(is_ok(hive.append(command, second, 0, 1).status()));
  REQUIRE(is_ok(hive.commit(second).status()));
  CHECK(hive.task(second).reason() == v1::REASON_PLAN_LIMITS);
  for (int item = 0; item < 6; ++item) {
    const auto names = hive.lease();
    REQUIRE(names.size() == 1);
    CHECK(hive.used() == 2);
    hive.complete(names.front());
  }
  for (const auto id : {first, second}) CHECK(hive.task(id).state() == v1::TASK_STATE_COMPLETED);
}

TEST_CASE("two plans do not wait for each other when an expression gives a large step their key") {
  units_fixture hive{2};
  auto made = hive.asking(units_of(1, "main"), units_of(2, "${{ 'ma' + 'in' }}"), 2);
  made.mutable_steps(0)->mutable_task()->clear_limits();
  made.mutable_steps(1)->add_needs("s0");
  made.mutable_steps(1)->set_has_templates(true);
  const auto first = hive.create(made);
  const auto second = hive.create(made);
  CHECK(hive.task(second).reason() == v1::REASON_PLAN_LIMITS);
  while (!hive.lease().empty()) {
    for (const assignment& one : std::vector{hive.out.assignments}) {
      hive.ids["step"] = one.message.task_id();
      hive.complete("step");
    }
  }
  for (const auto id : {first, second}) CHECK(hive.task(id).state() == v1::TASK_STATE_COMPLETED);
}

TEST_CASE("a plan whose runs could use up the total that its own step needs is refused") {
  const auto made = units_fixture::asking(units_of(1, "main"), units_of(1, "replica"));
  const v1::Command command = plan_fixture::create_command(made);
  SECTION("whole or in parts") {
    units_fixture hive{GENERATE(0U, 2U), 2};
    for (const auto& refused : {hive.apply(command), hive.append(command, hive.begin(command).id(), 0, 1)}) {
      CHECK(refused.status().code() == v1::ERROR_CODE_INVALID_ARGUMENT);
      CHECK(refused.status().field() == "steps[0].task.limits[0]");
      CHECK_THAT(refused.status().message(), Catch::Contains("could wait for its own plan forever"));
    }
  }
  SECTION("but not if the total leaves room, or the plan holds the step's key too") {
    const bool leaves_room = GENERATE(true, false);
    units_fixture hive{2, leaves_room ? 3U : 2U};
    auto accepted = made;
    if (!leaves_room) *accepted.add_limits() = units_of(1, "replica");
    hive.create(accepted);
    hive.create(accepted);
    for (int run = 0; run < 2; ++run) {
      REQUIRE(hive.lease().size() == 1);
      hive.ids["s0"] = hive.out.assignments.front().message.task_id();
      hive.complete("s0");
    }
    CHECK(hive.plan_state() == v1::PLAN_STATE_COMPLETED);
  }
  SECTION("and a step whose key is an expression fails instead of waiting") {
    units_fixture hive{1, 1};
    auto templated = hive.asking(units_of(1, "main"), units_of(1, "${{ 'rep' + 'lica' }}"));
    templated.mutable_steps(0)->set_has_templates(true);
    hive.create(templated);
    hive.tick_all();
    CHECK(hive.state("s0") == v1::TASK_STATE_FAILED);
    CHECK_THAT(hive.status("s0").reason_text(), Catch::Contains("could wait for its own plan forever"));
  }
}

TEST_CASE("a large plan gets a reservation, which does not keep the steps of running plans waiting") {
  units_fixture hive{4};
  const auto small = hive.create(hive.asking(units_of(1), units_of(1), 2));
  const auto steps = hive.ids;
  const auto large = hive.create(hive.asking(units_of(4), {}));
  hive.now += 10'000;
  const auto later = hive.create(hive.asking(units_of(1), {}));
  const auto task = hive.create_task(units_of(1));
  CHECK(hive.task(later).reason() == v1::REASON_PLAN_LIMITS);
  CHECK_THAT(hive.summary(large), Catch::Contains("Freed units are reserved for task " + to_string(task_id{large})));
  hive.ids = steps;
  REQUIRE(hive.lease() == std::vector<std::string>{"s0", "s1"});
  hive.complete("s0");
  hive.complete("s1");
  CHECK(hive.task(small).state() == v1::TASK_STATE_COMPLETED);
  CHECK(hive.task(large).state() == v1::TASK_STATE_RUNNING);
  CHECK(hive.task(task).state() == v1::TASK_STATE_QUEUED);
}

TEST_CASE("small plans do not starve a large task") {
  units_fixture hive{2};
  const auto first = hive.create(hive.asking(units_of(1), {}));
  const auto large = hive.create_task(units_of(2));
  hive.now += 10'000;
  const auto second = hive.create(hive.asking(units_of(1), {}));
  hive.plan = first;
  REQUIRE(is_ok(hive.cancel().status()));
  hive.lease();
  CHECK(hive.task(large).state() == v1::TASK_STATE_LEASED);
  CHECK(hive.task(second).reason() == v1::REASON_PLAN_LIMITS);
}

TEST_CASE("a label hold keeps the steps and items of a plan with that label from starting") {
  units_fixture hive{1};
  auto made = hive.document({{"a"}, {"b", {"a"}}, {"c", {"a"}}});
  made.add_labels()->set_key("team");
  made.mutable_labels(0)->set_value("web");
  made.mutable_steps(0)->mutable_task()->mutable_timeouts()->set_queue_ms(1'000);
  made.mutable_steps(2)->mutable_task()->mutable_fan_out()->set_range_first(1);
  made.mutable_steps(2)->mutable_task()->mutable_fan_out()->set_range_last(1);
  hive.hold_label(true);
  const auto id = hive.create(made);
  CHECK(hive.lease().empty());
  CHECK_THAT(hive.summary(id), Catch::Contains("The plan is held"));
  CHECK_THAT(hive.summary(hive.ids.at("a")), Catch::Contains("Plans with the label team=web are held"));
  hive.now += 5'000;  // the queue timeout does not count
  hive.tick_all();
  hive.hold_label(false);
  REQUIRE(hive.lease() == std::vector<std::string>{"a"});
  hive.hold_label(true);
  hive.complete("a");
  CHECK(hive.lease().empty());
  hive.hold_label(false);
  CHECK(hive.run_all() == std::vector<std::string>{"b", "c[0]"});
}
