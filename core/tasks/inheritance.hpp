#pragma once

#include "hive/v1/task.pb.h"

/// Internal to core: what a child or a sub-plan takes over from the task that starts it.
namespace hive::core {

/// The differences between the tasks that inherit.
struct inheritance {
  bool takes_priority = true;   // False if the task has asked for priority 0, which otherwise means "not set".
  bool takes_queue = false;     // A sub-plan runs in its step's queue. A function's call names its own.
  bool takes_fairness = false;  // False for the task that stands for a whole plan, which no worker runs.
  bool keeps_own_trace = true;  // False for the steps of a sub-plan, whose document is shared by many runs.
};

/// Fills in what `task` does not set itself.
inline void inherit(const v1::TaskSpec& from, const inheritance& what, v1::TaskSpec& task) {
  if (what.takes_priority && task.priority() == 0) task.set_priority(from.priority());
  if (what.takes_queue && task.queue().empty()) task.set_queue(from.queue());
  if (what.takes_fairness && !task.has_fairness() && from.has_fairness()) *task.mutable_fairness() = from.fairness();
  if (what.keeps_own_trace && !task.trace_parent().empty()) return;
  task.set_trace_parent(from.trace_parent());
  task.set_trace_state(from.trace_state());
}

}  // namespace hive::core
