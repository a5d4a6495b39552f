#include "core/time/timer_rules.hpp"

#include <algorithm>

#include "core/admission/aging.hpp"
#include "core/admission/holds.hpp"
#include "core/admission/key_state.hpp"
#include "core/admission/lingering.hpp"
#include "core/arrays/arrays.hpp"
#include "core/attempts/repetition.hpp"
#include "core/attempts/timeouts.hpp"
#include "core/bulk/bulk_changes.hpp"
#include "core/calls/remembered_calls.hpp"
#include "core/children/children.hpp"
#include "core/durable/deadlocks.hpp"
#include "core/durable/deliveries.hpp"
#include "core/durable/drained_entities.hpp"
#include "core/durable/durable_rules.hpp"
#include "core/events/event_rules.hpp"
#include "core/families/ancestor_holds.hpp"
#include "core/families/throttled_time.hpp"
#include "core/files/cache_entries.hpp"
#include "core/files/trees.hpp"
#include "core/journal/asks.hpp"
#include "core/journal/sender_keys.hpp"
#include "core/plans/plan_changes.hpp"
#include "core/plans/plan_line.hpp"
#include "core/plans/plan_rules.hpp"
#include "core/records/interrupted_holder.hpp"
#include "core/records/journal_reader.hpp"
#include "core/records/journal_use.hpp"
#include "core/recovery/failed_rules.hpp"
#include "core/requests/task_rules.hpp"
#include "core/schedules/schedules.hpp"
#include "core/state/retention.hpp"
#include "core/steps/signal_waits.hpp"
#include "core/steps/waits.hpp"
#include "core/sub_plans/sub_plans.hpp"
#include "core/tasks/key_terms.hpp"
#include "core/tasks/lost_work.hpp"
#include "core/tasks/streams.hpp"
#include "core/tasks/task_creation.hpp"
#include "core/tasks/waiting_undo.hpp"
#include "core/tokens/token_rules.hpp"
#include "core/workers/worker_rules.hpp"

namespace hive::core {
namespace {

// The task's timeouts, or none if it has no such timer for now; read from the spec, so only when a timer fires.
bool is_over(const context& on, task_id id, std::int64_t since, std::int64_t (v1::Timeouts::*length)() const) {
  const std::int64_t length_ms = (require_spec_without_payload(on, id).timeouts().*length)();
  return length_ms > 0 && due_after(since, length_ms) <= on.now;
}

void on_queue_timeout(context& on, task_id id, v1::TaskStatus& status) {
  if (status.state() != v1::TASK_STATE_QUEUED || has_begun_workflow(status)) return;
  const v1::TaskSpec spec = require_spec_without_payload(on, id);
  if (spec.timeouts().queue_ms() <= 0) return;
  // What waits for people who hold it counts anew from the end of that.
  const auto since = waits_since(on, status, spec);
  // A hold can last for days, so a short timeout must not set the pace at which its end is looked for.
  constexpr std::int64_t held_check_ms_min = 1'000;
  const std::int64_t wait_ms_min = !since ? held_check_ms_min : 0;
  const std::int64_t due = due_after(since.value_or(on.now), std::max(spec.timeouts().queue_ms(), wait_ms_min));
  if (!since || due > on.now) return arm_timer(on, due, timer_kind::queue_timeout, id.value);
  finish_task(
      on, id, status,
      {v1::TASK_STATE_FAILED, v1::REASON_QUEUE_TIMEOUT, hive_text("no worker took it within timeouts.queue_ms")});
}

void on_run_timeout(context& on, task_id id, v1::TaskStatus& status) {
  if (!is_held(status.state()) || status.is_plan_parent() || status.is_array()) return;
  if (!is_over(on, id, status.leased_unix_ms(), &v1::Timeouts::run_ms) || postpone_run_timeout(on, id, status)) return;
  fail_out_of_time(on, id, status, /*is_revoked=*/true);
}

void on_total_timeout(context& on, task_id id, v1::TaskStatus& status) {
  if (is_final(status.state())) return;
  if (is_finally_overdue(on, status))
    return end_overdue(on, id, status,
                       hive_text("the step did not finish within the plan's finally_timeout", "finally"),
                       /*is_revoked=*/true);
  if (!is_over(on, id, total_since(status), &v1::Timeouts::total_ms)) return;  // armed anew since
  end_out_of_time(on, id, status, /*is_revoked=*/true);
}

/// Lists the run among the failures, because its undo can no longer wait for `child`, which may still have its effect.
void note_unknown_outcome(context& on, task_id run, task_id child) {
  v1::TaskStatus status = load_status(on, run).value();
  const std::string text = "the outcome of " + to_string(child) +
                           " is unknown: it did not stop in time, so an undo may have run before its effect";
  note_lost_work(on, run, status, v1::REASON_CLEANUP_FAILED, hive_text(text, "unknown_outcome"));
  store_status(on, run, status);
}

void on_cancel_grace(context& on, task_id id, v1::TaskStatus& status) {
  if (!is_stopping(status) || status.due_unix_ms() > on.now) return;
  const task_id run = find_run_with_undo(on, status);
  if (is_timed_out(status)) {
    end_timed_out(on, id, status, /*is_grace_over=*/true);
  } else {
    // The worker has been told already; once more does no harm, and may be the first it hears of it.
    finish_task(on, id, status,
                {v1::TASK_STATE_CANCELED, status.cancel_reason(),
                 hive_text("the worker did not confirm the cancellation within the grace period"),
                 /*is_revoked=*/true});
  }
  if (run.is_set() && is_final(status.state())) note_unknown_outcome(on, run, id);
}

void on_retention(context& on, task_id id, v1::TaskStatus& status) {
  if (!is_final(status.state()) || status.plan_id() != 0 || is_item(status)) return;
  const std::int64_t due = purge_due(on, status.finished_unix_ms(), retention_of(on, id, status));
  // It ended anew, the retention has become longer, or there was a gap.
  if (due > on.now) return arm_timer(on, due, timer_kind::retention, id.value);
  if (is_kept_for_parent(on.tables, status) || is_kept_for_key(on.tables, id, status) ||
      is_kept_for_retry(on, id, status)) {
    constexpr std::int64_t pause_ms_min = 60'000;
    const std::int64_t pause_ms = std::max(retention_of(on, id, status), pause_ms_min);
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
      if (status->has_rules() && resume_postponed_step(on, *status)) return;
      if (status->state() != v1::TASK_STATE_SCHEDULED || status->due_unix_ms() > on.now) return;
      if (status->reason() == v1::REASON_PARKED && status->due_unix_ms() == 0) return;  // it waits for an operator
      if (status->has_delayed_message()) return deliver_delayed_message(on, id, *status);
      return make_ready(on, id, *status, v1::REASON_WAITS_FOR_WORKER);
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

void on_file_timer(context& on, std::string_view value) {
  const std::string_view hashes = value.substr(1);
  switch (static_cast<file_timer>(value.front())) {
    case file_timer::pieces:
      return collect_pieces(on, hashes);
    case file_timer::tree:
      return collect_tree(on, hashes);
    case file_timer::cache_entry:
      return expire_cache_entry(on, hashes);
    case file_timer::cache_waiters:
      return wake_cache_waiters(on, hashes);
  }
  throw table_error{errc::data_loss, "a timer of files has an unknown kind"};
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
    case timer_kind::purged_stream:
      return expire_purged_stream(on, timer.value);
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
    case timer_kind::sender_key_expiry:
      return expire_sender_keys(on);
    case timer_kind::stream_trim:
      return on_stream_timer(on, task_id{id});
    case timer_kind::ask_check:
      break_deadlock(on, task_id{id});
      return settle_asks_to(on, task_id{id});
    case timer_kind::drain_sweep:
      return wake_drained_entities(on, task_id{id});
    case timer_kind::recovery:
      return on_recovery_timer(on, task_id{id}, timer.value);
    case timer_kind::array_gather:
      return on_gather_timer(on, id);
  }
  throw table_error(errc::data_loss, "a timer has an unknown kind");
}

}  // namespace hive::core
