#include "plan_files/plan_checks.hpp"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "base/nearest_name.hpp"

namespace hive::plan_files {
namespace {

using index_by_name = std::unordered_map<std::string_view, int>;

constexpr std::size_t cycle_names_shown_max = 20;
constexpr std::size_t suggestion_steps_max = 10'000;

/// Lists of step numbers, one a step, in one piece of memory.
class step_lists {
 public:
  step_lists() = default;
  /// `ends`: where each list ends in `steps`.
  step_lists(std::vector<int> steps, std::vector<std::size_t> ends)
      : steps_(std::move(steps)), ends_(std::move(ends)) {}

  void end_list() { ends_.push_back(steps_.size()); }
  void add(int step) { steps_.push_back(step); }
  [[nodiscard]] std::span<const int> of(std::size_t step) const {
    const std::size_t begin = step == 0 ? 0 : ends_[step - 1];
    return std::span{steps_}.subspan(begin, ends_[step] - begin);
  }
  [[nodiscard]] std::size_t size() const { return ends_.size(); }
  [[nodiscard]] std::size_t total() const { return steps_.size(); }

 private:
  std::vector<int> steps_;
  std::vector<std::size_t> ends_;
};

bool index_names(const packed_plan& plan, index_by_name& indices, graph_fault& fault) {
  indices.reserve(plan.size());
  for (std::size_t i = 0; i < plan.size(); ++i) {
    const auto [first, is_new] = indices.emplace(plan.name(i), static_cast<int>(i));
    if (is_new) continue;
    fault = {
        static_cast<int>(i), -1,
        "the name '" + std::string{first->first} + "' is already used by steps[" + std::to_string(first->second) + "]"};
    return false;
  }
  return true;
}

std::string unknown_need(const packed_plan& plan, std::size_t step, const std::string& name) {
  std::vector<std::string> names;
  for (std::size_t i = 0; i < std::min(plan.size(), suggestion_steps_max); ++i) {
    if (i != step) names.emplace_back(plan.name(i));
  }
  return "there is no step '" + name + "'" + did_you_mean(name, names);
}

bool resolve_needs(const packed_plan& plan, const index_by_name& indices, step_lists& needs, graph_fault& fault) {
  std::vector<int> last_seen(plan.size(), -1);
  v1::PlanStepSpec step;
  for (std::size_t i = 0; i < plan.size(); ++i) {
    const int self = static_cast<int>(i);
    plan.read_step(i, step);
    for (int k = 0; k < step.needs_size(); ++k) {
      const auto found = indices.find(step.needs(k));
      if (found == indices.end()) {
        fault = {self, k, unknown_need(plan, i, step.needs(k))};
        return false;
      }
      int& seen = last_seen[static_cast<std::size_t>(found->second)];
      if (found->second == self || seen == self) {
        fault = {self, k,
                 found->second == self ? "a step cannot need itself" : "'" + step.needs(k) + "' is needed twice"};
        return false;
      }
      seen = self;
      needs.add(found->second);
    }
    needs.end_list();
  }
  return true;
}

/// Who needs each step.
step_lists dependents_of(const step_lists& needs) {
  std::vector<std::size_t> next(needs.size() + 1);
  for (std::size_t i = 0; i < needs.size(); ++i) {
    for (const int needed : needs.of(i)) ++next[static_cast<std::size_t>(needed) + 1];
  }
  for (std::size_t i = 1; i < next.size(); ++i) next[i] += next[i - 1];
  std::vector<int> placed(needs.total());
  std::vector<std::size_t> ends{next.begin() + 1, next.end()};
  for (std::size_t i = 0; i < needs.size(); ++i) {
    for (const int needed : needs.of(i)) placed[next[static_cast<std::size_t>(needed)]++] = static_cast<int>(i);
  }
  return {std::move(placed), std::move(ends)};
}

/// Kahn's algorithm; what is left over holds a cycle, which walking along unfinished needs must meet.
bool find_cycle(const packed_plan& plan, const step_lists& needs, graph_fault& fault) {
  const std::size_t count = needs.size();
  const step_lists dependents = dependents_of(needs);
  std::vector<std::uint32_t> unmet(count);
  std::vector<int> ready;
  for (std::size_t i = 0; i < count; ++i) {
    unmet[i] = static_cast<std::uint32_t>(needs.of(i).size());
    if (unmet[i] == 0) ready.push_back(static_cast<int>(i));
  }
  std::size_t finished = 0;
  while (!ready.empty()) {
    const auto step = static_cast<std::size_t>(ready.back());
    ready.pop_back();
    ++finished;
    for (const int dependent : dependents.of(step)) {
      if (--unmet[static_cast<std::size_t>(dependent)] == 0) ready.push_back(dependent);
    }
  }
  if (finished == count) return false;

  std::vector<int> place(count, -1);
  std::vector<int> walk;
  int step = static_cast<int>(std::find_if(unmet.begin(), unmet.end(), [](auto n) { return n > 0; }) - unmet.begin());
  while (place[static_cast<std::size_t>(step)] < 0) {
    place[static_cast<std::size_t>(step)] = static_cast<int>(walk.size());
    walk.push_back(step);
    const auto from = needs.of(static_cast<std::size_t>(step));
    step = *std::find_if(from.begin(), from.end(), [&](int need) { return unmet[static_cast<std::size_t>(need)] > 0; });
  }
  walk.erase(walk.begin(), walk.begin() + place[static_cast<std::size_t>(step)]);
  const auto name = [&](int at) { return std::string{plan.name(static_cast<std::size_t>(at))}; };
  std::string names;
  for (std::size_t i = 0; i < walk.size() && i < cycle_names_shown_max; ++i) names += name(walk[i]) + " -> ";
  if (walk.size() > cycle_names_shown_max) names += "... (" + std::to_string(walk.size()) + " steps) -> ";
  fault = {walk.front(), -1, "the needs form a cycle: " + names + name(walk.front())};
  return true;
}

}  // namespace

bool check_graph(const packed_plan& plan, graph_fault& fault) {
  step_lists needs;
  {
    index_by_name indices;
    if (!index_names(plan, indices, fault)) return false;
    if (!resolve_needs(plan, indices, needs, fault)) return false;
  }
  return !find_cycle(plan, needs, fault);
}

}  // namespace hive::plan_files
