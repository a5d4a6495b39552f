#pragma once

#include <optional>
#include <vector>

#include "core/plans/plan_record.hpp"

/// Internal to core: what the plan rules and the rules of sub-plans share.
namespace hive::core {

/// The plan's steps and items that run a sub-plan, from the task `from` on.
std::vector<task_id> read_running_sub_plans(const context& on, plan_id plan, std::uint64_t from, std::size_t count_max);

/// The plan's state is about to change, or to be set again: its running sub-plans follow with the next ticks.
void tell_sub_plans(context& on, const plan_record& plan);

/// Stores the result of a sub-plan that has no `result`: the outputs of the steps that no other step needs.
void put_default_result(context& on, const plan_record& plan, v1::TaskStatus& parent);
/// Adds the plan's `outputs` to the result of its parent task.
result<void> put_plan_outputs(context& on, const plan_record& plan, v1::TaskStatus& parent);
/// If the step runs a sub-plan, lists that plan's `outputs` in `spec`, each with its name as its path.
void add_sub_plan_outputs(const context& on, const v1::TaskStatus& step, v1::TaskSpec& spec);
/// Gives `to` the result of `from`, with its files. Does not store the status.
void copy_result(context& on, task_id from, task_id to, v1::TaskStatus& status);
/// The same for a step and its sub-plan. Fails if an output names no stored file, which level 20 did not check.
result<void> take_sub_plan_result(context& on, plan_id from, task_id to, v1::TaskStatus& status);

/// Removes the limits that enclosing plans hold from those that a sub-plan or one of its steps asks for.
void leave_out_outer_limits(const v1::PlanSpec& plan, google::protobuf::RepeatedPtrField<v1::LimitUse>& asked);

/// [stores the step] Does the next part of creating or retrying the sub-plan of a running step, and arms a timer for
/// the rest. After a failure, nothing of a new sub-plan is left.
result<void> start_sub_plan(context& on, const plan_record& outer, task_id id, v1::TaskStatus& status);

}  // namespace hive::core
