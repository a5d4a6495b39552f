#pragma once

#include <exception>
#include <utility>

#include "core/state/machine_state.hpp"

namespace hive::core {

/// Names the task that a rule works on for the lifetime of this object. If the rule throws meanwhile, that task fails
/// with an internal error. Use it in a loop over unrelated tasks, so that one of them cannot block the others.
class working_on {
 public:
  working_on(context& on, task_id task) : state_(on.state), outer_(std::exchange(on.state.task_at_work, task)) {}
  ~working_on() {
    if (std::uncaught_exceptions() == 0) state_.task_at_work = outer_;
  }
  working_on(const working_on&) = delete;
  working_on(working_on&&) = delete;
  working_on& operator=(const working_on&) = delete;
  working_on& operator=(working_on&&) = delete;

 private:
  machine_state& state_;
  task_id outer_;
};

}  // namespace hive::core
