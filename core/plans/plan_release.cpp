#include <algorithm>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/files/cache_warnings.hpp"
#include "core/journal/journal.hpp"
#include "core/plans/fingerprint_rules.hpp"
#include "core/plans/places.hpp"
#include "core/plans/plan_changes.hpp"
#include "core/plans/plan_rules.hpp"
#include "core/records/record_reader.hpp"
#include "core/scope/fingerprints.hpp"
#include "core/state/plan_record.hpp"
#include "core/state/row_budget.hpp"

namespace hive::core {
namespace {

/// One command evaluates at most a million units over all steps: as many as its rows together.
constexpr std::uint64_t work_a_row = 500;

void release_one(context& on, plan_record& plan, const ended_step& from, std::uint32_t to,
                 std::deque<ended_step>& ended) {
  const task_id id = step_task(plan, to);
  v1::TaskStatus status = require_step(on, id);
  // It may have been canceled by hand meanwhile, and even readmitted.
  if (status.state() != v1::TASK_STATE_BLOCKED || status.reason() != v1::REASON_DEPENDENCIES) return;
  if (status.unmet_needs() == 0) {
    throw broken_invariant{"step " + hive::to_string(id) + " was released more often than it has needs"};
  }
  status.set_unmet_needs(status.unmet_needs() - 1);
  note_need(plan, status, from);
  if (from.is_completed && is_longer(from, status.path_ms(), status.path_steps())) {
    set_path(status, from);
  }
  if (status.unmet_needs() > 0) {
    status.set_updated_unix_ms(on.now);  // spares store_status() a copy
    store_status(on, id, status);
  } else {
    decide_step(on, plan, to, status, ended);
  }
}

/// It was marked so, and does not know yet.
bool is_ended_early(const plan_record& plan) {
  return plan.status.early_end() != v1::PLAN_END_UNSPECIFIED && plan.status.reason() != v1::REASON_PLAN_ENDED_EARLY;
}

/// `ended`: the step, or one of its items.
void strike_with_exit_rule(const context& on, plan_record& plan, const v1::TaskStatus& ended) {
  const std::string name = require_plan_step(on, plan.id, ended.step_index()).name();
  const stored_text text = hive_text("step " + name + " has ended the plan: ", "step=" + name);
  strike_plan(plan, {plan.status.early_end(), text.followed_by("", reason_text_of(ended))});
}

/// The other steps have waited for this one, whatever the plan's failure policy.
void on_fingerprint_step_ended(context& on, plan_record& plan, const v1::TaskStatus& status) {
  const bool is_completed = status.state() == v1::TASK_STATE_COMPLETED;
  if (is_completed) keep_fingerprints(on, plan);
  if (!is_releasing(plan.status.state())) return;
  if (!is_completed) {
    const std::string name = require_plan_step(on, plan.id, 0).name();
    begin_failing(on, plan, v1::REASON_PLAN_FAILED, describe_step_end(name, status, reason_text_of(status)));
  } else if (plan.status.sweep() != v1::PlanStatus::SWEEP_RETRY) {
    start_sweep(on, plan, v1::PlanStatus::SWEEP_START);
  }
}

/// Ends a step that may not start any more because its plan ends.
void end_late_step(context& on, plan_record& plan, v1::TaskStatus& status) {
  end_unwanted_step(on, plan, status.step_index(), status);
  if (plan.status.has_rules()) release_dependents(on, plan, {ended_from(status)});
  settle(on, plan);
  store_plan(on, plan);
}

}  // namespace

bool read_dependents(const context& on, const plan_record& plan, const ended_step& from, std::uint32_t count_max,
                     std::vector<std::uint32_t>& batch) {
  batch.clear();
  bool has_more = false;
  const key first = edge_key(plan.id, from.index, from.next_dependent);
  const std::string_view prefix = first.view().substr(0, 12);
  on.tables.scan(table::plan_edge, first, [&](std::string_view at, std::string_view) {
    if (!at.starts_with(prefix)) return false;
    has_more = batch.size() == count_max;
    if (has_more) return false;
    batch.push_back(read_u32(at, 12));
    return true;
  });
  return has_more;
}

ended_step ended_from(const v1::TaskStatus& status) {
  ended_step ended{status.step_index(), end_of(status), status.state() == v1::TASK_STATE_COMPLETED};
  const std::int64_t run_ms = std::max<std::int64_t>(0, status.finished_unix_ms() - status.started_unix_ms());
  ended.path_ms = status.path_ms() + (ended.is_completed && status.started_unix_ms() != 0 ? run_ms : 0);
  ended.path_steps = status.path_steps() + 1;
  ended.is_unapproved = status.state() == v1::TASK_STATE_SKIPPED && status.reason() == v1::REASON_NOT_APPROVED;
  return ended;
}

void set_path(v1::TaskStatus& status, const ended_step& need) {
  status.set_path_ms(need.path_ms);
  status.set_path_steps(need.path_steps);
  status.set_path_need_plus_1(need.index + 1);
}

void end_step(context& on, plan_record& plan, std::uint32_t index, v1::TaskStatus& status, const ending& how) {
  if (status.reason() == v1::REASON_PLAN_PAUSED) on.tables.erase(table::plan_parked, step_key(plan.id, index));
  if (status.reason() == v1::REASON_PLAN_PARALLEL) on.tables.erase(table::plan_waiting, step_key(plan.id, index));
  end_task(on, step_task(plan, index), status, how);
  count_final_step(on, plan, status, false);
  collect_cache_warnings(on, step_task(plan, index), status, *plan.status.mutable_cache_warnings());
}

void note_need(const plan_record& plan, v1::TaskStatus& status, const ended_step& need) {
  if (need.end == need_end::bad) status.set_is_upstream_failed(true);
  if (!plan.status.has_rules()) return;
  if (need.end == need_end::good) status.set_has_good_need(true);
  if (need.end == need_end::passed_over) status.set_has_passed_over_need(true);
  if (need.is_unapproved) status.set_has_unapproved_need(true);
}

std::uint64_t take_rows_evaluated(const context& on, plan_record& plan) {
  const std::uint64_t rows = (on.work_done - plan.work_counted) / work_a_row;
  plan.work_counted += rows * work_a_row;
  return rows;
}

void release_dependents(context& on, plan_record& plan, std::deque<ended_step> ended) {
  const bool waits = waits_for_space(on, plan);
  std::uint64_t budget = waits ? 0 : std::max<std::uint32_t>(1, on.state.limits.release_steps_max);
  std::vector<std::uint32_t> batch;
  for (; !ended.empty(); ended.pop_front()) {
    const ended_step& from = ended.front();  // stays valid while release_one appends
    const bool has_more = read_dependents(on, plan, from, static_cast<std::uint32_t>(budget), batch);
    std::size_t told = 0;
    for (; told < batch.size() && budget > 0; ++told) {
      release_one(on, plan, from, batch[told], ended);
      budget -= std::min(budget, 1 + take_rows_evaluated(on, plan));
      if (is_budget_spent(on)) budget = 0;
    }
    if (!has_more && told == batch.size()) continue;
    const std::uint32_t next = told < batch.size() ? batch[told]
                               : batch.empty()     ? from.next_dependent
                                                   : batch.back() + 1;
    release_later(on, plan, waits ? postponed_until(on) : on.now, from.index, next);
  }
}

void release_later(context& on, plan_record& plan, std::int64_t due_unix_ms, std::uint32_t from, std::uint32_t next) {
  arm_timer(on, due_unix_ms, timer_kind::release, step_task(plan, from).value, key{}.u32(next));
  plan.status.set_releases_open(plan.status.releases_open() + 1);
}

void on_step_ended(context& on, task_id id, const v1::TaskStatus& status) {
  auto plan = load_plan(on, plan_id{status.plan_id()});
  if (!plan) throw broken_invariant{"step " + hive::to_string(id) + " has no plan"};
  const ended_step ended = ended_from(status);
  count_final_step(on, *plan, status, false);
  collect_cache_warnings(on, id, status, *plan->status.mutable_cache_warnings());
  note_path(*plan, ended);
  // An array may complete in a pause, with the end of an item that was set aside.
  if (!ended.is_completed || status.is_array()) on.tables.erase(table::plan_parked, step_key(plan->id, ended.index));
  if (plan->spec.max_parallel() != 0) on.tables.erase(table::plan_waiting, step_key(plan->id, ended.index));
  const bool is_strike = ended.end == need_end::bad && plan->spec.failure_policy() != v1::FAILURE_POLICY_CONTINUE &&
                         !is_finally(*plan, ended.index);
  const bool has_ended_plan = status.reason() == v1::REASON_EXIT_RULE && is_ended_early(*plan);
  if (is_fingerprint_step(plan->status, ended.index)) {
    on_fingerprint_step_ended(on, *plan, status);
  } else if (has_ended_plan) {
    strike_with_exit_rule(on, *plan, status);
  } else if (is_strike && is_releasing(plan->status.state())) {
    const std::string name = require_plan_step(on, plan->id, ended.index).name();
    begin_failing(on, *plan, v1::REASON_PLAN_FAILED, describe_step_end(name, status, reason_text_of(status)));
  }
  if (is_releasing(plan->status.state()) || plan->status.has_rules()) {
    if (plan->status.sweep() == v1::PlanStatus::SWEEP_RETRY) {
      // The dependents are being counted anew: those behind this step are counted (again) with its end in view.
      plan->status.set_sweep_next(std::min(plan->status.sweep_next(), ended.index + 1));
    } else {
      release_dependents(on, *plan, {ended});
    }
  }
  settle(on, *plan);
  store_plan(on, *plan);
}

void on_plan_ended_by_item(context& on, const v1::TaskStatus& item) {
  auto plan = load_plan(on, plan_id{item.plan_id()});
  if (!plan) throw broken_invariant{"an item of " + to_string(plan_id{item.plan_id()}) + " has no plan"};
  strike_with_exit_rule(on, *plan, item);
  settle(on, *plan);
  store_plan(on, *plan);
}

bool admit_step(context& on, task_id id, v1::TaskStatus& status) {
  if (is_active_function(status)) return admit_function(on, id, status);
  const auto known = views::read_plan_status(on.tables, status.plan_id());
  if (known && known->state() == v1::PLAN_STATE_RUNNING) return true;
  auto plan = load_plan(on, plan_id{status.plan_id()});
  if (!plan) throw broken_invariant{"step " + hive::to_string(id) + " has no plan"};
  switch (plan->status.state()) {
    case v1::PLAN_STATE_PAUSED:
      if (status.state() == v1::TASK_STATE_SCHEDULED) return true;
      hold_back(on, *plan, status.step_index(), status, v1::REASON_PLAN_PAUSED, table::plan_parked);
      return false;
    case v1::PLAN_STATE_FAILING:
    case v1::PLAN_STATE_CANCELING:
      if (may_still_run(*plan, status)) return true;
      end_late_step(on, *plan, status);
      return false;
    default:
      return true;
  }
}

std::optional<error> check_step_may_start(const context& on, const v1::TaskStatus& status) {
  const auto plan = load_plan(on, plan_id{status.plan_id()});
  if (!plan) throw broken_invariant{"a step of " + to_string(plan_id{status.plan_id()}) + " has no plan"};
  if (const ancestor_stop stop = stop_above(on, *plan, status); stop != ancestor_stop::none) {
    return error{errc::failed_precondition,
                 stop == ancestor_stop::pause ? "a plan above its plan is paused: resume that one first"
                                              : "a task or plan above its plan is being stopped",
                 {}};
  }
  const bool is_held_up = plan->status.state() == v1::PLAN_STATE_PAUSED;
  if (!is_held_up && !is_final(plan->status.state()) && may_still_run(*plan, status)) return std::nullopt;
  return error{errc::failed_precondition,
               "its plan is " + to_string(plan->status.state()) + (is_held_up ? ": resume it first" : ""),
               {}};
}

std::optional<error> check_step_may_return(const context& on, task_id id, const v1::TaskStatus& status) {
  const auto plan = load_plan(on, plan_id{status.plan_id()});
  if (!plan || is_hidden(*plan)) return no_such_task(id);
  const auto refuse_for = [](std::string why) { return error{errc::failed_precondition, std::move(why), {}}; };
  if (!is_releasing(plan->status.state())) {
    return refuse_for("its plan is " + to_string(plan->status.state()) +
                      (is_final(plan->status.state()) ? ": retry the plan" : ""));
  }
  std::vector<std::uint32_t> dependents;
  if (read_dependents(on, *plan, {status.step_index()}, 0, dependents)) {
    return refuse_for("other steps depend on this one and have already seen it fail: retry the plan when it has ended");
  }
  if (plan->status.sweep() == v1::PlanStatus::SWEEP_RETRY) return refuse_for("its plan is being retried");
  // It ran, and did so in this life of the plan: what its rules say of it stands.
  const bool has_items = !status.is_array() || status.array_id() != 0;
  const bool was_decided = status.attempt() > 0 && status.unmet_needs() == 0 && has_items;
  if (!was_decided && (status.has_rules() || is_finally(*plan, status.step_index()))) {
    return refuse_for("the plan has not started this step yet: retry the plan when it has ended");
  }
  if (was_decided && plan->status.has_rules()) return std::nullopt;
  const v1::PlanStep step = require_plan_step(on, plan->id, status.step_index());
  const bool has_needs = std::all_of(step.needs().begin(), step.needs().end(), [&](std::uint32_t need) {
    return require_step(on, step_task(*plan, need)).state() == v1::TASK_STATE_COMPLETED;
  });
  if (has_needs) return std::nullopt;
  return refuse_for("a step that this one needs has not completed: retry the plan when it has ended");
}

std::optional<v1::Outcome> readmit_step(context& on, task_id id, v1::TaskStatus& status) {
  if (const auto failure = check_step_may_return(on, id, status)) return refuse(*failure);
  auto plan = load_plan(on, plan_id{status.plan_id()});
  status.set_unmet_needs(0);  // stale if the step was blocked when it was canceled
  status.set_is_upstream_failed(false);
  count_final_step(on, *plan, status, true);
  store_plan(on, *plan);
  return std::nullopt;
}

std::optional<error> check_plan_has_begun(const context& on, const v1::TaskStatus& status) {
  if (status.plan_id() == 0 || status.state() != v1::TASK_STATE_BLOCKED) return std::nullopt;
  const auto plan = views::read_plan_status(on.tables, status.plan_id());
  if (!plan || plan->state() != v1::PLAN_STATE_WAITING) return std::nullopt;
  return error{
      errc::failed_precondition, "the step's plan has not started: cancel the plan, or wait until it starts", {}};
}

bool admit_function(context& on, task_id id, v1::TaskStatus& status) {
  plan_record plan = load_plan(on, plan_id{status.plan_id()}).value();
  if (!may_still_run(plan, status)) {
    if (undo_step(on, plan, status)) return true;
    finish_task(on, id, status, {v1::TASK_STATE_CANCELED, cancel_reason_of(plan)});
    return false;
  }
  const bool needs_place = status.state() == v1::TASK_STATE_QUEUED && plan.spec.max_parallel() != 0 &&
                           !status.has_place() && !is_undoing(status);
  if (!needs_place) return true;
  if (!take_place(on, plan, status.step_index(), status)) return false;
  store_status(on, id, status);
  store_plan(on, plan);
  return true;
}

}  // namespace hive::core
