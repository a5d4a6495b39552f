#include "core/rerun/guarded_steps.hpp"

#include <utility>

#include "core/validation/text_rules.hpp"

namespace hive::core {

guarded_steps::guarded_steps(const plan_draft& plan, std::vector<step_fate> fates, std::int64_t& work_left)
    : plan_(plan),
      fates_(std::move(fates)),
      work_left_(work_left),
      dependents_(fates_.size()),
      changed_behind_(fates_.size()),
      has_new_result_behind_(fates_.size()),
      guarded_by_(fates_.size()) {
  for (std::uint32_t index = 0; index < fates_.size(); ++index) {
    step_fate& fate = fates_[index];
    for (const std::uint32_t need : plan.steps[index].step().needs()) {
      dependents_[need].push_back(index);
      if (fate.is_reused) continue;
      fate.is_changed = fate.is_changed || (fates_[need].is_changed && !fates_[need].is_reused);
      fate.has_new_result = fate.has_new_result || fates_[need].has_new_result;
    }
  }
  for (std::size_t index = fates_.size(); index-- > 0;) {
    const step_fate& fate = fates_[index];
    const v1::PlanStep& step = plan.steps[index].step();
    if (!fate.lost_dependent.empty()) changed_behind_[index] = &fate.lost_dependent;
    const std::string* const changed = fate.is_changed ? &step.name() : changed_behind_[index];
    for (const std::uint32_t need : step.needs()) {
      if (changed != nullptr) changed_behind_[need] = changed;
      if (fate.has_new_result || has_new_result_behind_[index]) has_new_result_behind_[need] = true;
    }
  }
}

std::string guarded_steps::find_change(std::uint32_t approval) {
  if (const std::string* const name = changed_behind_[approval])
    return "it guards " + in_quotes(*name) + ", which has changed";
  if (work_left_ <= 0) return "the plan is too large to check all that it guards";
  return has_new_result_behind_[approval] ? find_new_input(approval) : std::string{};
}

/// The answer allows the guarded steps to run, whatever they produce. Only a new result from elsewhere is a change.
std::string guarded_steps::find_new_input(std::uint32_t approval) {
  const std::uint32_t mark = approval + 1;
  std::vector<std::uint32_t> guarded{approval};
  guarded_by_[approval] = mark;
  for (std::size_t next = 0; next < guarded.size(); ++next) {
    for (const std::uint32_t dependent : dependents_[guarded[next]]) {
      if (std::exchange(guarded_by_[dependent], mark) != mark) guarded.push_back(dependent);
    }
    work_left_ -= plan_.steps[guarded[next]].step().needs_size();
  }
  for (const std::uint32_t index : guarded) {
    if (fates_[index].is_reused) continue;
    const v1::PlanStep& step = plan_.steps[index].step();
    for (const std::uint32_t need : step.needs()) {
      if (guarded_by_[need] == mark || !fates_[need].has_new_result) continue;
      return "it guards " + in_quotes(step.name()) + ", which gets a new result from " +
             in_quotes(plan_.steps[need].step().name());
    }
  }
  return {};
}

}  // namespace hive::core
