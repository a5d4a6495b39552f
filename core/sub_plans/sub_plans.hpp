#pragma once

#include <cstdint>
#include <string_view>

#include "core/state/machine_state.hpp"

/// Internal to core: steps and items that run another plan, and reruns.
///
/// The sub-plan is an ordinary plan with a parent task of its own. Its step runs without a worker until it has ended.
/// Everything that passes between the two goes through timers, because a rule holds only one plan at a time.
namespace hive::core {

/// Call before ending a task without waiting for its sub-plan, if it runs one. Does not store the status.
void abandon_sub_plan(context& on, task_id id, v1::TaskStatus& status);

/// Timer child_end: the sub-plan of this step or item has ended.
void on_sub_plan_ended(context& on, task_id step);

/// A step or item that throttle_sub_plan() has made wait starts its sub-plan. No plan may be held.
void resume_sub_plan(context& on, task_id step);

/// Timers sub_plan and sub_plan_sweep.
void on_sub_plan_timer(context& on, timer_kind kind, std::uint64_t id, std::string_view value);

v1::Outcome apply_reuse_steps(context& on, const v1::ReuseSteps& command);

}  // namespace hive::core
