// Random trees of plans, with failures, pauses, cancels, retries and restarts, against a recursive model. The checker
// runs after every command.
#include <algorithm>
#include <cstdlib>
#include <set>
#include <string>
#include <vector>

#include "core/records/record_reader.hpp"
#include "tests/core/model/random_source.hpp"
#include "tests/plan_files/sub_plans/nested_plans.hpp"

using namespace hive;
using namespace hive::core;

// NOLINTBEGIN(misc-no-recursion): the trees are three deep
namespace {

struct tree_step {
  std::string name;
  std::vector<std::size_t> needs = {};
  std::size_t items = 0;              // 0: no foreach
  std::vector<tree_step> inner = {};  // empty: a task
};
using tree_plan = std::vector<tree_step>;

tree_plan random_tree(test::random_source& random, int depth) {
  tree_plan steps(1 + random.below(3));
  for (std::size_t i = 0; i < steps.size(); ++i) {
    steps[i].name = "s" + std::to_string(i);
    for (std::size_t need = 0; need < i; ++need) {
      if (random.is_one_in(2)) steps[i].needs.push_back(need);
    }
    if (random.is_one_in(3)) steps[i].items = 2;
    if (depth < 2 && !random.is_one_in(depth == 0 ? 4 : 2)) steps[i].inner = random_tree(random, depth + 1);
  }
  return steps;
}

std::string yaml_of(const tree_plan& steps, const std::string& head) {
  std::string yaml = "{" + head + "steps: [";
  for (const tree_step& step : steps) {
    yaml += "{name: " + step.name + ", needs: [";
    for (const std::size_t need : step.needs) yaml += steps[need].name + ",";
    yaml += step.items != 0 ? "], foreach: [0, 1], " : "], ";
    yaml += step.inner.empty() ? "type: t}," : "plan: " + yaml_of(step.inner, head) + "},";
  }
  return yaml + "]}";
}

/// Adds the tasks that run if a plan continues after failures. Returns whether the plan completes.
bool model_run(const tree_plan& steps, const std::string& prefix, const std::set<std::string>& failing,
               std::set<std::string>& ran) {
  std::vector<bool> is_good;
  for (const tree_step& step : steps) {
    const bool runs =
        std::all_of(step.needs.begin(), step.needs.end(), [&](std::size_t need) { return is_good[need]; });
    bool has_completed = runs;
    for (std::size_t item = 0; runs && item < std::max<std::size_t>(1, step.items); ++item) {
      const std::string path = prefix + step.name + (step.items != 0 ? "[" + std::to_string(item) + "]" : "");
      if (step.inner.empty()) ran.insert(path);
      if (step.inner.empty() ? failing.contains(path) : !model_run(step.inner, path + "/", failing, ran))
        has_completed = false;
    }
    is_good.push_back(has_completed);
  }
  return std::find(is_good.begin(), is_good.end(), false) == is_good.end();
}

class tree_life : public nested_plans {
 public:
  tree_life(test::random_source& random, core_limits limits) : nested_plans(limits), random_(random) {}

  /// Acts at random until the plan has ended. Returns the tasks that the worker got.
  std::set<std::string> live(bool may_cancel) {
    std::set<std::string> ran;
    for (int turn = 0; !views::is_final_state(plan_state()); ++turn) {
      REQUIRE(turn < 5000);
      const std::uint64_t choice = random_.below(20);
      if (choice < 7) tick();
      if (choice >= 7 && choice < 10) lease_some(ran);
      if (choice >= 10 && choice < 16) end_one();
      if (choice == 16) random_.is_one_in(3) ? pause() : resume();
      if (choice == 17) restart();
      if (choice == 18 && may_cancel && random_.is_one_in(3)) cancel();
    }
    return ran;
  }

  std::multiset<std::string> completed;

 private:
  void lease_some(std::set<std::string>& ran) {
    lease(3);
    for (const auto& made : out.assignments) {
      held_.push_back(path_of(made.message.task_id()));
      ran.insert(held_.back());
    }
  }
  void end_one() {
    if (held_.empty()) return;
    std::swap(held_[random_.below(held_.size())], held_.back());
    const std::string path = held_.back();
    held_.pop_back();
    ids[path] = id_of(path);
    if (status(path).cancel_requested()) return confirm_cancel(path);
    finish(path);
    if (!failing.contains(path)) completed.insert(path);
  }
  void restart() {
    rules.flush(tables);
    REQUIRE(rules.load(tables));
  }

  test::random_source& random_;
  std::vector<std::string> held_;
};

int seed_setting(const char* variable, int otherwise) {
  const char* const text = std::getenv(variable);
  return text != nullptr ? std::stoi(text) : otherwise;
}

void check_rerun_is_as_announced(tree_life& life, const std::set<std::string>& all) {
  v1::RerunPlanRequest request;
  request.set_failed(true);
  const auto response = life.rerun(request);
  REQUIRE(response);
  std::set<std::string> announced;
  for (const auto& step : response->steps()) {
    if (step.action() != v1::RerunPlanResponse::RerunStep::ACTION_RUN) continue;
    for (const std::string& path : all) {
      if (path.starts_with(step.name())) announced.insert(path);
    }
  }
  CHECK(life.live(false) == announced);
}

}  // namespace
// NOLINTEND(misc-no-recursion)

TEST_CASE("random trees of sub-plans end as the model says, and a retry or a rerun completes them") {
  const int first = seed_setting("HIVE_PROPERTY_SEED", 1);
  for (int seed = first; seed < first + seed_setting("HIVE_PROPERTY_SEQUENCES", 6); ++seed) {
    test::random_source random{static_cast<std::uint64_t>(seed)};
    const tree_plan tree = random_tree(random, 0);
    const bool is_calm = seed % 2 == 0;  // nothing stops a step that could run
    const std::string yaml = yaml_of(tree, std::string{is_calm ? "failure_policy: continue, " : ""} +
                                               (random.is_one_in(3) ? "max_parallel: 2, " : ""));
    CAPTURE(seed, yaml);
    core_limits limits;
    limits.sweep_steps_max = limits.release_steps_max = limits.purge_batch_max = random.is_one_in(2) ? 1 : 100;
    tree_life life{random, limits};
    const std::uint64_t rows_before = life.rows();
    std::set<std::string> all;
    model_run(tree, "", {}, all);
    for (const std::string& path : all) {
      if (random.is_one_in(6)) life.failing.insert(path);
    }
    const std::uint64_t original = life.adopt(life.applied(*life.prepare(yaml)));
    const std::set<std::string> ran = life.live(!is_calm);
    std::set<std::string> expected;
    const bool completes = model_run(tree, "", life.failing, expected);
    if (is_calm) CHECK(ran == expected);
    if (is_calm || !completes) CHECK((life.plan_state() == v1::PLAN_STATE_COMPLETED) == completes);
    CHECK(std::includes(expected.begin(), expected.end(), ran.begin(), ran.end()));

    life.failing.clear();
    if (random.is_one_in(2)) {
      check_rerun_is_as_announced(life, all);
    } else {
      if (life.plan_state() != v1::PLAN_STATE_COMPLETED) life.retry();
      life.live(false);
      CHECK(life.completed == std::multiset<std::string>{all.begin(), all.end()});
    }
    CHECK(life.plan_state() == v1::PLAN_STATE_COMPLETED);
    life.purge();
    life.plan = original;
    life.purge();
    life.tick_all();
    CHECK(life.rows() == rows_before);
  }
}
