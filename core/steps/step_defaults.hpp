#pragma once

#include "hive/v1/plan.pb.h"

namespace hive::core {

/// Whether a step gets its queue's default retry policy and timeouts: it needs a worker, and no expression sets its
/// queue.
inline bool takes_queue_defaults(const v1::PlanStepSpec& step) {
  const bool is_work = !step.task().type().empty() || !step.placement().type().empty();
  return is_work && step.placement().queue().empty();
}

}  // namespace hive::core
