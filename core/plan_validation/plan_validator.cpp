#include "core/plan_validation/plan_validator.hpp"
#include "core/plan_validation/strict_rules.hpp"
#include "core/plan_validation/sub_plan_rules.hpp"
#include "core/validation/spec_rules.hpp"

#include <algorithm>
#include <functional>
#include <optional>
#include <queue>
#include <string_view>
#include <unordered_map>
#include <utility>

#include "base/nearest_name.hpp"
#include "base/plan_flags.hpp"
#include "core/plan_validation/checked_plan.hpp"
#include "core/plan_validation/cron_waits.hpp"
#include "core/plan_validation/expression_check.hpp"
#include "core/plan_validation/join_rules.hpp"
#include "core/plan_validation/matrix_rules.hpp"
#include "core/plan_validation/plan_parameters.hpp"
#include "core/plan_validation/plan_steps.hpp"
#include "core/plan_validation/step_rules.hpp"
#include "core/validation/limit_checks.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

// Types of tasks that no worker gets.
constexpr const char* no_work_type = "plan.join";
constexpr const char* wait_type = "plan.wait";
constexpr const char* end_type = "plan.end";

/// How many steps of a cycle a message names.
constexpr std::size_t cycle_names_max = 20;

using position = std::uint32_t;
std::string step_path(position at) { return "steps" + index_path(at); }
std::string need_path(position at, std::size_t need) {
  return step_path(at) + ".needs" + index_path(static_cast<std::int64_t>(need));
}

/// The document's graph, by positions. needs[i] is in the order of the document.
struct step_graph {
  std::vector<std::vector<position>> needs;
  std::uint64_t edge_count = 0;
};

struct sorted_steps {
  step_graph graph;
  std::vector<position> order;  // positions, each behind those that it needs
  std::vector<bool> is_finally;
  std::vector<bool> has_sub_plan;
};

result<void> check_count(std::size_t steps, const core_limits& limits) {
  if (steps == 0) return invalid("steps", "a plan needs at least one step");
  if (steps > limits.plan_steps_max) {
    return invalid("steps",
                   "at most " + std::to_string(limits.plan_steps_max) + " steps, got " + std::to_string(steps));
  }
  return {};
}

bool is_no_work(const v1::PlanStepSpec& step) {
  const std::string& name = step.task().type();
  return name == no_work_type || name == wait_type || name == end_type;
}

/// A step without a type is no work. It gets one all the same, for lists and counts.
std::optional<error> check_no_work(v1::PlanStepSpec& step) {
  v1::TaskSpec& task = *step.mutable_task();
  const bool is_wait = step.has_wait();
  const bool ends_plan = step.ends_plan() != v1::PLAN_END_UNSPECIFIED;
  if (task.type().empty() && !step.placement().type().empty()) task.set_type(undecided_type);
  if (!task.type().empty()) {
    if (is_wait || ends_plan) return invalid("task.type", "a step that waits or ends the plan cannot also run a task");
    if (is_no_work(step)) return invalid("task.type", "this type is reserved for steps that run no task");
    return std::nullopt;
  }
  if (!task.payload().empty()) return std::nullopt;  // refused with all other tasks without a type
  if (task.not_before_unix_ms() != 0 || task.delay_ms() != 0) {
    return invalid("task.delay_ms", "a step that runs no task cannot have a delay; use wait");
  }
  task.set_type(is_wait ? wait_type : ends_plan ? end_type : no_work_type);
  return std::nullopt;
}

std::optional<error> check_rules(const v1::PlanStepSpec& step) {
  const bool is_array = step.task().has_fan_out();
  if (!has_rules(step) && !is_array) return std::nullopt;
  v1::PlanStep rules = rules_of(step);
  rules.set_needs_no_worker(is_no_work(step));
  if (is_array) {
    if (auto wrong = check_array_rules(rules, {})) return wrong;
  }
  if (auto wrong = check_step_rules(rules, {})) return wrong;
  if (!step.on_exit().empty() && step.task().type() != "process") {
    return invalid("on_exit", "applies only to steps that run a process");
  }
  const bool ends_plan = std::any_of(step.on_exit().begin(), step.on_exit().end(), [](const v1::ExitRule& rule) {
    return rule.action() == v1::ExitRule::ACTION_COMPLETE_PLAN || rule.action() == v1::ExitRule::ACTION_FAIL_PLAN;
  });
  if (ends_plan && step.is_finally())
    return invalid("on_exit", "a `finally` step cannot end the plan; use fails_plan to fail it");
  const std::string& before = step.placement().same_worker_as();
  if (!before.empty() && std::find(step.needs().begin(), step.needs().end(), before) == step.needs().end())
    return invalid("placement.same_worker_as", "must name a step that is listed in needs");
  if (before.empty() && step.placement().is_same_worker_soft())
    return invalid("placement.is_same_worker_soft", "needs same_worker_as");
  if (auto wrong = check_matrix(step.task().fan_out())) return within("task.fan_out.", *wrong);
  return check_cron_wait(step.wait());
}

/// Appends the positions of the step's remaining needs to `found`, up to the first one that the index lacks.
void find_needs(const v1::PlanStepSpec& step, const step_index& index, std::vector<position>& found) {
  while (std::cmp_less(found.size(), step.needs_size())) {
    const auto need = index.positions.find(step.needs(static_cast<int>(found.size())));
    if (need == index.positions.end()) return;
    found.reserve(static_cast<std::size_t>(step.needs_size()));
    found.push_back(need->second);
  }
}

/// Also notes what later checks ask, so that they need not unpack a plain step whose needs are written before it.
result<step_index> check_steps(plan_steps& steps, const core_limits& limits, step_graph& graph) {
  step_index index;
  index.positions.reserve(steps.size());
  const auto changed = steps.change_each([&](position at, v1::PlanStepSpec& step) -> result<void> {
    if (const auto [known, is_new] = index.positions.emplace(steps.name(at), at); !is_new) {
      return invalid(step_path(at) + ".name",
                     "duplicate step name " + in_quotes(step.name()) + ", first at " + step_path(known->second));
    }
    if (auto checked = check_step(step, limits); !checked) return within(step_path(at) + ".", checked.failure());
    find_needs(step, index, graph.needs.emplace_back());
    index.has_open_needs.push_back(std::cmp_less(graph.needs.back().size(), step.needs_size()));
    index.is_plain.push_back(is_plain_step(step));
    index.is_finally.push_back(step.is_finally());
    index.has_items.push_back(step.task().has_fan_out());
    index.has_sub_plan.push_back(step.has_sub_plan());
    for (const v1::OutputSpec& output : step.task().outputs()) index.outputs[at].push_back(output.name());
    return {};
  });
  if (!changed) return changed.failure();
  return index;
}

/// Completes the graph that check_steps() has begun, and checks it.
result<void> resolve_needs(plan_steps& steps, const step_index& index, const core_limits& limits, step_graph& graph) {
  const auto count = static_cast<position>(steps.size());
  const auto refuse_need = [&steps](position at, std::size_t need, std::string_view why) {
    return invalid(need_path(at, need), std::string{why} + in_quotes(steps.step(at).needs(static_cast<int>(need))));
  };
  std::vector<position> last_user_plus_1(count);  // of each step: who named it last, to see repetitions in O(1)
  for (position at = 0; at < count; ++at) {
    std::vector<position>& needs = graph.needs[at];
    bool has_unknown_need = false;
    if (index.has_open_needs[at]) {
      const v1::PlanStepSpec& step = steps.step(at);
      find_needs(step, index, needs);
      has_unknown_need = std::cmp_less(needs.size(), step.needs_size());
    }
    for (std::size_t i = 0; i < needs.size(); ++i) {
      if (index.is_finally[needs[i]] != index.is_finally[at])
        return refuse_need(at, i, "`finally` steps and other steps cannot need each other: ");
      if (needs[i] == at) return refuse_need(at, i, "a step cannot need itself: ");
      if (std::exchange(last_user_plus_1[needs[i]], at + 1) == at + 1)
        return refuse_need(at, i, "this step is listed twice: ");
    }
    if (has_unknown_need) return refuse_need(at, needs.size(), "unknown step ");
    graph.edge_count += needs.size();
    if (graph.edge_count > limits.plan_edges_max) {
      return invalid(step_path(at) + ".needs",
                     "a plan can have at most " + std::to_string(limits.plan_edges_max) + " dependencies in total");
    }
  }
  return {};
}

/// Positions in topological order, `finally` steps last; what is missing from it lies on or behind a cycle.
std::vector<position> sort_steps(const step_index& index, const step_graph& graph) {
  const std::size_t count = graph.needs.size();
  const auto rank_of = [&](position at) { return std::uint64_t{at} + (index.is_finally[at] ? count : 0); };
  // Dependents as one array with offsets: two allocations instead of one for each step.
  std::vector<std::uint64_t> first(count + 1);
  for (const auto& needs : graph.needs) {
    for (const position need : needs) ++first[need + 1];
  }
  for (std::size_t i = 0; i < count; ++i) first[i + 1] += first[i];
  std::vector<position> dependents(graph.edge_count);
  std::vector<std::uint64_t> fill(first.begin(), first.end() - 1);
  std::vector<std::size_t> unmet(count);
  std::priority_queue<std::uint64_t, std::vector<std::uint64_t>, std::greater<>> ready;  // ranks
  for (position at = 0; at < count; ++at) {
    for (const position need : graph.needs[at]) dependents[fill[need]++] = at;
    unmet[at] = graph.needs[at].size();
    if (unmet[at] == 0) ready.push(rank_of(at));
  }
  std::vector<position> order;
  order.reserve(count);
  while (!ready.empty()) {
    const auto at = static_cast<position>(ready.top() % count);
    ready.pop();
    order.push_back(at);
    for (std::uint64_t i = first[at]; i < first[at + 1]; ++i) {
      if (--unmet[dependents[i]] == 0) ready.push(rank_of(dependents[i]));
    }
  }
  return order;
}

/// Steps of one cycle, each needs the next and the last needs the first; starts at the smallest position.
std::vector<position> find_cycle(const step_graph& graph, const std::vector<position>& order) {
  std::vector<bool> is_sorted(graph.needs.size());
  for (const position at : order) is_sorted[at] = true;
  const auto start = std::find(is_sorted.begin(), is_sorted.end(), false);
  // Each unsorted step has an unsorted need: following them must come back to a step seen before.
  std::vector<std::size_t> seen_plus_1(graph.needs.size());
  std::vector<position> walk;
  auto at = static_cast<position>(start - is_sorted.begin());
  while (seen_plus_1[at] == 0) {
    walk.push_back(at);
    seen_plus_1[at] = walk.size();
    at = *std::find_if(graph.needs[at].begin(), graph.needs[at].end(), [&](position need) { return !is_sorted[need]; });
  }
  walk.erase(walk.begin(), walk.begin() + static_cast<std::ptrdiff_t>(seen_plus_1[at] - 1));
  std::rotate(walk.begin(), std::min_element(walk.begin(), walk.end()), walk.end());
  return walk;
}

error name_cycle(const plan_steps& steps, const step_graph& graph, const std::vector<position>& cycle) {
  const auto name = [&](position at) { return std::string{steps.name(at)}; };
  std::string text;
  for (std::size_t i = 0; i < cycle.size() && i < cycle_names_max; ++i) text += name(cycle[i]) + " -> ";
  if (cycle.size() > cycle_names_max) {
    text += "... (" + std::to_string(cycle.size() - cycle_names_max) + " more) -> ";
  }
  text += name(cycle.front());
  const auto& needs = graph.needs[cycle.front()];
  const auto need = std::find(needs.begin(), needs.end(), cycle[1 % cycle.size()]) - needs.begin();
  return invalid(need_path(cycle.front(), static_cast<std::size_t>(need)), "steps need each other in a cycle: " + text);
}

/// Checks everything but the values of parameters.
result<sorted_steps> check_all(plan_steps& steps, const core_limits& limits) {
  if (auto checked = check_head(steps.head(), limits); !checked) return checked.failure();
  if (auto checked = check_count(steps.size(), limits); !checked) return checked.failure();
  step_graph graph;
  const auto index = check_steps(steps, limits, graph);
  if (!index) return index.failure();
  if (auto resolved = resolve_needs(steps, *index, limits, graph); !resolved) return resolved.failure();
  std::vector<position> order = sort_steps(*index, graph);
  if (order.size() < graph.needs.size()) return name_cycle(steps, graph, find_cycle(graph, order));
  if (auto checked = check_parameters(steps.head(), limits); !checked) return checked.failure();
  if (auto checked = check_expressions({steps, *index, graph.needs, order}); !checked) return checked.failure();
  if (auto checked = check_joins({steps, *index, graph.needs, order}); !checked) return checked.failure();
  if (auto made = make_steps_strict(steps, limits); !made) return made.failure();
  return sorted_steps{std::move(graph), std::move(order), index->is_finally, index->has_sub_plan};
}

/// By position: whether a target needs the step, or is it. `finally` steps always run.
result<std::vector<bool>> find_targeted(const plan_steps& steps, const sorted_steps& sorted) {
  const v1::PlanDocument& document = steps.head();
  const step_graph& graph = sorted.graph;
  std::vector<bool> is_targeted(graph.needs.size(), document.targets().empty());
  if (document.targets().empty()) return is_targeted;
  std::unordered_map<std::string_view, position> positions;
  std::vector<std::string> names;
  for (position at = 0; at < graph.needs.size(); ++at) {
    is_targeted[at] = sorted.is_finally[at];
    positions.emplace(steps.name(at), at);
  }
  std::vector<position> open;
  for (int i = 0; i < document.targets_size(); ++i) {
    const auto found = positions.find(document.targets(i));
    if (found == positions.end()) {
      for (const auto& [name, at] : positions) names.emplace_back(name);
      return invalid("targets" + index_path(i),
                     "there is no step " + in_quotes(document.targets(i)) + did_you_mean(document.targets(i), names));
    }
    if (is_targeted[found->second])
      return invalid("targets" + index_path(i),
                     in_quotes(document.targets(i)) + " is a `finally` step, which always runs and cannot be a target");
    open.push_back(found->second);
  }
  while (!open.empty()) {
    const position at = open.back();
    open.pop_back();
    if (is_targeted[at]) continue;
    is_targeted[at] = true;
    open.insert(open.end(), graph.needs[at].begin(), graph.needs[at].end());
  }
  return is_targeted;
}

}  // namespace

result<void> check_head(const v1::PlanDocument& document, const core_limits& limits) {
  const auto is_old = [](const v1::Label& one) { return one.key() == old_label_key && one.value() == old_label_value; };
  if (std::ranges::any_of(document.labels(), is_old)) {
    return error{errc::failed_precondition,
                 "this plan was stored before release 2.0, whose rules could give another result. Check it against "
                 "docs/upgrade/2.0.md. Then remove its label hive.rules, or give its file again. For a schedule, run "
                 "hivectl schedule update --plan FILE",
                 "labels"};
  }
  if (!document.name().empty()) {
    if (auto checked = check_name(document.name(), limits.name_bytes_max, "name"); !checked) return checked;
  }
  if (!v1::FailurePolicy_IsValid(document.failure_policy())) {
    return invalid("failure_policy", "unknown value " + std::to_string(static_cast<int>(document.failure_policy())));
  }
  v1::TaskSpec held;
  *held.mutable_limits() = document.limits();
  *held.mutable_labels() = document.labels();
  held.set_type("plan");
  if (auto checked = normalize_spec(held, limits, {}); !checked) return checked;
  if (document.description().size() > description_bytes_max)
    return invalid("description", "is longer than " + std::to_string(description_bytes_max) + " bytes");
  if (auto wrong = check_plan_outputs(document, limits)) return *wrong;
  if (auto checked = check_duration(document.finally_timeout_ms(), "finally_timeout_ms"); !checked) return checked;
  return check_duration(document.deadline_ms(), "deadline_ms");
}

result<void> check_step(v1::PlanStepSpec& step, const core_limits& limits) {
  if (auto checked = check_name(step.name(), limits.name_bytes_max, "name"); !checked) return checked;
  if (auto wrong = step.has_sub_plan() ? check_sub_plan_step(step) : std::nullopt) return *wrong;
  if (auto wrong = check_no_work(step)) return *wrong;
  v1::TaskSpec& task = *step.mutable_task();
  choose_attempts(*task.mutable_retry(), limits);
  if (auto checked = normalize_spec(task, limits, {}); !checked) return within("task.", checked.failure());
  if (auto checked = take_context_labels(task, limits, {}); !checked) return within("task.", checked.failure());
  if (auto wrong = check_rules(step)) return *wrong;
  if (!task.idempotency_key().empty()) {
    return invalid("task.idempotency_key", "a step cannot have an idempotency key; set it on the plan");
  }
  if (task.has_unique()) return invalid("task.unique", "a step cannot have a unique key");
  if (task.has_retention()) return invalid("task.retention", "a step is purged with its plan; set it on the plan");
  if (static_cast<std::uint64_t>(step.needs_size()) > limits.step_needs_max) {
    return invalid("needs", "at most " + std::to_string(limits.step_needs_max) + " needs, got " +
                                std::to_string(step.needs_size()));
  }
  return {};
}

result<void> check_plan(const packed_plan& plan, const core_limits& limits) {
  plan_steps steps{plan};
  const auto sorted = check_all(steps, limits);
  return sorted ? result<void>{} : sorted.failure();
}

result<checked_plan> check_document(plan_steps& steps, const core_limits& limits) {
  auto sorted = check_all(steps, limits);
  if (!sorted) return sorted.failure();
  steps.drop_earlier_versions();
  auto arguments = resolve_arguments(steps.head(), limits);
  if (!arguments) return arguments.failure();
  auto is_targeted = find_targeted(steps, *sorted);
  if (!is_targeted) return is_targeted.failure();
  return checked_plan{std::move(sorted->graph.needs), sorted->graph.edge_count,        std::move(sorted->order),
                      *std::move(is_targeted),        std::move(sorted->has_sub_plan), *std::move(arguments)};
}

validated_plan unpack_plan(plan_steps& steps, checked_plan checked) {
  const std::vector<position>& order = checked.order;
  std::vector<position> index_of(order.size());
  for (position index = 0; index < order.size(); ++index) index_of[order[index]] = index;
  validated_plan plan;
  plan.edge_count = checked.edge_count;
  plan.arguments = std::move(checked.arguments.json);
  plan.number_spellings = std::move(checked.arguments.number_spellings);
  plan.steps.resize(order.size());
  for (position index = 0; index < order.size(); ++index) {
    const position at = order[index];
    v1::PlanStepSpec& from = steps.step(at);
    v1::PlanStep& step = *plan.steps[index].mutable_step();
    if (has_rules(from)) step = rules_of(from);
    add_zone_offsets(step);
    step.set_needs_no_worker(is_no_work(from));
    step.set_is_left_out(!checked.is_targeted[at]);
    step.set_name(std::move(*from.mutable_name()));
    step.set_position(at);
    std::vector<position>& needs = checked.needs[at];
    for (position& need : needs) need = index_of[need];
    // Ascending: the state machine proves that there are no repetitions without a set.
    std::sort(needs.begin(), needs.end());
    step.mutable_needs()->Add(needs.begin(), needs.end());
    plan.steps[index].set_allocated_task(from.release_task());
  }
  return plan;
}

result<validated_plan> validate_document(v1::PlanDocument&& document, const core_limits& limits) {
  plan_steps steps{document};
  auto checked = check_document(steps, limits);
  if (!checked) return checked.failure();
  return unpack_plan(steps, *std::move(checked));
}

}  // namespace hive::core
