#include <algorithm>

#include "base/wording.hpp"
#include "core/admission/aging.hpp"
#include "core/admission/holds.hpp"
#include "core/admission/key_state.hpp"
#include "core/admission/lingering.hpp"
#include "core/arrays/arrays.hpp"
#include "core/bulk/bulk_changes.hpp"
#include "core/calls/remembered_calls.hpp"
#include "core/files/file_rules.hpp"
#include "core/journal/journal.hpp"
#include "core/machine/row_budget.hpp"
#include "core/machine/rules.hpp"
#include "core/plans/plan_line.hpp"
#include "core/plans/plan_rules.hpp"
#include "core/records/journal_reader.hpp"
#include "core/records/retention_rows.hpp"
#include "core/recovery/failed_rules.hpp"
#include "core/schedules/schedules.hpp"
#include "core/steps/repetition.hpp"
#include "core/steps/signal_waits.hpp"
#include "core/steps/waits.hpp"
#include "core/sub_plans/sub_plans.hpp"
#include "core/tasks/stopping.hpp"
#include "core/time/retention.hpp"

namespace hive::core {
namespace {

constexpr std::uint32_t timers_max = 10'000;
constexpr std::uint64_t tick_work_max = 1'000'000;  // of expressions; what is over waits for the next tick

struct due_timer {
  std::string row;
  std::string value;
};

std::vector<due_timer> collect_due(const context& on, std::uint32_t count_max) {
  std::vector<due_timer> due;
  on.tables.scan(table::timer, {}, [&](std::string_view row, std::string_view value) {
    if (read_u64(row, 0) > static_cast<std::uint64_t>(on.now)) return false;
    due.push_back({std::string{row}, std::string{value}});
    return due.size() < count_max;
  });
  return due;
}

// The task's timeouts, or none if it has no such timer for now; read from the spec, so only when a timer fires.
bool is_over(const context& on, task_id id, std::int64_t since, std::int64_t (v1::Timeouts::*length)() const) {
  const std::int64_t length_ms = (require_spec_without_payload(on, id).timeouts().*length)();
  return length_ms > 0 && due_after(since, length_ms) <= on.now;
}

void on_queue_timeout(context& on, task_id id, v1::TaskStatus& status) {
  if (status.state() != v1::TASK_STATE_QUEUED) return;
  const v1::TaskSpec spec = require_spec_without_payload(on, id);
  if (spec.timeouts().queue_ms() <= 0) return;
  // What waits for people who hold it counts anew from the end of that.
  const auto since = waits_since(on, status, spec);
  const std::int64_t due = due_after(since.value_or(on.now), spec.timeouts().queue_ms());
  if (!since || due > on.now) return arm_timer(on, due, timer_kind::queue_timeout, id.value);
  finish_task(
      on, id, status,
      {v1::TASK_STATE_FAILED, v1::REASON_QUEUE_TIMEOUT, hive_text(on, "no worker took it within timeouts.queue_ms")});
}

void on_run_timeout(context& on, task_id id, v1::TaskStatus& status) {
  if (!is_held(status.state()) || status.is_plan_parent() || status.is_array()) return;
  if (!is_over(on, id, status.leased_unix_ms(), &v1::Timeouts::run_ms)) return;
  fail_out_of_time(on, id, status, /*is_revoked=*/true);
}

void end_overdue(context& on, task_id id, v1::TaskStatus& status, const stored_text& text, bool is_revoked) {
  if (status.is_plan_parent()) return cancel_plan_of_parent(on, id, v1::REASON_TOTAL_TIMEOUT, text);
  if (is_revoked && begin_undo(on, id, status, {v1::TASK_STATE_FAILED, v1::REASON_TOTAL_TIMEOUT, text})) return;
  if (status.reason() == v1::REASON_SUB_PLAN) return stop_sub_plan(on, id, status, v1::REASON_TOTAL_TIMEOUT, text);
  if (is_revoked && stop_for_timeout(on, id, status, v1::REASON_TOTAL_TIMEOUT, text)) return;
  const ending how{v1::TASK_STATE_FAILED, v1::REASON_TOTAL_TIMEOUT, text, is_revoked};
  if (status.is_array() && is_held(status.state())) return cancel_array(on, id, status, {how, /*is_canceling=*/true});
  finish_task(on, id, status, how);
}

void on_total_timeout(context& on, task_id id, v1::TaskStatus& status) {
  if (is_final(status.state())) return;
  if (is_finally_overdue(on, status))
    return end_overdue(on, id, status,
                       hive_text(on,
                                 reworded("the step did not finish within the plan's finally_timeout",
                                          "it was not done within the plan's finally_timeout"),
                                 "finally"),
                       /*is_revoked=*/true);
  if (!is_over(on, id, total_since(status), &v1::Timeouts::total_ms)) return;  // armed anew since
  end_out_of_time(on, id, status, /*is_revoked=*/true);
}

void on_cancel_grace(context& on, task_id id, v1::TaskStatus& status) {
  if (!is_stopping(status) || status.due_unix_ms() > on.now) return;
  if (is_timed_out(status)) return end_timed_out(on, id, status, /*is_grace_over=*/true);
  // The worker has been told already; once more does no harm, and may be the first it hears of it.
  finish_task(on, id, status,
              {v1::TASK_STATE_CANCELED, status.cancel_reason(),
               hive_text(on, reworded("the worker did not confirm the cancellation within the grace period",
                                      "its worker did not confirm in time")),
               /*is_revoked=*/true});
}

void on_retention(context& on, task_id id, v1::TaskStatus& status) {
  if (!is_final(status.state()) || status.plan_id() != 0 || is_item(status)) return;
  const std::int64_t due = purge_due(on, status.finished_unix_ms(), retention_of(on, status));
  // It ended anew, the retention has become longer, or there was a gap.
  if (due > on.now) return arm_timer(on, due, timer_kind::retention, id.value);
  if (is_kept_for_parent(on.tables, status)) {
    constexpr std::int64_t pause_ms_min = 60'000;
    const std::int64_t pause_ms = std::max(retention_of(on, status), pause_ms_min);
    return arm_timer(on, due_after(on.now, pause_ms), timer_kind::retention, id.value);
  }
  if (status.is_plan_parent()) {
    purge_plan(on, id);
  } else {
    purge_single_task(on, id, status);
  }
}

void on_task_timer(context& on, timer_kind kind, task_id id) {
  if (kind == timer_kind::cancel_grace) end_overdue_lingering(on, id);
  auto status = load_status(on, id);
  if (!status) return;  // purged meanwhile
  switch (kind) {
    case timer_kind::ready:
      if (status->has_rules() && (end_wait(on, id, *status) || begin_next_round(on, id, *status))) return;
      if (status->state() == v1::TASK_STATE_SCHEDULED && status->due_unix_ms() <= on.now) {
        make_ready(on, id, *status, v1::REASON_WAITS_FOR_WORKER);
      }
      return;
    case timer_kind::queue_timeout:
      return on_queue_timeout(on, id, *status);
    case timer_kind::run_timeout:
      return on_run_timeout(on, id, *status);
    case timer_kind::total_timeout:
      return on_total_timeout(on, id, *status);
    case timer_kind::cancel_grace:
      return on_cancel_grace(on, id, *status);
    default:
      return on_retention(on, id, *status);
  }
}

void fire(context& on, const due_timer& timer) {
  const auto kind = static_cast<timer_kind>(read_number(timer.row, 8, 1));
  const std::uint64_t id = read_u64(timer.row, 9);
  switch (kind) {
    case timer_kind::ready:
    case timer_kind::queue_timeout:
    case timer_kind::run_timeout:
    case timer_kind::total_timeout:
    case timer_kind::cancel_grace:
    case timer_kind::retention:
      return on_task_timer(on, kind, task_id{id});
    case timer_kind::plan_deadline:
    case timer_kind::plan_sweep:
    case timer_kind::plan_upload:
    case timer_kind::release:
      return on_plan_timer(on, kind, id, timer.value);
    case timer_kind::journal_due:
    case timer_kind::journal_purge:
    case timer_kind::child_sweep:
    case timer_kind::child_end:
      return on_journal_timer(on, kind, task_id{id}, timer.value);
    case timer_kind::sub_plan:
    case timer_kind::sub_plan_sweep:
      return on_sub_plan_timer(on, kind, id, timer.value);
    case timer_kind::signal_wait:
      return on_signal_timer(on, timer.value);
    case timer_kind::array_sweep:
      return on_array_timer(on, id);
    case timer_kind::event_retention:
      return on_event_retention(on, id != 0);
    case timer_kind::worker_retention:
      return on_worker_retention(on, worker_id{id});
    case timer_kind::token_expiry:
      return on_token_expiry(on, timer.value);
    case timer_kind::limit_key:
      return on_key_timer(on, timer.value);
    case timer_kind::hold_retention:
      return on_hold_timer(on, timer.value);
    case timer_kind::queue_sort:
      return on_sort_timer(on, timer.value);
    case timer_kind::plan_line:
      return on_line_timer(on, timer.value);
    case timer_kind::bulk_change:
      return on_bulk_timer(on, id);
    case timer_kind::files:
      return on_file_timer(on, timer.value);
    case timer_kind::schedule_start:
      return on_schedule_start(on, id);
    case timer_kind::ancestor_check:
    case timer_kind::family_turn:
      break;  // nothing arms them yet
    case timer_kind::call_expiry:
      return on_call_timer(on);
    case timer_kind::recovery:
      return on_recovery_timer(on, task_id{id}, timer.value);
    case timer_kind::array_gather:
      return on_gather_timer(on, id);
  }
  throw table_error(errc::data_loss, "a timer has an unknown kind");
}

/// Fires the tasks of a row of timer_kind::retention as timers of their own, so that the budget can end between two.
std::size_t fire_retention(context& on, const due_timer& timer, std::size_t count_max) {
  std::size_t fired = 0;
  const auto value = on.tables.get(table::timer, timer.row);  // an earlier timer may have changed it
  if (!value) return 0;
  const std::vector<std::uint64_t> ids = retained_tasks(timer.row, *value);
  // A task that this tick has added waits for the next one: if its purge threw, the undo would hide it from its row.
  const std::vector<std::uint64_t> collected = retained_tasks(timer.row, timer.value);
  const auto due = static_cast<std::int64_t>(read_u64(timer.row, 0));
  on.tables.erase(table::timer, timer.row);
  for (const std::uint64_t id : ids) {
    const bool is_added = !std::binary_search(collected.begin(), collected.end(), id);
    if (is_added || fired == count_max || (fired > 0 && is_budget_spent(on))) {
      arm_retention(on, due, task_id{id});
    } else {
      on.state.timer_at_work = timer_key(due, timer_kind::retention, id).view();
      on_task_timer(on, timer_kind::retention, task_id{id});
      ++fired;
    }
  }
  return fired;
}

/// Fires timers until the command's budget is spent; the others stay in the table. Returns how many it has popped.
std::size_t fire_within_budget(context& on, const std::vector<due_timer>& due, std::size_t count_max) {
  std::size_t popped = 0;
  for (const due_timer& timer : due) {
    if (popped >= count_max || on.work_done >= tick_work_max || is_budget_spent(on)) break;
    if (static_cast<timer_kind>(read_number(timer.row, 8, 1)) == timer_kind::retention) {
      popped += fire_retention(on, timer, count_max - popped);
      continue;
    }
    ++popped;
    if (!on.tables.erase(table::timer, timer.row)) continue;  // it went with what an earlier timer purged
    on.state.timer_at_work = timer.row;
    fire(on, timer);
  }
  return popped;
}

/// The same below level 20, where only the work of expressions is bounded.
std::size_t fire_all(context& on, const std::vector<due_timer>& due) {
  for (const due_timer& timer : due) on.tables.erase(table::timer, timer.row);
  std::size_t fired = 0;
  for (; fired < due.size() && on.work_done < tick_work_max; ++fired) {
    on.state.timer_at_work = due[fired].row;
    fire(on, due[fired]);
  }
  for (std::size_t i = fired; i < due.size(); ++i) on.tables.put(table::timer, due[i].row, due[i].value);
  return fired;
}

}  // namespace

run_limit run_limit_of(const v1::TaskStatus& status, const v1::TaskSpec& spec) {
  run_limit limit;
  const v1::Timeouts& timeouts = spec.timeouts();
  if (timeouts.run_ms() > 0) limit.due_unix_ms = due_after(status.leased_unix_ms(), timeouts.run_ms());
  // The node tells a function of its total timeout, so that it can undo its work.
  if (is_active_function(status)) return limit;
  // Unset: a step that runs before the start of its plan has come to it.
  if (timeouts.total_ms() <= 0 || status.total_since_unix_ms() == 0) return limit;
  const std::int64_t total_due = due_after(status.total_since_unix_ms(), timeouts.total_ms());
  if (total_due <= limit.due_unix_ms) limit = {total_due, true};
  return limit;
}

void fail_out_of_time(context& on, task_id id, v1::TaskStatus& status, bool is_revoked) {
  const stored_text text = hive_text(on, "the attempt ran longer than timeouts.run_ms");
  if (status.has_sub_plan()) return stop_sub_plan(on, id, status, v1::REASON_RUN_TIMEOUT, text);
  if (is_revoked && stop_for_timeout(on, id, status, v1::REASON_RUN_TIMEOUT, text)) return;
  const bool is_retryable = may_retry_out_of_time(on, id, status);
  fail_attempt(on, id, status, {v1::REASON_RUN_TIMEOUT, text, is_retryable, is_revoked});
}

void end_out_of_time(context& on, task_id id, v1::TaskStatus& status, bool is_revoked) {
  end_overdue(on, id, status,
              hive_text(on, reworded("the task did not finish within timeouts.total_ms",
                                     "it was not done within timeouts.total_ms")),
              is_revoked);
}

v1::Outcome apply_tick(context& on, const v1::Tick& command) {
  if (command.limit() == 0) return refuse(errc::invalid_argument, "must be at least 1", "limit");
  // Collected first: what they arm for now waits for the next tick, so that one tick stays bounded.
  const std::uint32_t count_max = std::min(command.limit(), timers_max);
  const auto due = collect_due(on, count_max);
  v1::Outcome outcome;
  outcome.set_count(
      static_cast<std::uint32_t>(on.has_level_20() ? fire_within_budget(on, due, count_max) : fire_all(on, due)));
  return outcome;
}

}  // namespace hive::core
