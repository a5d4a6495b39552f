#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <string_view>
#include <vector>

#include "core/state/plan_record.hpp"
#include "core/tasks/task_transitions.hpp"

/// Internal to core: changes to a plan_record that the caller has loaded, and stores afterwards.
namespace hive::core {

/// Removes the timer that would drop a staged plan.
void disarm_upload(context& on, const plan_record& plan);

/// admit_step for an active function.
bool admit_function(context& on, task_id id, v1::TaskStatus& status);

/// Stores the result of a sub-plan that has no `result`: the outputs of the steps that no other step needs.
void put_default_result(context& on, const plan_record& plan, v1::TaskStatus& parent);
/// Adds the plan's `outputs` to the result of its parent task. A failed plan has only those from arrays of sub-plans.
result<void> put_plan_outputs(context& on, const plan_record& plan, v1::TaskStatus& parent);
/// Gives `to` the result of `from`, with its files. Does not store the status.
void copy_result(context& on, task_id from, task_id to, v1::TaskStatus& status);
/// The same for a step and its sub-plan. Fails if an output names no stored file, which release 1.1.0 did not check.
result<void> take_sub_plan_result(context& on, plan_id from, task_id to, v1::TaskStatus& status);

ended_step ended_from(const v1::TaskStatus& status);
/// The longest chain that ends before this step goes over `need`.
void set_path(v1::TaskStatus& status, const ended_step& need);
/// Ends a step of this plan: end_task, counts, parked row. Does not look at dependents.
void end_step(context& on, plan_record& plan, std::uint32_t index, v1::TaskStatus& status, const ending& how);
/// Ends a step that waits and may not start any more, because its plan is failing or canceling. One that waited for
/// another attempt when fail_fast struck has failed, with its own error.
void end_unwanted_step(context& on, plan_record& plan, std::uint32_t index, v1::TaskStatus& status);

/// All needs of a blocked step have ended: the one place that says what becomes of it. It begins, or it ends, and then
/// stands behind the others in `ended`.
void decide_step(context& on, plan_record& plan, std::uint32_t index, v1::TaskStatus& status,
                 std::deque<ended_step>& ended);
/// Timer `ready` of a step that decide_step() or admit_array() has postponed. False if the task is no such step.
bool resume_postponed_step(context& on, v1::TaskStatus& status);
/// Whether the plan releases no steps for now. A plan without rules copies nothing, and one that is ending must end.
inline bool waits_for_space(const context& on, const plan_record& plan) {
  return on.is_space_short && plan.status.has_rules() && is_releasing(plan.status.state()) &&
         !plan.status.is_finishing();
}
/// Whether `cancel --all` can still skip something: cleanup steps, or a result that waits for space.
inline bool can_cut_short(const plan_record& plan) {
  const bool has_result = !plan.spec.result().empty();
  return (plan.status.has_rules() || has_result) && !plan.status.is_cut_short();
}
/// A step that was decided to run: queued, scheduled by its not_before, or parked while the plan is paused. Without a
/// worker to ask for it waits, or is done at once.
void begin_step(context& on, plan_record& plan, std::uint32_t index, v1::TaskStatus& status,
                std::deque<ended_step>& ended);
/// The next round of a step that is repeated: its fields get their values anew, then as begin_step.
void begin_round(context& on, plan_record& plan, v1::TaskStatus& status, std::deque<ended_step>& ended);
/// A step that could run waits, blocked for `reason`, with a row in `where`: plan_parked until the plan is resumed,
/// plan_waiting until there is a place.
void hold_back(context& on, const plan_record& plan, std::uint32_t index, v1::TaskStatus& status, v1::Reason reason,
               table where);
/// How a need has ended, for what becomes of the step.
void note_need(const plan_record& plan, v1::TaskStatus& status, const ended_step& need);
/// The work of expressions since it was asked last, as rows of a sweep.
std::uint64_t take_rows_evaluated(const context& on, plan_record& plan);
/// Fills `batch` with the next dependents of `from`, at most `count_max`; true if there are more.
bool read_dependents(const context& on, const plan_record& plan, const ended_step& from, std::uint32_t count_max,
                     std::vector<std::uint32_t>& batch);
/// Tells the dependents of these steps, and of those skipped on the way; at most limits.release_steps_max
/// rows, the rest by timers of kind release. The work of expressions counts as rows, too.
void release_dependents(context& on, plan_record& plan, std::deque<ended_step> ended);
/// Arms the timer that tells the dependents of the step `from`, beginning at the index `next`, and settles the plan.
void release_later(context& on, plan_record& plan, std::int64_t due_unix_ms, std::uint32_t from, std::uint32_t next);

/// fail_fast: nothing new starts. Runs the first chunk of the sweep.
void begin_failing(context& on, plan_record& plan, v1::Reason reason, const stored_text& text);
/// Steps that wait end canceled, held ones are asked to stop. Runs the first chunk of the sweep.
void begin_canceling(context& on, plan_record& plan, v1::Reason reason, const stored_text& text);
/// Starts a walk over the steps in place of the one under way and does its first chunk.
void start_sweep(context& on, plan_record& plan, v1::PlanStatus::Sweep sweep);
/// One chunk of the sweep under way (limits.sweep_steps_max), which may lead to the next sweep; the
/// rest by a timer of kind plan_sweep. Not for DROP and PURGE.
void run_sweep(context& on, plan_record& plan);
/// Does what steps that have ended do to their plan; lets `finally` steps go when all others are final; ends the plan
/// and its parent if every step is final and nothing is under way.
void settle(context& on, plan_record& plan);
/// One chunk of DROP or PURGE. Stores the plan, or erases it with the last row.
void run_erasure(context& on, plan_record& plan);
/// The plan starts, for the first time or again: its deadline counts from now.
void arm_deadline(context& on, plan_record& plan);
/// Takes a final plan out of its final state, for a retry. The caller has retaken the parent's unique key, and stores
/// the plan. Returns false if the plan has to wait for its limits.
bool reopen_plan(context& on, plan_record& plan, v1::TaskStatus& parent, const stored_text& message);
/// Pauses, resumes, cancels or retries the plan, and stores it. Unlike the command, this may change any sub-plan.
v1::Outcome control_plan(context& on, plan_record& plan, v1::ControlPlan::Action action, const stored_text& message);
/// A staged plan goes: its upload timer first, then its rows in chunks.
void drop_staged(context& on, plan_record& plan);

/// The plan's parent: present, no step, not held by a worker, no plan of its own, not final; else why not.
std::optional<error> check_parent(const context& on, task_id parent);
/// [stores] The parent runs as long as its plan.
void adopt_parent(context& on, task_id parent, v1::TaskStatus& status);

}  // namespace hive::core
