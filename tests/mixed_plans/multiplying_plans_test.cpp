// Small plans that copy a large value into many steps, items, sub-plans and results.
#include <array>
#include <catch2/catch.hpp>
#include <cstdlib>
#include <string>
#include <utility>
#include <vector>

#include "core/queries/queries.hpp"
#include "core/records/record_reader.hpp"
#include "core/state/row_budget.hpp"
#include "tests/mixed_plans/checks/table_checks.hpp"

namespace hive::test::mixed {
namespace {

/// `steps` stands once in the plan file, and `each` once per copy, with its number in place of '#'.
struct multiplier {
  const char* name;
  const char* steps;
  const char* each = "";
};

constexpr std::array multipliers{
    multiplier{"roots", "", "- {name: s#, type: t, payload: TEXT}"},
    multiplier{"dependents", "- {name: a, type: t}", "- {name: s#, needs: a, type: t, payload: TEXT}"},
    multiplier{"lost worker", "",
               "- {name: a#, type: lost, retry: {max_attempts: 1}, allow_failure: true}\n"
               "- {name: s#, needs: a#, type: t, payload: TEXT}"},
    multiplier{"finally", "- {name: a, type: t}\nfinally:", "- {name: s#, type: t, payload: TEXT}"},
    multiplier{"rounds", "",
               "- {name: s#, type: t, payload: \"${{ round == 0 ? '' : params.text }}\",\n"
               "   repeat: {until: round == 1, every: 1ms, max: 2}}"},
    multiplier{"item lists", "", "- {name: s#, type: t, foreach: [TEXT]}"},
    multiplier{"items", "- {name: s, type: t, foreach: ITEMS, payload: TEXT}"},
    multiplier{"queued items", "- {name: s, type: t, foreach: ITEMS, priority: '${{ item }}', payload: TEXT}"},
    multiplier{"sub-plans", "",
               "- {name: s#, params: {text: TEXT}, plan: {params: {text: x}, steps: [{name: a, type: t}]}}"},
    multiplier{"array of sub-plans",
               "- name: s\n  foreach: ITEMS\n  plan: {steps: [{name: a, type: t, payload: LITERAL}]}"},
    multiplier{"results",
               "- name: s\n  foreach: ITEMS\n"
               "  plan: {params: {text: LITERAL}, result: params.text, steps: [{name: a, type: t}]}"},
    multiplier{"cached results", "- {name: a, type: large, cache: true}\n- {name: b, needs: a, type: t}",
               "- {name: s#, needs: b, type: large, cache: true}"},
};

std::string with_all_replaced(std::string text, std::string_view from, const std::string& to) {
  for (auto at = text.find(from); at != std::string::npos; at = text.find(from, at + to.size()))
    text.replace(at, from.size(), to);
  return text;
}

/// Runs one such plan, and checks after each command by how much the tables have grown.
class multiplying_run {
 public:
  multiplying_run(std::uint64_t seed, const multiplier& kind) : random_(seed) {
    start_worker();
    node.observers.emplace_back([this](const core::effects& out) {
      for (const core::assignment& made : out.assignments) held_.push_back(made.message);
      check_growth();
    });
    std::string text = concat({"params: {text: x}\nsteps:\n", kind.steps, "\n"});
    for (int i = 0; i < count_; ++i) text += with_all_replaced(kind.each, "#", std::to_string(i)) + "\n";
    text = with_all_replaced(text, "TEXT", "'${{ params.text }}'");
    text = with_all_replaced(text, "ITEMS", "'${{ range(" + std::to_string(count_) + ") }}'");
    v1::SubmitPlanFileRequest request;
    request.mutable_file()->set_text(with_all_replaced(text, "LITERAL", value_));
    request.set_arguments(R"({"text":")" + value_ + R"("})");
    front_.submit(request);
    plan = node.tasks().front().id;
  }

  /// One random action of the worker or the timekeeper.
  void act() {
    if (random_.is_one_in(3)) return node.pass(random_.one_of({1, 3, 1'000}));
    if (!held_.empty()) return finish_held_tasks();
    v1::Command command;
    command.mutable_offer_slots()->set_worker_id(worker_.id());
    command.mutable_offer_slots()->set_session(worker_.session());
    command.mutable_offer_slots()->set_slots(worker_.spec().slots());
    node.require(std::move(command), {});
  }
  void run_to_end(bool changes_space) {
    for (int turn = 0; !core::is_final(state()); ++turn) {
      REQUIRE(turn < 5'000);
      if (changes_space && random_.is_one_in(4)) node.set_space_short(!node.is_space_short());
      act();
      if (random_.is_one_in(10)) check_tables(node);
    }
    check_tables(node);
  }
  void act_for(int turns) {
    for (int turn = 0; turn < turns; ++turn) act();
  }
  void control(v1::ControlPlan::Action action) {
    v1::Command command;
    command.mutable_control_plan()->set_plan_id(plan);
    command.mutable_control_plan()->set_action(action);
    node.require(std::move(command), {});
  }
  void purge() {
    v1::Command command;
    command.mutable_purge_task()->set_task_id(plan);
    node.require(std::move(command), {});
    node.pass(100);
    CHECK(node.tables().size(core::table::task_status) == 0);
  }
  [[nodiscard]] std::string explain(std::uint64_t task) const {
    const auto no_liveness = [](worker_id) { return core::worker_liveness{}; };
    return core::explain_task(node.tables(), task_id{task}, node.now(), no_liveness).value().ShortDebugString();
  }
  [[nodiscard]] v1::PlanStatus status() const { return core::views::read_plan_status(node.tables(), plan).value(); }
  [[nodiscard]] v1::TaskState state() const { return core::views::read_status(node.tables(), plan).value().state(); }
  [[nodiscard]] bool has_all_copies() const { return stored_bytes_ > count_ * std::ssize(value_); }

 private:
  void start_worker() {
    v1::Command command;
    v1::WorkerSpec& spec = *command.mutable_register_worker()->mutable_spec();
    spec.set_name("w");
    spec.set_slots(1'000);
    spec.add_features("guarded_steps");  // or no result is cached
    spec.set_incarnation(worker_.spec().incarnation() + 1);
    worker_ = node.require(std::move(command), {}).worker();
  }

  /// A worker with tasks of the type `lost` dies, which ends all of them in one command.
  void finish_held_tasks() {
    bool is_lost = false;
    for (const v1::TaskAssignment& task : std::exchange(held_, {})) {
      v1::Command command;
      command.set_reporting_worker_id(worker_.id());
      v1::TaskReport& report = *command.mutable_report();
      report.set_task_id(task.task_id());
      report.set_attempt(task.attempt());
      if (task.spec().type() == "lost" && task.attempt() == 1) {
        report.mutable_started();
        is_lost = true;
      } else {
        report.mutable_completed()->set_result(task.spec().type() == "large" ? '"' + value_ + '"' : "1");
      }
      // A result is stored for its task and in the cache.
      reported_bytes_ = 2 * std::ssize(report.completed().result());
      node.apply(std::move(command), {});
      reported_bytes_ = 0;
    }
    if (is_lost) start_worker();
  }

  void check_growth() {
    std::int64_t bytes = 0;
    for (std::size_t index = 0; index < core::table_count; ++index) {
      node.tables().scan(static_cast<core::table>(index), {}, [&](std::string_view at, std::string_view row) {
        bytes += std::ssize(at) + std::ssize(row);
        return true;
      });
    }
    const std::int64_t growth = bytes - std::exchange(stored_bytes_, bytes) - reported_bytes_;
    constexpr auto budget_bytes = static_cast<std::int64_t>(core::command_budget_rows * core::undo_log::bytes_per_row);
    REQUIRE(growth < (node.is_space_short() ? std::ssize(value_) : 2 * budget_bytes + 2 * std::ssize(value_)));
  }

  dice random_;
  transcript log_;

 public:
  simulated_node node{random_, log_, {}};
  std::uint64_t plan = 0;

 private:
  node_front front_{random_, node};
  int count_ = random_.between(30, 50);
  std::string value_ = std::string(static_cast<std::size_t>(random_.between(150'000, 250'000)), 'x');
  v1::Worker worker_;
  std::vector<v1::TaskAssignment> held_;
  std::int64_t stored_bytes_ = 0;
  std::int64_t reported_bytes_ = 0;
};

template <class Check>
void for_each_multiplier(const Check& check) {
  const char* const first = std::getenv("HIVE_PROPERTY_SEED");
  const char* const count = std::getenv("HIVE_PROPERTY_SEQUENCES");
  for (std::uint64_t index = 0; index < (count != nullptr ? std::stoull(count) : 2); ++index) {
    const std::uint64_t seed = (first != nullptr ? std::stoull(first) : 9) + index;
    for (const multiplier& kind : multipliers) {
      CAPTURE(seed, kind.name);
      multiplying_run run{seed, kind};
      check(run, seed);
    }
  }
}

}  // namespace

TEST_CASE("no command of a plan that multiplies its input exceeds its bound, or copies while space is short") {
  for_each_multiplier([](multiplying_run& run, std::uint64_t seed) {
    run.run_to_end(/*changes_space=*/seed % 2 == 0);
    CHECK(run.state() == v1::TASK_STATE_COMPLETED);
    CHECK(run.has_all_copies());
  });
}

TEST_CASE("a plan that waits for space can be canceled and purged") {
  for_each_multiplier([](multiplying_run& run, std::uint64_t) {
    run.node.set_space_short(true);
    run.act_for(30);
    REQUIRE(run.state() == v1::TASK_STATE_RUNNING);
    run.control(v1::ControlPlan::ACTION_CANCEL_ALL);
    run.run_to_end(/*changes_space=*/false);
    run.purge();
  });
}

TEST_CASE("small cleanup steps run while space is short, so that a canceled plan ends") {
  const char* const steps = GENERATE(
      "- {name: a, wait: {signal: go}}\n- {name: b, needs: a, when: always, type: t, payload: '${{ 1 + 1 }}'}\n"
      "finally:\n- {name: c, type: t, payload: '${{ size(params.text) }}'}\n- {name: d, needs: c, type: t}",
      // Here the cancel comes when only cleanup is left, and the plan stays running.
      "- {name: a}\n- {name: b, needs: a}\n"
      "finally:\n- {name: c, type: t}\n- {name: d, needs: c, type: t, payload: '${{ size(params.text) }}'}");
  multiplying_run run{1, {"cleanup", steps}};
  run.node.pass(10);
  run.node.set_space_short(true);
  run.control(v1::ControlPlan::ACTION_CANCEL);
  run.run_to_end(/*changes_space=*/false);
  CHECK(run.status().steps_completed() >= 3);
  CHECK(run.status().finally_steps_final() == 2);
  run.purge();
}

TEST_CASE("cleanup that would copy much waits for space, and explain names the command that ends its plan") {
  const char* const each = GENERATE("- {name: s#, type: t, payload: TEXT}", "- {name: s#, type: t, foreach: [TEXT]}",
                                    "- {name: s#, plan: {steps: [{name: a, type: t}]}}");
  multiplying_run run{1, {"cleanup", "- {name: a, wait: {signal: go}}\nfinally:", each}};
  run.node.set_space_short(true);
  run.control(v1::ControlPlan::ACTION_CANCEL);
  run.act_for(30);
  REQUIRE(run.status().state() == v1::PLAN_STATE_CANCELING);
  CHECK_THAT(run.explain(run.node.tasks().back().id),
             Catch::Contains("waits for disk space") &&
                 Catch::Contains("hivectl plan cancel --all " + to_string(plan_id{run.plan})));
  run.control(v1::ControlPlan::ACTION_CANCEL_ALL);
  run.run_to_end(/*changes_space=*/false);
  run.purge();
}

TEST_CASE("a result that waits for space outlasts the deadline, and is not stored for a cancel") {
  multiplying_run run{1, {"result", "- {name: a, type: t}\nresult: params.text\ndeadline: 1h"}};
  run.node.pass(10);
  run.node.set_space_short(true);
  run.act_for(30);
  REQUIRE(run.status().steps_completed() == 1);
  CHECK_THAT(run.explain(run.plan), Catch::Contains("waits for disk space"));
  const bool is_late = GENERATE(true, false);
  if (is_late) run.node.pass(120 * minute_ms);
  REQUIRE(run.state() == v1::TASK_STATE_RUNNING);
  if (GENERATE(true, false)) {
    run.control(is_late ? v1::ControlPlan::ACTION_CANCEL_ALL : v1::ControlPlan::ACTION_CANCEL);
    run.run_to_end(/*changes_space=*/false);
    REQUIRE(run.state() == v1::TASK_STATE_CANCELED);
    run.control(v1::ControlPlan::ACTION_RETRY);
  }
  run.node.set_space_short(false);
  run.run_to_end(/*changes_space=*/false);
  CHECK(run.state() == v1::TASK_STATE_COMPLETED);
}

TEST_CASE("a half-staged sub-plan outlasts a long shortage of space") {
  std::string steps = "- name: s\n  plan:\n    steps:\n";
  for (int i = 0; i < 1'100; ++i) steps += "    - {name: s" + std::to_string(i) + "}\n";
  multiplying_run run{1, {"staged", steps.c_str()}};
  const auto sub_plan = [&] { return run.node.tasks().at(1).status.sub_plan().plan_id(); };
  while (sub_plan() == 0) run.node.tick(1);
  const std::uint64_t staged = sub_plan();
  run.node.set_space_short(true);
  run.node.pass(3 * core::core_limits{}.plan_upload_ms);
  check_tables(run.node);
  REQUIRE(core::views::read_plan_status(run.node.tables(), staged).value().state() == v1::PLAN_STATE_STAGED);
  run.node.set_space_short(false);
  run.run_to_end(/*changes_space=*/false);
  CHECK(run.state() == v1::TASK_STATE_COMPLETED);
  CHECK(sub_plan() == staged);
}

}  // namespace hive::test::mixed
