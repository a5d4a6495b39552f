#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/machine/machine_state.hpp"
#include "core/records/step_end.hpp"

/// Internal to core: what the plan rules (core/plan_*.cpp) share among themselves.
///
/// Every entry point loads one plan_record, changes it through these verbs and stores it once. In
/// between, nothing may be called that loads and stores the same plan by itself: finish_task and
/// on_step_ended are out, end_step takes their place.
namespace hive::core {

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
  std::optional<plan_strike> strike = {};
  std::uint64_t work_counted = 0;       // of context::work_done, as rows of releases and sweeps
  mutable bool is_clear_above = false;  // stop_above() has found no cancel or pause on its way
};

/// nullopt if there is none; broken_invariant if one of its rows is missing.
std::optional<plan_record> load_plan(const context& on, plan_id id);
/// Writes the status row; the spec never changes once the plan is visible.
void store_plan(context& on, const plan_record& plan);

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
void emit_plan(context& on, std::string_view name, const plan_record& plan, const stored_text& message = {});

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
ended_step ended_from(const v1::TaskStatus& status);
/// Whether the chain up to this step's end is longer than one of so much time and so many steps (0: of none at all).
bool is_longer(const ended_step& ended, std::int64_t path_ms, std::uint32_t path_steps);
/// The longest chain that ends before this step goes over `need`.
void set_path(v1::TaskStatus& status, const ended_step& need);

/// Counts a step that is final now, or was final and is not any more: `status` is the one in which it is, or was.
void count_final_step(context& on, plan_record& plan, const v1::TaskStatus& status, bool is_revived);
/// "step NAME failed: DETAIL", as the reason why a plan fails.
stored_text describe_step_end(const context& on, const std::string& name, const v1::TaskStatus& status,
                              const stored_text& detail);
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
/// Ends a step of this plan: end_task, counts, parked row. Does not look at dependents.
void end_step(context& on, plan_record& plan, std::uint32_t index, v1::TaskStatus& status, const ending& how);
/// Ends a step that waits and may not start any more, because its plan is failing or canceling. One that waited for
/// another attempt when fail_fast struck has failed, with its own error.
void end_unwanted_step(context& on, plan_record& plan, std::uint32_t index, v1::TaskStatus& status);
/// Why the steps of a canceling plan are canceled: somebody wished it, its time is over, or a step has ended it.
v1::Reason cancel_reason_of(const plan_record& plan);

/// All needs of a blocked step have ended: the one place that says what becomes of it. It begins, or it ends, and then
/// stands behind the others in `ended`.
void decide_step(context& on, plan_record& plan, std::uint32_t index, v1::TaskStatus& status,
                 std::deque<ended_step>& ended);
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
/// The first steps of the plan that have a row in such a table, at most `count_max`.
std::vector<std::uint32_t> read_held_back(const context& on, const plan_record& plan, table where,
                                          std::uint64_t count_max);
/// How a need has ended, for what becomes of the step.
void note_need(const context& on, const plan_record& plan, v1::TaskStatus& status, const ended_step& need);
/// The work of expressions since it was asked last, as rows of a sweep.
std::uint64_t take_rows_evaluated(const context& on, plan_record& plan);
/// Fills `batch` with the next dependents of `from`, at most `count_max`; true if there are more.
bool read_dependents(const context& on, const plan_record& plan, const ended_step& from, std::uint32_t count_max,
                     std::vector<std::uint32_t>& batch);
/// Tells the dependents of these steps, and of those skipped on the way; at most limits.release_steps_max
/// rows, the rest by timers of kind release. The work of expressions counts as rows, too.
void release_dependents(context& on, plan_record& plan, std::deque<ended_step> ended);

// ---- plan -----------------------------------------------------------------------------------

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
