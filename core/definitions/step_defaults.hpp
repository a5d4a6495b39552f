#pragma once

#include <functional>

#include "hive/v1/plan.pb.h"

namespace hive::core {

/// Whether a step gets its queue's default retry policy and timeouts: it needs a worker, and no expression sets its
/// queue.
inline bool takes_queue_defaults(const v1::PlanStepSpec& step) {
  const bool is_work = !step.task().type().empty() || !step.placement().type().empty();
  return is_work && step.placement().queue().empty();
}

/// Calls `visit` with each step's task that takes its queue's defaults, and with that task as the client wrote it.
inline void for_each_defaulted_step(const v1::PlanDocument& document, v1::CreatePlan& plan,
                                    const std::function<void(v1::TaskSpec&, const v1::TaskSpec& written)>& visit) {
  for (v1::PlannedStep& planned : *plan.mutable_steps()) {
    const std::uint32_t position = planned.step().position();
    if (position >= static_cast<std::uint32_t>(document.steps_size())) continue;
    const v1::PlanStepSpec& written = document.steps(static_cast<int>(position));
    if (takes_queue_defaults(written)) visit(*planned.mutable_task(), written.task());
  }
}

/// Takes all defaults out of the task again. `asked`: a message with the client's retry policy and timeouts.
template <class Policies>
void restore_policies(v1::TaskSpec& task, const Policies& asked) {
  task.clear_retry();
  task.clear_timeouts();
  if (asked.retry().ByteSizeLong() != 0) *task.mutable_retry() = asked.retry();
  if (asked.timeouts().ByteSizeLong() != 0) *task.mutable_timeouts() = asked.timeouts();
}

}  // namespace hive::core
