#include <algorithm>
#include <functional>
#include <initializer_list>
#include <queue>
#include <set>

#include "base/nearest_name.hpp"
#include "core/validation/limits.hpp"
#include "plan_files/argo/flattener.hpp"
#include "plan_files/default_limits.hpp"

namespace hive::plan_files {
namespace {

using step_kind = argo_step::kind;
using outcome = argo_depends::outcome;

/// The condition for a result of a task as `depends` names it.
std::string condition_of(const argo_step& step, const std::string& result) {
  const std::string name = "steps" + member_named(step.name);
  std::string succeeded = has_succeeded(step);
  std::string failed = has_failed(step);
  std::string skipped = step.has_when ? name + ".reason == 'condition_false'" : "false";
  if (result.empty()) return one_holds(one_holds(succeeded, skipped), step.is_continued ? failed : "false");
  if (result == "Succeeded") return succeeded;
  if (result == "Failed" || result == "Errored") return failed;
  if (result == "Skipped") return skipped;
  if (result == "Omitted") return both_hold(name + ".state == 'skipped'", negated(skipped));
  if (result == "Daemoned") return "false";
  if (step.type != step_kind::array) return result == "AnySucceeded" ? succeeded : failed;
  // An item that never began has no result.
  if (result == "AnySucceeded") return name + ".results.exists(r, r != null && r.state == 'completed')";
  return both_hold(failed, name + ".results.all(r, r != null && r.state == 'failed')");
}

}  // namespace

struct argo_flattener::dag_task {
  argo_map call;
  std::string name;
  argo_depends depends;
  std::vector<std::size_t> dependents;
  bool is_tolerated = false;  // when it has failed, others take care of it
};

std::vector<argo_step> argo_flattener::add_dag(const argo_map& dag, const argo_scope& scope, argo_step_map& known,
                                               const place& at, bool is_needed) {
  dag.check_keys({"tasks", "failFast", "target"}, findings_);
  const auto fails_fast = dag.find("failFast");
  if (fails_fast && fails_fast->node.text() == "false") head_.set_failure_policy(v1::FAILURE_POLICY_CONTINUE);
  std::vector<dag_task> tasks = read_tasks(dag);
  std::vector<std::size_t> order = order_of(tasks);
  keep_targets(dag, scope, tasks, order);
  const bool can_fail = find_tolerated(tasks, order);
  std::vector<argo_step> last;
  for (const std::size_t index : order) {
    const dag_task& task = tasks[index];
    const entry begin = task.depends.names().empty() ? at.first : entry_of(task.depends, known, at);
    const bool is_last = task.dependents.empty();
    const bool is_queried = std::any_of(task.dependents.begin(), task.dependents.end(),
                                        [&](std::size_t other) { return !tasks[other].depends.is_plain(); });
    argo_step made = add_call(task.call, scope, at, begin, {is_needed || !is_last, task.is_tolerated, is_queried});
    made.is_tolerated = task.is_tolerated;
    if (task.is_tolerated) continue_after_failure(made);
    if (is_last) last.push_back(made);
    known[task.name] = std::move(made);
  }
  if (can_fail && !is_at_end_) add_failure_check(dag, tasks, order, known, at);
  return last;
}

argo_flattener::entry argo_flattener::entry_of(const argo_depends& depends, const argo_step_map& known,
                                               const place& at) {
  std::vector<argo_step> before;
  for (const std::string& name : depends.names()) before.push_back(known.at(name));
  const auto some = [&](const auto& condition) { return std::any_of(before.begin(), before.end(), condition); };
  const bool has_optional = some([](const argo_step& step) { return step.is_optional; });
  const bool may_be_omitted = some([](const argo_step& step) { return step.is_optional && !step.has_when; });
  const bool is_tolerated = some([](const argo_step& step) { return step.is_tolerated; });
  if (depends.is_plain() && !is_tolerated) {
    const bool wants_good_one = depends.wants_success() || may_be_omitted;
    if (!has_optional || !wants_good_one) return entry_after(before, at);
    if (before.size() == 1) return {before[0].ends, v1::STEP_TRIGGER_UNSPECIFIED, {}, true};
  }
  const std::string condition = depends.condition(
      [&](const std::string& name, const std::string& result) { return condition_of(known.at(name), result); });
  entry begin = entry_after(before, at);
  begin.trigger = v1::STEP_TRIGGER_ENDED;
  begin.condition = both_hold(has_started(at.start_step), condition);
  begin.is_optional = true;
  return begin;
}

std::vector<argo_flattener::dag_task> argo_flattener::read_tasks(const argo_map& dag) {
  std::vector<dag_task> tasks;
  std::map<std::string, std::size_t> places;
  for (const field& item : read_items(dag.require("tasks"))) {
    dag_task task{argo_map{item}, {}, {}, {}, false};
    const field name = task.call.require("name");
    task.name = read_name(name, limits.name_bytes_max);
    if (!places.emplace(task.name, tasks.size()).second) refuse(name, "there is another task '" + task.name + "'");
    tasks.push_back(std::move(task));
  }
  for (std::size_t i = 0; i < tasks.size(); ++i) read_depends(tasks, i, places);
  return tasks;
}

void argo_flattener::read_depends(std::vector<dag_task>& tasks, std::size_t at,
                                  const std::map<std::string, std::size_t>& places) {
  const auto depends = tasks[at].call.find("depends");
  const auto list = tasks[at].call.find("dependencies");
  if (!depends && !list) return;
  const field& where = depends ? *depends : *list;
  try {
    tasks[at].depends = depends ? argo_depends{read_text(where)}
                                : argo_depends{read_texts(where, limits.step_needs_max, limits.name_bytes_max)};
  } catch (const argo_unsupported& problem) {
    refuse(where, problem.why);
  }
  for (const std::string& name : tasks[at].depends.names()) {
    const auto found = places.find(name);
    if (found != places.end()) {
      tasks[found->second].dependents.push_back(at);
      continue;
    }
    std::vector<std::string> names;
    for (const dag_task& other : tasks) names.push_back(other.name);
    refuse(where, "there is no task '" + name + "'" + did_you_mean(name, names));
  }
}

/// Each task behind those that it waits for, otherwise in the file's order.
std::vector<std::size_t> argo_flattener::order_of(const std::vector<dag_task>& tasks) {
  std::vector<std::size_t> unmet(tasks.size());
  std::priority_queue<std::size_t, std::vector<std::size_t>, std::greater<>> ready;
  for (std::size_t i = 0; i < tasks.size(); ++i) {
    unmet[i] = tasks[i].depends.names().size();
    if (unmet[i] == 0) ready.push(i);
  }
  std::vector<std::size_t> order;
  while (!ready.empty()) {
    order.push_back(ready.top());
    ready.pop();
    for (const std::size_t other : tasks[order.back()].dependents) {
      if (--unmet[other] == 0) ready.push(other);
    }
  }
  const auto stuck = std::find_if(unmet.begin(), unmet.end(), [](std::size_t count) { return count > 0; });
  if (stuck != unmet.end()) {
    const dag_task& task = tasks[static_cast<std::size_t>(stuck - unmet.begin())];
    refuse(task.call.where(), "the task '" + task.name + "' can never start: its dependencies form a cycle");
  }
  return order;
}

/// Whether the DAG succeeds in Argo if just these tasks fail, as far as they run: if its last tasks do, whatever failed
/// before. One that is omitted counts as what made it so.
bool argo_flattener::succeeds(const std::vector<dag_task>& tasks, const std::vector<std::size_t>& order,
                              std::initializer_list<std::size_t> failing, outcome how) {
  std::map<std::string_view, outcome> ends;
  std::set<std::string_view> failed_branches;  // tasks that failed, or were omitted because of it
  bool is_good = true;
  for (const std::size_t at : order) {
    const dag_task& task = tasks[at];
    const auto& names = task.depends.names();
    const bool runs = task.depends.holds([&](const std::string& name) { return ends.at(name); });
    const bool fails = runs && std::find(failing.begin(), failing.end(), at) != failing.end();
    const bool has_failed_branch = runs ? fails : std::any_of(names.begin(), names.end(), [&](const std::string& name) {
      return failed_branches.contains(name);
    });
    ends[task.name] = fails ? how : runs ? outcome::succeeded : outcome::omitted;
    if (has_failed_branch) failed_branches.insert(task.name);
    is_good = is_good && !(has_failed_branch && task.dependents.empty());
  }
  return is_good;
}

/// The failure of a task is tolerated if the DAG succeeds nevertheless. One that runs only after a failure must also be
/// tolerated together with that. True if two that are tolerated can make the DAG fail together.
bool argo_flattener::find_tolerated(std::vector<dag_task>& tasks, const std::vector<std::size_t>& order) {
  constexpr std::size_t tasks_tried_max = 100;  // all pairs are tried
  const bool is_plain =
      std::all_of(tasks.begin(), tasks.end(), [](const dag_task& task) { return task.depends.is_plain(); });
  if (is_plain || order.size() > tasks_tried_max) return false;
  std::vector<std::size_t> tolerated;
  bool can_fail = false;
  for (const std::size_t at : order) {
    dag_task& task = tasks[at];
    if (task.dependents.empty()) continue;
    const bool is_good = succeeds(tasks, order, {at});
    const bool is_loop = task.call.has("withItems") || task.call.has("withParam") || task.call.has("withSequence");
    if (is_loop && succeeds(tasks, order, {at}, outcome::partly_failed) != is_good) {
      task.is_tolerated = can_fail = true;  // it depends on how many items fail
      tolerated.push_back(at);
      continue;
    }
    if (!is_good) continue;
    const bool is_good_with_others = std::all_of(tolerated.begin(), tolerated.end(), [&](std::size_t other) {
      return succeeds(tasks, order, {at, other});
    });
    task.is_tolerated = is_good_with_others || runs_without_failure(tasks, order, at);
    can_fail = can_fail || (task.is_tolerated && !is_good_with_others);
    if (task.is_tolerated) tolerated.push_back(at);
  }
  return can_fail;
}

bool argo_flattener::runs_without_failure(const std::vector<dag_task>& tasks, const std::vector<std::size_t>& order,
                                          std::size_t wanted) {
  std::map<std::string_view, outcome> ends;
  for (const std::size_t at : order) {
    const bool runs = tasks[at].depends.holds([&](const std::string& name) { return ends.at(name); });
    if (at == wanted) return runs;
    ends[tasks[at].name] = runs ? outcome::succeeded : outcome::omitted;
  }
  return false;
}

/// A step that lets the plan fail if a last task did not run, and a failure before it was tolerated.
void argo_flattener::add_failure_check(const argo_map& dag, const std::vector<dag_task>& tasks,
                                       const std::vector<std::size_t>& order, const argo_step_map& known,
                                       const place& at) {
  std::map<std::string_view, std::set<std::string_view>> tolerated_before;
  std::string condition = "false";
  std::vector<argo_step> last;
  for (const std::size_t index : order) {
    const dag_task& task = tasks[index];
    std::set<std::string_view>& before = tolerated_before[task.name];
    for (const std::string& name : task.depends.names()) {
      before.insert(tolerated_before[name].begin(), tolerated_before[name].end());
      if (known.at(name).is_tolerated) before.insert(name);
    }
    if (!task.dependents.empty() || before.empty()) continue;
    std::string has_failure = "false";
    for (const std::string_view name : before) {
      has_failure = one_holds(has_failure, has_failed(known.at(std::string{name})));
    }
    last.push_back(known.at(task.name));
    const std::string is_skipped = "steps" + member_named(last.back().ends.front()) + ".state == 'skipped'";
    condition = one_holds(condition, both_hold(is_skipped, has_failure));
  }
  entry end = entry_after(last, at);
  end.trigger = v1::STEP_TRIGGER_ENDED;
  end.condition = both_hold(has_started(at.start_step), condition);
  add_idle(dag.where(), at.prefix + "failed", end);
  steps_.back().spec.set_ends_plan(v1::PLAN_END_FAILED);
}

/// With `target` only those tasks run, and what they wait for.
void argo_flattener::keep_targets(const argo_map& dag, const argo_scope& scope, std::vector<dag_task>& tasks,
                                  std::vector<std::size_t>& order) {
  const auto target = dag.find("target");
  if (!target) return;
  const argo_text text = read_argo_text(*target, scope, findings_);
  if (!is_constant(text)) {
    return findings_.leave_out(*target, "must be a constant; it cannot refer to a parameter or a step");
  }
  const std::string names = " " + constant_of(text) + " ";
  std::vector<bool> is_wanted(tasks.size());
  for (auto at = order.rbegin(); at != order.rend(); ++at) {
    dag_task& task = tasks[*at];
    std::erase_if(task.dependents, [&](std::size_t other) { return !is_wanted[other]; });
    is_wanted[*at] = !task.dependents.empty() || names.find(" " + task.name + " ") != std::string::npos;
  }
  std::erase_if(order, [&](std::size_t index) { return !is_wanted[index]; });
}

}  // namespace hive::plan_files
