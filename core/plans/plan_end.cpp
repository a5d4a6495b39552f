#include <string>
#include <utility>

#include "core/plans/places.hpp"
#include "core/plans/plan_changes.hpp"
#include "core/records/plan_outcome.hpp"
#include "core/state/plan_record.hpp"
#include "core/state/row_budget.hpp"
#include "core/steps/step_values.hpp"
#include "core/tables/scans.hpp"
#include "core/tasks/task_rows.hpp"

namespace hive::core {
namespace {

void act_on_strikes(context& on, plan_record& plan) {
  while (plan.strike) {
    const plan_strike strike = *std::exchange(plan.strike, std::nullopt);
    const v1::PlanState state = plan.status.state();
    if (strike.end == v1::PLAN_END_UNSPECIFIED) {
      if (is_releasing(state)) begin_failing(on, plan, v1::REASON_PLAN_FAILED, strike.text);
    } else if (is_releasing(state) || state == v1::PLAN_STATE_FAILING) {
      plan.status.set_early_end(strike.end);
      begin_canceling(on, plan, v1::REASON_PLAN_ENDED_EARLY, strike.text);
    }
  }
}

bool is_under_way(const plan_record& plan) {
  return plan.status.releases_open() != 0 || plan.status.sweep() != v1::PlanStatus::SWEEP_UNSPECIFIED;
}

/// Lets `finally` steps go when all others have ended. False: the plan waits for more.
bool finish(context& on, plan_record& plan) {
  v1::PlanStatus& status = plan.status;
  const std::uint32_t others = plan.spec.step_count() - status.finally_steps();
  if (is_under_way(plan) || status.steps_final() - status.finally_steps_final() != others) return false;
  if (status.finally_steps_final() < status.finally_steps() && !status.is_finishing()) {
    if (status.state() == v1::PLAN_STATE_PAUSED) return false;
    status.set_is_finishing(true);
    if (plan.spec.finally_timeout_ms() != 0)
      status.set_finally_due_unix_ms(due_after(on.now, plan.spec.finally_timeout_ms()));
    start_sweep(on, plan, v1::PlanStatus::SWEEP_FINISH);
  }
  return !is_under_way(plan) && status.steps_final() == plan.spec.step_count();
}

/// How plan and parent end.
struct plan_ending {
  v1::PlanState plan;
  v1::TaskState parent;
  event_name event;
};

constexpr plan_ending failed_ending{v1::PLAN_STATE_FAILED, v1::TASK_STATE_FAILED, event_name::plan_failed};
constexpr plan_ending canceled_ending{v1::PLAN_STATE_CANCELED, v1::TASK_STATE_CANCELED, event_name::plan_canceled};

/// Its steps have ended.
plan_ending ending_of(const plan_record& plan) {
  const bool is_decided =
      plan.status.early_end() != v1::PLAN_END_UNSPECIFIED || plan.status.reason() == v1::REASON_INTERNAL_ERROR;
  const v1::PlanState state =
      !is_decided && bad_steps(plan.status) == 0 ? v1::PLAN_STATE_COMPLETED : state_to_be(plan.status);
  switch (state) {
    case v1::PLAN_STATE_COMPLETED:
      return {state, v1::TASK_STATE_COMPLETED, event_name::plan_completed};
    case v1::PLAN_STATE_CANCELED:
      return canceled_ending;
    default:
      return failed_ending;
  }
}

/// How the first step ended that makes the plan fail.
stored_text describe_first_bad_step(const context& on, const plan_record& plan) {
  const auto rows = keys_with_prefix(on.tables, table::plan_bad_step, plan_key(plan.id), 1);
  if (rows.empty()) return {};
  const std::uint32_t index = read_u32(rows.front(), 8);
  const v1::TaskStatus step = require_step(on, step_task(plan, index));
  return describe_step_end(require_plan_step(on, plan.id, index).name(), step, reason_text_of(step));
}

void explain_failure(const context& on, plan_record& plan) {
  v1::PlanStatus& status = plan.status;
  if (status.reason() != v1::REASON_UNSPECIFIED) return;
  status.set_reason(v1::REASON_PLAN_FAILED);
  const std::string counts =
      std::to_string(status.steps_failed()) + " failed, " + std::to_string(status.steps_canceled()) + " canceled, " +
      std::to_string(status.steps_skipped()) + " skipped of " + std::to_string(plan.spec.step_count()) + " steps";
  const stored_text text = hive_text(counts).followed_by("; ", describe_first_bad_step(on, plan));
  set_reason_text(status, text.cut(on.state.limits.reason_text_bytes_max));
}

result<void> store_plan_result(context& on, const plan_record& plan, v1::TaskStatus& parent) {
  if (!plan.spec.result().empty()) {
    const result<std::string> made = step_values{on, plan}.evaluate_json(plan.spec.result());
    if (!made) return made.failure();
    put_result(on, plan.id, parent, *made, "application/json");
  } else if (plan.spec.parent_step_id() != 0) {
    put_default_result(on, plan, parent);
  }
  return plan.spec.outputs().empty() ? result<void>{} : put_plan_outputs(on, plan, parent);
}

/// Stores the value of the plan's `result` as its parent's. Returns false if it has none, and the plan has to fail.
bool put_plan_result(context& on, plan_record& plan, v1::TaskStatus& parent) {
  const bool keeps_finished_items = plan.status.state() == v1::PLAN_STATE_FAILED && plan.spec.parent_step_id() == 0 &&
                                    plan.status.reason() == v1::REASON_PLAN_FAILED;
  // An error leaves the plan without outputs, and must not hide why it has failed.
  if (keeps_finished_items) static_cast<void>(put_plan_outputs(on, plan, parent));
  if (plan.status.state() != v1::PLAN_STATE_COMPLETED) return true;
  const result<void> made = store_plan_result(on, plan, parent);
  if (made) return true;
  put_result(on, plan.id, parent, {}, {});
  plan.status.set_reason(v1::REASON_BAD_EXPRESSION);
  set_reason_text(plan.status, hive_text("the plan's result could not be evaluated: " + made.failure().message));
  return false;
}

}  // namespace

void settle(context& on, plan_record& plan) {
  act_on_strikes(on, plan);
  fill_places(on, plan);
  v1::PlanStatus& status = plan.status;
  if (is_final(status.state()) || status.state() == v1::PLAN_STATE_STAGED || !finish(on, plan)) return;

  plan_ending end = ending_of(plan);
  const bool has_result = end.plan == v1::PLAN_STATE_COMPLETED && !plan.spec.result().empty();
  const bool is_canceled = status.state() == v1::PLAN_STATE_CANCELING &&
                           (status.is_cut_short() || status.reason() == v1::REASON_CANCELED_BY_CLIENT);
  if (has_result && is_canceled && on.is_space_short) {
    end = canceled_ending;  // it must end, and a thousand sub-plans must not store their results to do so
  } else if (has_result && must_postpone_copy(on)) {
    // A release that has no dependents left keeps the plan open, and settles it later.
    return release_later(on, plan, postponed_until(on), 0, plan.spec.step_count());
  }
  if (end.plan == v1::PLAN_STATE_FAILED) explain_failure(on, plan);
  if (end.plan == v1::PLAN_STATE_COMPLETED && status.early_end() == v1::PLAN_END_UNSPECIFIED) {
    status.clear_reason();
    set_reason_text(status, {});
  }
  set_plan_state(on, plan, end.plan);
  status.set_finished_unix_ms(on.now);
  status.clear_deadline_unix_ms();
  status.clear_retries_items_only();
  auto parent = load_status(on, plan.id);
  if (parent && !is_final(parent->state()) && !put_plan_result(on, plan, *parent)) {
    end = failed_ending;
    set_plan_state(on, plan, end.plan);
  }
  emit_plan(on, end.event, plan, reason_text_of(status));
  if (parent && !is_final(parent->state())) {
    *parent->mutable_cache_warnings() = status.cache_warnings();
    end_task(on, plan.id, *parent, {end.parent, status.reason(), reason_text_of(status)});
  }
}

}  // namespace hive::core
