#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/records/step_end.hpp"
#include "core/scope/ancestor_stops.hpp"
#include "core/state/machine_state.hpp"

/// Internal to core: the stored record of a plan, and what follows from it without changing any task.
///
/// A rule loads a plan_record, changes it and stores it. In between, it must not call a rule that stores the same plan,
/// which store_plan() asserts. Use end_step in place of finish_task and on_step_ended.
namespace hive::core {

/// Arms the timer that compares a step with its sub-plan, or purges a sub-plan that its step has dropped.
inline void look_again(context& on, std::uint64_t id) { arm_timer(on, on.now, timer_kind::sub_plan, id); }

/// What a step does to its plan that ends while others are being released, or looked at by a sweep: settle() sees to it
/// when that is done.
struct plan_strike {
  v1::PlanEnd end = v1::PLAN_END_UNSPECIFIED;  // unspecified: the step was bad, and the plan is fail_fast
  stored_text text;
};

struct plan_record {
  plan_id id;
  v1::PlanSpec spec;
  v1::PlanStatus status;
  // Of the command under way; not stored.
  std::size_t read_at = 0;  // undo_log::mark() when `status` was last read or stored
  std::optional<plan_strike> strike = {};
  std::uint64_t work_counted = 0;       // of context::work_done, as rows of releases and sweeps
  mutable bool is_clear_above = false;  // stop_above() has found no cancel or pause on its way
};

/// nullopt if there is none; broken_invariant if one of its rows is missing.
std::optional<plan_record> load_plan(const context& on, plan_id id);
/// Writes the status row; the spec never changes once the plan is visible.
void store_plan(context& on, plan_record& plan);

constexpr bool is_final(v1::PlanState state) {
  return state == v1::PLAN_STATE_COMPLETED || state == v1::PLAN_STATE_FAILED || state == v1::PLAN_STATE_CANCELED;
}
/// Steps that become ready go on (or are parked) in these states. In others only those that run after a failure or a
/// cancel do (may_still_run).
constexpr bool is_releasing(v1::PlanState state) {
  return state == v1::PLAN_STATE_RUNNING || state == v1::PLAN_STATE_PAUSED;
}
/// "running", for messages.
std::string to_string(v1::PlanState state);
/// True for plans that clients may not see: staged, or on their way out.
bool is_hidden(const plan_record& plan);
error no_such_plan(plan_id id);

// Keys of the plan's tables.
inline key plan_key(plan_id plan) { return key{}.u64(plan.value); }
inline key step_key(plan_id plan, std::uint32_t index) { return key{}.u64(plan.value).u32(index); }
inline key step_name_key(plan_id plan, std::string_view name) { return key{}.u64(plan.value).bytes(name); }
inline key edge_key(plan_id plan, std::uint32_t from, std::uint32_t to) {
  return key{}.u64(plan.value).u32(from).u32(to);
}

/// Step i of a plan is the task first_step_task_id + i.
inline task_id step_task(const plan_record& plan, std::uint32_t index) {
  return task_id{plan.spec.first_step_task_id() + index};
}
/// Throws broken_invariant if it is not there.
v1::TaskStatus require_step(const context& on, task_id id);
v1::PlanStep require_plan_step(const context& on, plan_id plan, std::uint32_t index);

/// ok, with the plan's id, first step and size.
v1::Outcome accept_plan(const plan_record& plan, bool is_replay = false);
/// Moves the plan's counters and sets the state. A staged plan is not counted.
void set_plan_state(context& on, plan_record& plan, v1::PlanState to);
void emit_plan(context& on, event_name name, const plan_record& plan, const stored_text& message = {});

// ---- steps ----------------------------------------------------------------------------------

/// A step that has ended, as its dependents see it.
struct ended_step {
  std::uint32_t index = 0;
  need_end end = need_end::bad;
  bool is_completed = false;
  std::int64_t path_ms = 0;          // longest chain of run times up to its end
  std::uint32_t path_steps = 0;      // steps of that chain, with this one
  std::uint32_t next_dependent = 0;  // dependents below this have been released
  bool is_unapproved = false;        // skipped because an approval was not given
};
/// Whether the chain up to this step's end is longer than one of so much time and so many steps (0: of none at all).
bool is_longer(const ended_step& ended, std::int64_t path_ms, std::uint32_t path_steps);

/// Counts a step that is final now, or was final and is not any more: `status` is the one in which it is, or was.
void count_final_step(context& on, plan_record& plan, const v1::TaskStatus& status, bool is_revived);
/// "step NAME failed: DETAIL", as the reason why a plan fails.
stored_text describe_step_end(const std::string& name, const v1::TaskStatus& status, const stored_text& detail);
/// Notes what a step does to its plan; an early end goes before the failure of another step.
void strike_plan(plan_record& plan, plan_strike how);
/// Whether a strike is noted that will change what becomes of the other steps.
bool is_struck(const plan_record& plan);
/// The plan's longest chain of run times may end with this step.
void note_path(plan_record& plan, const ended_step& ended);
/// Runs when all others have ended, whatever became of them.
bool is_finally(const plan_record& plan, std::uint32_t index);
/// Whether the plan lets this step run, on its way to its end too.
bool may_still_run(const plan_record& plan, const v1::TaskStatus& status);
/// Why the steps of a canceling plan are canceled: somebody wished it, its time is over, or a step has ended it.
v1::Reason cancel_reason_of(const plan_record& plan);

/// The first steps of the plan that have a row in such a table, at most `count_max`.
std::vector<std::uint32_t> read_held_back(const context& on, const plan_record& plan, table where,
                                          std::uint64_t count_max);

// ---- plan -----------------------------------------------------------------------------------

/// True if the step's plan is still staged: clients must not see it (not_found).
bool is_staged_step(const context& on, const v1::TaskStatus& status);

/// The plan's steps and items that run a sub-plan, from the task `from` on.
std::vector<task_id> read_running_sub_plans(const context& on, plan_id plan, std::uint64_t from, std::size_t count_max);

/// The plan's state is about to change, or to be set again: its running sub-plans follow with the next ticks.
void tell_sub_plans(context& on, const plan_record& plan);

/// failed_precondition: a sub-plan can be `done` ("canceled") only through the step that runs it.
error belongs_to_step(const context& on, plan_id sub_plan, std::string_view done);

/// What keeps steps of this plan from starting, apart from the plan's own state.
ancestor_stop stop_above(const context& on, const plan_record& plan);
/// The same for one step or item. A durable function that has begun is never held.
ancestor_stop stop_above(const context& on, const plan_record& plan, const v1::TaskStatus& step);

/// Arms the timer that releases what was held in this plan, or in this array that is no step.
void arm_ancestor_check(context& on, task_id id);

}  // namespace hive::core
