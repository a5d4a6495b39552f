// A cancel or a pause holds at every depth as soon as it is acknowledged, before any tick has passed it down.
#include <string>

#include "core/records/record_reader.hpp"
#include "core/tables/scans.hpp"
#include "tests/core/machine/old_rows.hpp"
#include "tests/plan_files/sub_plans/nested_plans.hpp"

using namespace hive;
using namespace hive::core;
using Catch::Contains;

namespace {

struct deep_plan : nested_plans {
  using nested_plans::nested_plans;

  /// `inner` is the plan of "outer[0]/middle", and `rest` are more keys of the outermost plan.
  void nest(const std::string& inner, const std::string& rest = {}) {
    submit("{steps: [{name: outer, foreach: [1], plan: {steps: [{name: middle, plan: " + inner + "}]}}], " + rest +
           "}");
  }
  /// Leases without a tick before.
  step_paths take_at_once() {
    lease();
    step_paths paths;
    for (const auto& made : out.assignments) paths.push_back(path_of(made.message.task_id()));
    return paths;
  }
  [[nodiscard]] std::uint64_t task_count() const { return tables.size(table::task_status); }
};

/// A plain step, an array that workers take items from, and one whose items are tasks of their own.
const std::string three_kinds = R"({steps: [{name: a, type: t}, {name: b, type: t, foreach: [1, 2]},
                                            {name: c, type: t, foreach: [1], priority: "${{ item }}"}]})";
const step_paths all_of_three_kinds{"outer[0]/middle/a", "outer[0]/middle/b[0]", "outer[0]/middle/b[1]",
                                    "outer[0]/middle/c[0]"};

}  // namespace

TEST_CASE_METHOD(deep_plan, "no step or item is leased below a plan that has just been canceled") {
  nest(three_kinds);
  SECTION("the outermost plan") { cancel(); }
  SECTION("its array") { cancel_step("outer"); }
  SECTION("the step in the middle") {
    ids["middle"] = id_of("outer[0]/middle");
    cancel_step("middle");
  }
  CHECK(take_at_once().empty());
  CHECK(explain(id_of("outer[0]/middle/a")) == "Ready to run, but a task or plan above its plan is stopping.");
  CHECK(run().empty());
  CHECK(views::is_final_state(plan_state()));
  CHECK(at("outer[0]/middle/a").state() == v1::TASK_STATE_CANCELED);
}

TEST_CASE("a cancel also holds in sub-plans that release 1.1.0 has created") {
  deep_plan hive;
  hive.nest(three_kinds);
  hive.is_checking = false;
  // Its tasks have no place in a family.
  for (const std::string& row : keys_with_prefix(hive.tables, table::task_status, {}, 1'000)) {
    test::rewrite_row<v1::TaskStatus>(hive.tables, table::task_status, read_u64(row, 0),
                                      [](v1::TaskStatus& status) { status.clear_family(); });
  }
  hive.cancel();
  CHECK(hive.take_at_once().empty());
}

TEST_CASE_METHOD(deep_plan, "a resume releases all that a pause has held, however far the pause had come") {
  nest(three_kinds);
  pause();
  CHECK(take_at_once().empty());
  CHECK_THAT(explain(id_of("outer[0]/middle/b")), Contains("a plan above its plan is paused"));
  for (int ticks = GENERATE(0, 1, 2, 3); ticks > 0; --ticks) {
    tick();
    CHECK(take_at_once().empty());
  }
  resume();
  advance(250);
  CHECK(run() == all_of_three_kinds);
  CHECK(plan_state() == v1::PLAN_STATE_COMPLETED);
}

TEST_CASE_METHOD(deep_plan, "no wait begins and no sub-plan is created below a plan that has just been paused") {
  nest(R"({steps: [{name: a, type: t}, {name: b, type: t}, {name: nap, needs: b, wait: 1s},
                   {name: inner, needs: a, plan: {steps: [{name: leaf, type: t}]}}]})");
  take();
  finish("outer[0]/middle/a");
  pause();
  const std::uint64_t tasks = task_count();
  finish("outer[0]/middle/b");
  CHECK(at("outer[0]/middle/nap").reason() == v1::REASON_PLAN_PAUSED);
  tick();
  CHECK(task_count() == tasks);
  resume();
  advance(250);
  CHECK(run() == step_paths{"outer[0]/middle/inner/leaf"});
  advance(1'000);
  CHECK(plan_state() == v1::PLAN_STATE_COMPLETED);
}

TEST_CASE_METHOD(deep_plan, "a sub-plan that is resumed below a paused plan goes on only with that plan") {
  nest(three_kinds);
  pause();
  tick_all();
  control_other(child_of("outer[0]/middle"), v1::ControlPlan::ACTION_RESUME);
  CHECK(state_of(child_of("outer[0]/middle")) == v1::PLAN_STATE_PAUSED);
  CHECK(run().empty());
  resume();
  CHECK(run() == all_of_three_kinds);
}

TEST_CASE_METHOD(deep_plan, "a client cannot start a step below a paused plan by hand") {
  nest(three_kinds);
  pause();
  v1::Command command;
  command.mutable_update_task_status()->set_task_id(id_of("outer[0]/middle/a"));
  command.mutable_update_task_status()->set_state(v1::TASK_STATE_RUNNING);
  CHECK(apply(command).status().message() == "a plan above its plan is paused: resume that one first");
}

TEST_CASE_METHOD(deep_plan, "always and finally steps run below a canceled plan, with the sub-plans that they start") {
  nest(R"({steps: [{name: a, type: t}, {name: b, type: t, when: always}],
           finally: [{name: tidy, plan: {steps: [{name: sweep, type: t}]}}]})",
       "finally: [{name: last, plan: {steps: [{name: report, type: t}]}}]");
  cancel();
  CHECK(take_at_once() == step_paths{"outer[0]/middle/b"});
  finish("outer[0]/middle/b");
  CHECK(run() == step_paths{"last/report", "outer[0]/middle/tidy/sweep"});
  CHECK(plan_state() == v1::PLAN_STATE_CANCELED);
}

TEST_CASE_METHOD(deep_plan, "a cancel of everything also holds the steps below a finally step") {
  submit("{steps: [{name: a, type: t}], finally: [{name: last, plan: {steps: [{name: report, type: t}]}}]}");
  take();
  finish("a");
  tick_all();
  control(v1::ControlPlan::ACTION_CANCEL_ALL);
  CHECK(take_at_once().empty());
  CHECK(run().empty());
  CHECK(views::is_final_state(plan_state()));
}
