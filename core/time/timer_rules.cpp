#include "core/time/timer_rules.hpp"

#include <algorithm>

#include "base/wording.hpp"
#include "core/admission/aging.hpp"
#include "core/admission/holds.hpp"
#include "core/admission/key_state.hpp"
#include "core/admission/lingering.hpp"
#include "core/arrays/arrays.hpp"
#include "core/bulk/bulk_changes.hpp"
#include "core/calls/remembered_calls.hpp"
#include "core/children/ancestor_holds.hpp"
#include "core/children/throttled_time.hpp"
#include "core/children/throttling.hpp"
#include "core/files/file_rules.hpp"
#include "core/journal/journal.hpp"
#include "core/machine/rules.hpp"
#include "core/plans/plan_line.hpp"
#include "core/plans/plan_rules.hpp"
#include "core/records/journal_reader.hpp"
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
  // A hold can last for days, so a short timeout must not set the pace at which its end is looked for.
  constexpr std::int64_t held_check_ms_min = 1'000;
  const std::int64_t wait_ms_min = !since && on.has_level_21() ? held_check_ms_min : 0;
  const std::int64_t due = due_after(since.value_or(on.now), std::max(spec.timeouts().queue_ms(), wait_ms_min));
  if (!since || due > on.now) return arm_timer(on, due, timer_kind::queue_timeout, id.value);
  finish_task(
      on, id, status,
      {v1::TASK_STATE_FAILED, v1::REASON_QUEUE_TIMEOUT, hive_text(on, "no worker took it within timeouts.queue_ms")});
}

void on_run_timeout(context& on, task_id id, v1::TaskStatus& status) {
  if (!is_held(status.state()) || status.is_plan_parent() || status.is_array()) return;
  if (!is_over(on, id, status.leased_unix_ms(), &v1::Timeouts::run_ms) || postpone_run_timeout(on, id, status)) return;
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

}  // namespace

void fire_timer(context& on, const due_timer& timer) {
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
      return on_ancestor_check(on, task_id{id});
    case timer_kind::family_turn:
      return on_family_turn(on, id);
    case timer_kind::call_expiry:
      return on_call_timer(on);
    case timer_kind::recovery:
      return on_recovery_timer(on, task_id{id}, timer.value);
    case timer_kind::array_gather:
      return on_gather_timer(on, id);
  }
  throw table_error(errc::data_loss, "a timer has an unknown kind");
}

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

}  // namespace hive::core
