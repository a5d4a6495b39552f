#include <algorithm>
#include <string>
#include <vector>

#include "core/admission/signature_budget.hpp"
#include "core/calls/remembered_calls.hpp"
#include "core/definitions/definitions.hpp"
#include "core/journal/journal.hpp"
#include "core/plan_documents/document_rows.hpp"
#include "core/plans/places.hpp"
#include "core/plans/plan_changes.hpp"
#include "core/plans/plan_rules.hpp"
#include "core/state/plan_record.hpp"
#include "core/state/row_budget.hpp"
#include "core/steps/waits.hpp"
#include "core/tables/scans.hpp"
#include "core/tasks/array_task.hpp"
#include "core/tasks/sub_plan_task.hpp"
#include "core/tasks/task_creation.hpp"

namespace hive::core {
namespace {

/// Edge rows are tiny: a tick erases this many of them for each task that it may purge.
constexpr std::uint32_t edges_per_purged_task = 10;

bool is_walk(v1::PlanStatus::Sweep sweep) {
  return sweep == v1::PlanStatus::SWEEP_START || sweep == v1::PlanStatus::SWEEP_FAIL ||
         sweep == v1::PlanStatus::SWEEP_CANCEL || sweep == v1::PlanStatus::SWEEP_RETRY ||
         sweep == v1::PlanStatus::SWEEP_FINISH;
}

bool has_parked(const context& on, const plan_record& plan) {
  return !read_held_back(on, plan, table::plan_parked, 1).empty();
}

/// START: roots (and, after a retry, steps whose needs are completed already) become ready.
void start_step(context& on, plan_record& plan, std::uint32_t index, std::deque<ended_step>& ended) {
  const task_id id = step_task(plan, index);
  v1::TaskStatus status = require_step(on, id);
  if (is_final(status.state())) return;
  if (status.has_timeouts()) {
    arm_total_timeout(on, id, status, require_spec_without_payload(on, id));
    store_status(on, id, status);
  }
  const bool is_waiting = status.state() == v1::TASK_STATE_BLOCKED && status.reason() == v1::REASON_DEPENDENCIES;
  if (is_waiting && status.unmet_needs() == 0) decide_step(on, plan, index, status, ended);
}

/// The start of the plan, which arms it, has not come to this step before another sweep took its place.
void arm_if_unarmed(context& on, task_id id, v1::TaskStatus& status) {
  if (!status.has_timeouts() || status.total_since_unix_ms() != 0) return;
  arm_total_timeout(on, id, status, require_spec_without_payload(on, id));
  store_status(on, id, status);
}

/// A step that runs although its plan is on its way to its end: neither a pause nor a start that was not finished may
/// hold it up.
void let_go(context& on, plan_record& plan, std::uint32_t index, v1::TaskStatus& status,
            std::deque<ended_step>& ended) {
  const bool is_open_array = status.is_array() && is_held(status.state());
  if (is_open_array && on.tables.erase(table::plan_parked, step_key(plan.id, index))) release_array(on, status);
  if (status.state() != v1::TASK_STATE_BLOCKED) return;
  arm_if_unarmed(on, step_task(plan, index), status);
  if (status.reason() == v1::REASON_PLAN_PAUSED) {
    on.tables.erase(table::plan_parked, step_key(plan.id, index));
    begin_step(on, plan, index, status, ended);
  } else if (status.reason() == v1::REASON_DEPENDENCIES && status.unmet_needs() == 0) {
    decide_step(on, plan, index, status, ended);
  }
}

/// An array whose items may not go on. False: it ends by itself, later.
bool stop_items(context& on, plan_record& plan, std::uint32_t index, v1::TaskStatus& status) {
  on.tables.erase(table::plan_parked, step_key(plan.id, index));
  if (plan.spec.max_parallel() != 0) on.tables.erase(table::plan_waiting, step_key(plan.id, index));
  const v1::Array array = require_array(on, status.array_id()).row;
  const bool is_canceling = plan.status.sweep() == v1::PlanStatus::SWEEP_CANCEL;
  const bool has_begun = array.next() != 0;
  const v1::Reason reason = is_canceling ? cancel_reason_of(plan) : v1::REASON_PLAN_FAILED;
  const bool is_skipped = !has_begun && (!is_canceling || reason == v1::REASON_PLAN_ENDED_EARLY);
  const stored_text text = hive_text(describe_losses(array));
  const ending how{is_skipped ? v1::TASK_STATE_SKIPPED : v1::TASK_STATE_CANCELED, reason, text};
  if (!stop_array(on, status, {how, is_canceling})) return false;
  end_step(on, plan, index, status, how);
  return true;
}

/// FAIL and CANCEL: what waits ends, and after a cancel a worker is asked to stop.
void stop_step(context& on, plan_record& plan, std::uint32_t index, std::deque<ended_step>& ended) {
  const task_id id = step_task(plan, index);
  v1::TaskStatus status = require_step(on, id);
  if (is_final(status.state())) return;
  if (may_still_run(plan, status)) return let_go(on, plan, index, status, ended);
  if (undo_step(on, plan, status)) return;
  if (status.is_array() && is_held(status.state())) {
    if (!stop_items(on, plan, index, status)) return;
  } else if (is_held(status.state())) {
    if (plan.status.sweep() == v1::PlanStatus::SWEEP_FAIL) return;
    if (status.worker_id() != 0 || status.has_sub_plan()) {
      return request_cancel(on, id, status, cancel_reason_of(plan), reason_text_of(plan.status));
    }
    end_step(on, plan, index, status, {v1::TASK_STATE_CANCELED, cancel_reason_of(plan)});
  } else {
    end_unwanted_step(on, plan, index, status);
  }
  if (plan.status.has_rules()) ended.push_back(ended_from(status));
}

/// FINISH: all others have ended, which is what this step has waited for.
void finish_step(context& on, plan_record& plan, std::uint32_t index, std::deque<ended_step>& ended) {
  const task_id id = step_task(plan, index);
  v1::TaskStatus status = require_step(on, id);
  if (status.state() != v1::TASK_STATE_BLOCKED || status.reason() != v1::REASON_DEPENDENCIES) return;
  arm_if_unarmed(on, id, status);
  if (const auto due = plan.status.finally_due_unix_ms(); due != 0)
    arm_timer(on, due, timer_kind::total_timeout, id.value);
  status.set_unmet_needs(one_less(status.unmet_needs()));
  if (status.unmet_needs() > 0) return store_status(on, id, status);
  decide_step(on, plan, index, status, ended);
}

/// Whether the retry has set back one of its needs. It does so with all that are bad: one that is bad now has been
/// canceled between two portions of the retry. An array that had completed, and only reruns items, does not count.
bool has_new_need(const context& on, const plan_record& plan, const v1::PlanStep& step) {
  return std::any_of(step.needs().begin(), step.needs().end(), [&](std::uint32_t need) {
    const v1::TaskStatus needed = require_step(on, step_task(plan, need));
    return (!is_final(needed.state()) || end_of(needed) == need_end::bad) && !is_reopened(on, needed);
  });
}

/// Whether a retry of the plan runs this step again: it was bad, ended the plan, or comes behind one that runs again.
bool is_set_back(const context& on, const plan_record& plan, const v1::PlanStep& step, const v1::TaskStatus& status) {
  const bool has_ended_plan =
      step.ends_plan() != v1::PLAN_END_UNSPECIFIED || status.reason() == v1::REASON_PLAN_ENDED_EARLY;
  const bool may_fail_plan = std::any_of(step.on_exit().begin(), step.on_exit().end(), [](const v1::ExitRule& rule) {
    return rule.action() == v1::ExitRule::ACTION_FAIL_PLAN;
  });
  const bool has_failed_plan =
      may_fail_plan && status.state() == v1::TASK_STATE_FAILED && status.reason() == v1::REASON_EXIT_RULE;
  if (end_of(status) == need_end::bad || has_ended_plan || has_failed_plan || is_finally(plan, status.step_index()))
    return true;
  return step.takes_fingerprints() || has_new_need(on, plan, step);
}

/// `is_for_items`: the step is a completed array, of which only the failed items run again.
void revive(context& on, plan_record& plan, task_id id, v1::TaskStatus& status, bool is_for_items) {
  count_final_step(on, plan, status, true);
  leave_place(plan, status);
  // What went well runs again as a whole, and so does `finally`; else those items do that have not ended well.
  if (is_for_items) {
    mark_reopened(on, status);
  } else if (end_of(status) != need_end::bad || is_finally(plan, status.step_index())) {
    drop_array(on, status);
    drop_sub_plan(on, status);
    status.clear_cache_warnings();
  }
  status.clear_reused_task_id();
  status.set_round(0);
  if (plan.status.has_rules()) status.set_total_since_unix_ms(0);  // counts anew when the plan has started
  keep_last_attempt(on, status);
  transition(on, id, status, v1::TASK_STATE_BLOCKED, v1::REASON_DEPENDENCIES);
  if (status.has_result()) on.tables.erase(table::task_result, key{}.u64(id.value));  // of a failed attempt
  status.set_has_result(false);
  status.set_failures(0);
  status.set_workers_lost(0);
  status.set_returns(0);
  status.set_finished_unix_ms(0);
  status.set_cancel_requested(false);
  status.set_progress_ppm(0);
  status.clear_progress_message();
}

/// A step of a rerun that is set back has to run for itself.
void forget_reuse(context& on, const plan_record& plan, std::uint32_t index, v1::TaskStatus& status) {
  v1::PlanStep step = require_plan_step(on, plan.id, index);
  // Its items were copied before the external inputs could be compared.
  if (step.reuse().needs_same_inputs() && !is_reopened(on, status)) drop_array(on, status);
  step.mutable_reuse()->Clear();
  replace_message(on, table::plan_step, step_key(plan.id, index), step);
}

/// RETRY: what did not end well waits again; its needs are counted anew. Returns the rows looked at.
std::uint64_t retry_step(context& on, plan_record& plan, std::uint32_t index) {
  const task_id id = step_task(plan, index);
  v1::TaskStatus status = require_step(on, id);
  if (status.state() == v1::TASK_STATE_COMPLETED && !plan.status.has_rules()) return 1;
  const v1::PlanStep step = require_plan_step(on, plan.id, index);
  const std::uint64_t rows = 1 + static_cast<std::uint64_t>(step.needs_size());
  const bool is_revived = is_final(status.state());
  const bool stands = is_revived && plan.status.has_rules() &&
                      (plan.status.retries_items_only() || !is_set_back(on, plan, step, status));
  const bool is_for_items =
      stands && (plan.status.retries_items_only() || !allows_failures(step)) && has_completed_with_failures(on, status);
  if (stands && !is_for_items) return rows;
  if (is_revived && status.has_journal() && (is_finally(plan, index) || has_new_need(on, plan, step)))
    renew_journal(on, id, status);
  if (is_revived) revive(on, plan, id, status, is_for_items);
  if (is_revived && step.has_early_answer()) forget_early_answer(on, status, step);
  if (is_revived && step.reuse().task_id() != 0) forget_reuse(on, plan, index, status);
  if (is_revived && !step.failure_condition().empty() && !is_reopened(on, status)) status.set_allows_failure(false);
  status.set_unmet_needs(is_finally(plan, index) ? 1 : 0);  // these wait for all others, too
  status.set_is_upstream_failed(false);
  status.set_has_good_need(false);
  status.set_has_passed_over_need(false);
  status.set_has_unapproved_need(false);
  status.set_path_ms(0);
  status.set_path_steps(0);
  status.set_path_need_plus_1(0);
  for (const std::uint32_t need : step.needs()) {
    const v1::TaskStatus needed = require_step(on, step_task(plan, need));
    const ended_step ended = ended_from(needed);
    if (!is_final(needed.state())) {
      status.set_unmet_needs(status.unmet_needs() + 1);
      continue;
    }
    note_need(plan, status, ended);  // bad: it has ended again since it was revived
    if (ended.is_completed && is_longer(ended, status.path_ms(), status.path_steps())) set_path(status, ended);
  }
  if (is_revived && !is_for_items && status.array_id() != 0 && has_new_need(on, plan, step)) drop_array(on, status);
  if (is_revived && status.has_sub_plan() && has_new_need(on, plan, step)) drop_sub_plan(on, status);
  store_status(on, id, status);
  if (is_revived) emit_task(on, event_name::task_blocked, id, status);
  return rows;
}

/// The walk has seen every step: what comes next?
void end_walk(const context& on, plan_record& plan) {
  const bool is_retry = plan.status.sweep() == v1::PlanStatus::SWEEP_RETRY;
  plan.status.set_sweep_next(0);
  if (is_retry && plan.status.state() == v1::PLAN_STATE_FAILING) {
    plan.status.set_sweep(v1::PlanStatus::SWEEP_FAIL);  // it struck while needs were counted
  } else if (is_retry && plan.status.state() == v1::PLAN_STATE_CANCELING) {
    plan.status.set_sweep(v1::PlanStatus::SWEEP_CANCEL);
  } else if (is_retry) {
    plan.status.set_sweep(v1::PlanStatus::SWEEP_START);
  } else if (plan.status.state() != v1::PLAN_STATE_PAUSED && has_parked(on, plan)) {
    plan.status.set_sweep(v1::PlanStatus::SWEEP_RESUME);  // paused and resumed while the walk was under way
  } else {
    plan.status.set_sweep(v1::PlanStatus::SWEEP_UNSPECIFIED);
  }
}

void walk(context& on, plan_record& plan, std::uint64_t& budget) {
  std::deque<ended_step> ended;
  while (budget > 0 && is_walk(plan.status.sweep())) {
    const std::uint32_t index = plan.status.sweep_next();
    if (index >= plan.spec.step_count()) {
      end_walk(on, plan);
      continue;
    }
    std::uint64_t rows = 1;
    switch (plan.status.sweep()) {
      case v1::PlanStatus::SWEEP_START:
        start_step(on, plan, index, ended);
        break;
      case v1::PlanStatus::SWEEP_FAIL:
      case v1::PlanStatus::SWEEP_CANCEL:
        stop_step(on, plan, index, ended);
        break;
      case v1::PlanStatus::SWEEP_FINISH:
        finish_step(on, plan, index, ended);
        break;
      default:
        rows = retry_step(on, plan, index);
        break;
    }
    plan.status.set_sweep_next(index + 1);
    budget -= std::min(budget, rows + take_rows_evaluated(on, plan));
    if (is_budget_spent(on)) budget = 0;
  }
  if (is_walk(plan.status.sweep()) && plan.status.sweep_next() >= plan.spec.step_count()) end_walk(on, plan);
  if (!ended.empty()) release_dependents(on, plan, std::move(ended));
}

void resume(context& on, plan_record& plan, std::uint64_t budget) {
  if (stop_above(on, plan) != ancestor_stop::none) {  // the steps would only be parked again
    plan.status.set_sweep(v1::PlanStatus::SWEEP_UNSPECIFIED);
    return arm_ancestor_check(on, plan.id);
  }
  std::deque<ended_step> ended;
  for (const std::uint32_t index : read_held_back(on, plan, table::plan_parked, budget)) {
    on.tables.erase(table::plan_parked, step_key(plan.id, index));
    v1::TaskStatus status = require_step(on, step_task(plan, index));
    if (status.state() == v1::TASK_STATE_BLOCKED) begin_step(on, plan, index, status, ended);
    if (status.state() == v1::TASK_STATE_RUNNING && status.is_array()) release_array(on, status);
    if (is_budget_spent(on)) break;
  }
  if (!has_parked(on, plan)) plan.status.set_sweep(v1::PlanStatus::SWEEP_UNSPECIFIED);
  if (!ended.empty()) release_dependents(on, plan, std::move(ended));
}

void erase_step(context& on, const plan_record& plan, std::uint32_t index, bool is_counted) {
  const task_id id = step_task(plan, index);
  erase_task(on, id, require_step(on, id), is_counted);
  const std::string name = require_plan_step(on, plan.id, index).name();
  on.tables.erase(table::plan_step_name, step_name_key(plan.id, name));
  on.tables.erase(table::plan_step, step_key(plan.id, index));
  if (plan.status.has_rules()) on.tables.erase(table::plan_bad_step, step_key(plan.id, index));
  if (plan.spec.max_parallel() != 0) on.tables.erase(table::plan_waiting, step_key(plan.id, index));
}

/// Erases at most `count_max` edges; true if none are left.
bool erase_edges(context& on, const plan_record& plan, std::uint64_t count_max) {
  const auto edges = keys_with_prefix(on.tables, table::plan_edge, plan_key(plan.id), count_max);
  for (const auto& edge : edges) on.tables.erase(table::plan_edge, edge);
  return edges.size() < count_max;
}

/// The last rows: from here on the plan was never there.
void erase_head(context& on, const plan_record& plan, bool is_purge) {
  if (is_purge) {
    if (!plan.spec.idempotency_key().empty()) {
      on.tables.erase(table::idempotency, plan_idempotency_key(plan.spec.idempotency_key()));
      remember_purged_call(on, plan.spec.idempotency_key(), plan.status.created_unix_ms());
    }
    count_plan(on, plan.status.state(), -1);
    if (const auto parent = load_status(on, plan.id)) erase_task(on, plan.id, *parent);
  }
  unindex_definition_run(on, plan.id, plan.spec);
  if (plan.spec.has_documents() || !plan.spec.large_arguments().empty()) erase_documents(on.tables, plan.id.value);
  // Documents and the reused results of a rerun hold files before the plan has a task that would release them.
  on.tables.erase(table::plan, plan_key(plan.id));
  on.tables.erase(table::plan_status, plan_key(plan.id));
  release_signature_charge(on, plan.id);
}

}  // namespace

void start_sweep(context& on, plan_record& plan, v1::PlanStatus::Sweep sweep) {
  plan.status.set_sweep(sweep);
  const bool is_finish = sweep == v1::PlanStatus::SWEEP_FINISH;
  plan.status.set_sweep_next(is_finish ? plan.spec.step_count() - plan.status.finally_steps() : 0);
  run_sweep(on, plan);
}

void run_sweep(context& on, plan_record& plan) {
  if (plan.status.sweep() == v1::PlanStatus::SWEEP_START && waits_for_space(on, plan))
    return arm_timer(on, postponed_until(on), timer_kind::plan_sweep, plan.id.value);
  std::uint64_t budget = std::max<std::uint32_t>(1, on.state.limits.sweep_steps_max);
  walk(on, plan, budget);
  if (plan.status.sweep() == v1::PlanStatus::SWEEP_RESUME && budget > 0) resume(on, plan, budget);
  if (plan.status.sweep() != v1::PlanStatus::SWEEP_UNSPECIFIED) {
    arm_timer(on, on.now, timer_kind::plan_sweep, plan.id.value);
  }
}

void run_erasure(context& on, plan_record& plan) {
  const bool is_purge = plan.status.sweep() == v1::PlanStatus::SWEEP_PURGE;
  const std::uint32_t batch = std::max<std::uint32_t>(1, on.state.limits.purge_batch_max);
  std::uint32_t budget = batch;
  while (budget > 0 && plan.status.sweep_next() < plan.status.steps_arrived()) {
    erase_step(on, plan, plan.status.sweep_next(), is_purge);
    plan.status.set_sweep_next(plan.status.sweep_next() + 1);
    budget = is_budget_spent(on) ? 0 : budget - 1;
  }
  const std::uint64_t edges_max =
      on.has_small_budget ? small_budget_rows : std::uint64_t{batch} * edges_per_purged_task;
  const bool is_empty = budget > 0 && erase_edges(on, plan, edges_max);
  if (is_empty) return erase_head(on, plan, is_purge);
  store_plan(on, plan);
  arm_timer(on, on.now, timer_kind::plan_sweep, plan.id.value);
}

void purge_plan(context& on, plan_id id) {
  auto plan = load_plan(on, id);
  if (!plan || !is_final(plan->status.state()) || plan->status.sweep() != v1::PlanStatus::SWEEP_UNSPECIFIED) return;
  plan->status.set_sweep(v1::PlanStatus::SWEEP_PURGE);
  plan->status.set_sweep_next(0);
  if (const auto parent = load_status(on, id)) emit_task(on, event_name::task_purged, id, *parent);
  run_erasure(on, *plan);
}

void disarm_upload(context& on, const plan_record& plan) {
  const std::int64_t due = due_after(plan.status.created_unix_ms(), on.state.limits.plan_upload_ms);
  on.tables.erase(table::timer, timer_key(due, timer_kind::plan_upload, plan.id.value));
}

void drop_staged(context& on, plan_record& plan) {
  disarm_upload(on, plan);
  plan.status.set_sweep(v1::PlanStatus::SWEEP_DROP);
  plan.status.set_sweep_next(0);
  run_erasure(on, plan);
}

}  // namespace hive::core
