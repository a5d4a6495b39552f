#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "core/rerun/stored_plan.hpp"
#include "core/scope/item_lister.hpp"
#include "core/scope/nested_work.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {

/// The needs without outputs that can run again while a cached step still hits.
inline std::set<std::string> needs_that_may_spare(const v1::PlannedStep& planned) {
  const v1::FanOut& fan_out = planned.task().fan_out();
  std::set<std::string> listers{fan_out.items_of().begin(), fan_out.items_of().end()};
  if (const auto lister = find_item_lister(fan_out)) listers.insert(lister->step);
  return listers;
}

/// A process without declared outputs keeps its key when a rerun repeats it, whatever it writes to a shared folder.
/// Returns a warning about the first cached step that could miss such work; empty if there is none.
inline std::string warn_of_unseen_work(const plan_draft& plan, const std::vector<bool>& is_chosen) {
  step_search cached{plan.begin.documents(), [](const v1::PlannedStep& one) { return one.step().is_cached(); }};
  std::vector<const std::string*> writers(plan.steps.size());  // the chosen step whose work each step passes on
  for (std::uint32_t index = 0; index < plan.steps.size(); ++index) {
    const v1::PlannedStep& planned = plan.steps[index];
    const v1::PlanStep& step = planned.step();
    if (step.is_left_out() || step.has_reuse()) continue;
    const std::string* writer = is_chosen[index] && planned.task().type() == "process" ? &step.name() : nullptr;
    // Any other need makes a cached step run.
    const bool is_cached = cached.finds_in(planned);
    const auto referenced = is_cached ? needs_that_may_spare(planned) : std::set<std::string>{};
    for (const std::uint32_t need : step.needs()) {
      if (is_cached && !referenced.contains(plan.steps[need].step().name())) continue;
      if (writer == nullptr) writer = writers[need];
    }
    if (writer != nullptr && !is_chosen[index] && is_cached) {
      return "step " + in_quotes(step.name()) + " can still hit the cache, because " + in_quotes(*writer) +
             " declares no outputs. If it reads that step's work from a shared folder or a database, add --from " +
             step.name();
    }
    if (planned.task().outputs().empty()) writers[index] = writer;
  }
  return {};
}

}  // namespace hive::core
