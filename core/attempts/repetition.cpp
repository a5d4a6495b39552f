#include "core/attempts/repetition.hpp"

#include <string>
#include <utility>

#include "core/arrays/arrays.hpp"
#include "core/journal/journal.hpp"
#include "core/plans/places.hpp"
#include "core/plans/plan_changes.hpp"
#include "core/plans/plan_rules.hpp"
#include "core/state/attempt_end.hpp"
#include "core/state/plan_record.hpp"
#include "core/state/row_budget.hpp"
#include "core/steps/step_values.hpp"
#include "core/steps/waits.hpp"

namespace hive::core {
namespace {

plan_record require_plan(const context& on, const v1::TaskStatus& status) {
  auto plan = load_plan(on, plan_id{status.plan_id()});
  if (!plan) throw broken_invariant{"a step of " + to_string(plan_id{status.plan_id()}) + " has no plan"};
  return *std::move(plan);
}

/// What an expression says of the attempt that has just ended.
result<bool> ask(context& on, task_id id, const v1::TaskStatus& status, const std::string& condition,
                 const char* field) {
  plan_record plan = require_plan(on, status);
  step_values values{on, plan, status, id};
  if (is_item(status)) {
    item_of_array item = read_item(on, id, status);
    values.name_item(std::move(item.value), item.index, status.array_id());
  }
  return values.holds(condition, field);
}

/// The step rests, and holds neither a worker nor a place. An item keeps its place among those of its array.
void pause_step(context& on, task_id id, v1::TaskStatus& status, std::int64_t pause_ms) {
  if (status.has_journal()) renew_journal(on, id, status);
  const bool was_on_worker = is_on_worker(status);
  transition(on, id, status, v1::TASK_STATE_SCHEDULED, v1::REASON_REPEATING);
  status.set_failures(0);
  status.set_workers_lost(0);
  status.set_returns(0);
  status.set_due_unix_ms(due_after(on.now, pause_ms));
  arm_timer(on, status.due_unix_ms(), timer_kind::ready, id.value);
  emit_task(on, event_name::task_repeated, id, status, {.due_unix_ms = status.due_unix_ms()});
  if (was_on_worker) mark_attempt_end(on, status);
  if (is_item(status)) {
    store_status(on, id, status);
    admit_item(on, id, status);
    return;
  }
  plan_record plan = require_plan(on, status);
  leave_place(plan, status);
  store_status(on, id, status);
  settle(on, plan);
  store_plan(on, plan);
  admit_step(on, id, status);
}

}  // namespace

bool end_round(context& on, task_id id, v1::TaskStatus& status) {
  if (!status.has_rules()) return false;
  const v1::PlanStep step = require_plan_step(on, plan_id{status.plan_id()}, status.step_index());
  if (!step.has_repeat()) return false;
  const result<bool> holds = ask(on, id, status, step.repeat().until(), "until");
  status.set_round(status.round() + 1);
  if (!holds) {
    finish_task(on, id, status, {v1::TASK_STATE_FAILED, v1::REASON_BAD_EXPRESSION, hive_text(holds.failure())});
  } else if (*holds) {
    return false;
  } else if (status.cancel_requested()) {  // the round is done, the step is not
    const stored_text text = reason_text_of(status);
    finish_task(on, id, status, {v1::TASK_STATE_CANCELED, status.cancel_reason(), text});
  } else if (status.round() >= step.repeat().max_rounds()) {
    finish_task(on, id, status,
                ending_at_limit(step.repeat().on_max(), v1::REASON_OUT_OF_ROUNDS,
                                hive_text("the until condition was still false after the last round")));
  } else {
    pause_step(on, id, status, step.repeat().every_ms());
  }
  return true;
}

bool begin_next_round(context& on, task_id id, v1::TaskStatus& status) {
  if (status.reason() != v1::REASON_REPEATING) return false;
  if (status.due_unix_ms() > on.now) return true;
  if (must_postpone_copy(on)) {
    status.set_due_unix_ms(postponed_until(on));
    arm_timer(on, status.due_unix_ms(), timer_kind::ready, id.value);
    store_status(on, id, status);
    return true;
  }
  if (is_item(status)) {
    begin_item_round(on, id, status);
    return true;
  }
  plan_record plan = require_plan(on, status);
  std::deque<ended_step> ended;
  begin_round(on, plan, status, ended);
  if (!ended.empty()) release_dependents(on, plan, std::move(ended));
  settle(on, plan);
  store_plan(on, plan);
  return true;
}

bool may_retry(context& on, task_id id, const v1::TaskStatus& status, bool is_retryable) {
  if (!status.has_rules()) return is_retryable;
  const v1::PlanStep step = require_plan_step(on, plan_id{status.plan_id()}, status.step_index());
  if (step.retry_condition().empty()) return is_retryable;
  const result<bool> holds = ask(on, id, status, step.retry_condition(), "retry.when");
  return holds && *holds;
}

bool may_retry_out_of_time(context& on, task_id id, v1::TaskStatus status) {
  if (!status.has_rules()) return true;
  const v1::PlanStep step = require_plan_step(on, plan_id{status.plan_id()}, status.step_index());
  if (step.retry_condition().empty()) return true;
  status.set_has_result(false);  // it is that of an earlier attempt, or of a process that was killed
  const result<bool> holds = ask(on, id, status, step.retry_condition(), "retry.when");
  return !holds || *holds;
}

}  // namespace hive::core
