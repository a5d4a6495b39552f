#include "core/tasks/task_transitions.hpp"

#include <algorithm>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/admission/abandoned_grants.hpp"
#include "core/admission/admission.hpp"
#include "core/admission/aging.hpp"
#include "core/admission/cached_wakings.hpp"
#include "core/admission/kept_units.hpp"
#include "core/admission/key_state.hpp"
#include "core/admission/lingering.hpp"
#include "core/admission/resource_classes.hpp"
#include "core/admission/signature_budget.hpp"
#include "core/admission/task_index.hpp"
#include "core/admission/wakings.hpp"
#include "core/calls/remembered_calls.hpp"
#include "core/files/cache_twins.hpp"
#include "core/files/file_rules.hpp"
#include "core/files/outcomes.hpp"
#include "core/listing/error_groups.hpp"
#include "core/records/interrupted_holder.hpp"
#include "core/records/journal_use.hpp"
#include "core/runs/run_options.hpp"
#include "core/runs/version_counts.hpp"
#include "core/state/attempt_end.hpp"
#include "core/state/machine_state.hpp"
#include "core/state/retention.hpp"
#include "core/tasks/array_task.hpp"
#include "core/tasks/asked_tasks.hpp"
#include "core/tasks/backoff.hpp"
#include "core/tasks/child_links.hpp"
#include "core/tasks/idempotency.hpp"
#include "core/tasks/journal_purge.hpp"
#include "core/tasks/key_terms.hpp"
#include "core/tasks/label_index.hpp"
#include "core/tasks/parked_index.hpp"
#include "core/tasks/replaced_tasks.hpp"
#include "core/tasks/signal_waiters.hpp"
#include "core/tasks/stopping.hpp"
#include "core/tasks/streams.hpp"
#include "core/tasks/sub_plan_task.hpp"
#include "core/tasks/task_creation.hpp"
#include "core/tasks/task_hooks.hpp"
#include "core/tasks/unfinished_work.hpp"
#include "core/tasks/uniqueness.hpp"

namespace hive::core {
namespace {

event_name final_event(v1::TaskState state) {
  switch (state) {
    case v1::TASK_STATE_COMPLETED:
      return event_name::task_completed;
    case v1::TASK_STATE_FAILED:
      return event_name::task_failed;
    case v1::TASK_STATE_SKIPPED:
      return event_name::task_skipped;
    default:
      return event_name::task_canceled;
  }
}

/// Workers delay the report of a start, and leave it out for a short attempt, so only they know its exact run time.
std::int64_t run_time(const context& on, task_id id, const v1::TaskStatus& status) {
  if (status.started_unix_ms() == 0) return 0;
  const bool is_reported = on.report != nullptr && on.report->ran_ms() != 0 && on.report->task_id() == id.value;
  if (!is_reported) return on.now - status.started_unix_ms();
  const auto leased_ms = static_cast<std::uint64_t>(on.now - status.leased_unix_ms());
  return static_cast<std::int64_t>(std::min<std::uint64_t>(on.report->ran_ms(), leased_ms));
}

/// The lease is about to end, although the worker may still run the attempt.
void abandon_attempt(context& on, task_id id, const v1::TaskStatus& status, v1::Reason reason) {
  revoke(on, id, status, reason);
  abandon_grant(on, id, status, {status.worker_id()});
}

constexpr int past_attempts_max = 10;
constexpr std::size_t past_text_bytes_max = 256;

/// Keeps the summary of a task's journal right. Call it before the task's state changes to `to`.
void note_journal_transition(v1::TaskStatus& status, v1::TaskState to) {
  v1::JournalStatus& summary = *status.mutable_journal();
  summary.clear_needed();
  summary.clear_suspended_unix_ms();
  // A waking ends when its attempt starts. A lease that comes straight back was no start.
  if (to == v1::TASK_STATE_RUNNING || (is_held(status.state()) && to != v1::TASK_STATE_QUEUED))
    summary.clear_is_waking();
  if (!is_final(to)) {
    if (is_held(status.state())) summary.clear_failed_number();  // only an attempt has failed
    return;
  }
  if (summary.stop().first_number() != 0) summary.set_failed_number(summary.stop().first_number());
  summary.clear_stop();
  summary.clear_copy();
  summary.clear_cached();
  summary.clear_is_active();
  summary.clear_is_waking();
  summary.clear_is_reopening();
}

void keep_attempt(const context& on, v1::TaskStatus& status, std::int64_t ended, v1::Reason reason,
                  const stored_text& text) {
  const bool is_of_worker = status.attempt() != 0 && !status.is_plan_parent() && !status.is_array();
  if (!is_of_worker) return;
  auto& past = *status.mutable_past_attempts();
  if (!past.empty() && past.rbegin()->attempt() == status.attempt()) return;
  if (past.size() == past_attempts_max) past.DeleteSubrange(0, 1);
  v1::PastAttempt& one = *past.Add();
  one.set_attempt(status.attempt());
  one.set_worker_id(status.worker_id());
  one.set_worker_version(status.worker_version());
  one.set_queued_unix_ms(status.queued_unix_ms());
  one.set_leased_unix_ms(status.leased_unix_ms());
  one.set_started_unix_ms(status.started_unix_ms());
  one.set_ended_unix_ms(ended);
  one.set_reason(reason);
  if (status.has_usage()) *one.mutable_usage() = status.usage();
  set_text(one, text.cut(past_text_bytes_max));
  if (status.state() == v1::TASK_STATE_FAILED) views::error_grouping{on.tables}.mark_past_attempt(status);
}

/// The task keeps a copy, because its worker can be purged, or register again with another version.
void note_worker_version(const context& on, v1::TaskStatus& status) {
  status.clear_worker_version();
  const auto worker = on.state.workers.find(status.worker_id());
  if (worker == on.state.workers.end()) return;
  const std::string& version = worker->second.record.spec().version();
  if (!version.empty()) status.set_worker_version(version);
}

/// Such a task is never queued. Its timer delivers the message.
void schedule_message(context& on, task_id id, v1::TaskStatus& status) {
  if (status.state() != v1::TASK_STATE_SCHEDULED)
    transition(on, id, status, v1::TASK_STATE_SCHEDULED, v1::REASON_NOT_BEFORE);
  status.set_due_unix_ms(std::max(status.not_before_unix_ms(), on.now));
  arm_timer(on, status.due_unix_ms(), timer_kind::ready, id.value);
}

/// Whether the attempt of a guarded run has failed without an exception that the function could have handled.
bool is_guarded_interruption(const v1::TaskStatus& status, const attempt_failure& how) {
  if (!status.run().is_guarded()) return false;
  if (how.reason == v1::REASON_RUN_TIMEOUT) return true;
  return !status.has_error() && (how.is_retryable || status.journal().is_active());
}

/// Whether a guarded run is being canceled without having had a chance to clean up.
bool skips_cleanup(const context& on, task_id id, const v1::TaskStatus& status, const ending& how) {
  if (!status.run().is_guarded() || !status.journal().is_active() || is_undoing(status)) return false;
  if (how.state != v1::TASK_STATE_CANCELED || status.journal().is_reopening()) return false;
  return (on.report == nullptr || status.cancel_requested()) && !has_entity_state(on.tables, id);
}

}  // namespace

void keep_last_attempt(const context& on, v1::TaskStatus& status) {
  keep_attempt(on, status, status.finished_unix_ms(), status.reason(), reason_text_of(status));
}

void transition(context& on, task_id id, v1::TaskStatus& status, v1::TaskState to, v1::Reason reason,
                const stored_text& text) {
  const v1::TaskState from = status.state();
  if (!is_allowed(from, to)) throw broken_invariant{to_string(id) + ": " + forbidden_transition(from, to).message};
  HIVE_ASSERT(to != v1::TASK_STATE_LEASED);  // only take_lease() takes the units of its limits
  if (status.reason() == v1::REASON_WAITS_FOR_SIGNAL) leave_signal_wait(on, id, status);
  const worker_id worker{status.worker_id()};
  const bool was_keeping = status.has_limits() && is_keeping_attempt(status);
  const bool keeps_lease = is_held(from) && is_held(to);  // leased -> running: its row stays as it is
  if (from != v1::TASK_STATE_UNSPECIFIED) {
    if (!keeps_lease) erase_index(on, id, status);
    count_task(on, status, -1);
  }
  if (is_held(from) && !is_held(to) && status.worker_id() != 0) {
    on.out.freed_slots.push_back({worker, id, attempt{status.attempt()}});
  }
  if (status.has_journal()) {
    note_journal_transition(status, to);
    if (from == v1::TASK_STATE_QUEUED) forget_cached_waking(on.state, id);
    if (!is_held(to)) discard_open_tries(on, id, status);
    if (is_final(to) || is_parked_for(status, parking_status::CAUSE_ATTEMPTS)) end_parking(on, id, status);
    if (reason == v1::REASON_SUSPENDED) end_bug_parking(on, id, status);
    if (is_final(to)) check_asks_later(on, id);
    // A forced state passes through blocked, whether or not the task runs again.
    if (is_final(from) && reason != v1::REASON_UPDATED_BY_CLIENT) on_journal_task_reopened(on, id, status, from);
  }
  note_run_transition(on, id, status, to);
  if (is_held(from) && !is_held(to) && !is_final(to) && reason != v1::REASON_SUSPENDED)
    keep_attempt(on, status, on.now, reason, text);
  if (!is_held(to) && !is_final(to)) status.set_worker_id(0);
  if (from == v1::TASK_STATE_RUNNING) status.set_ran_ms(run_time(on, id, status));
  if (!is_held(to)) status.clear_timeout_reason();
  status.set_updated_unix_ms(on.now);
  if (is_final(from) && !is_final(to)) {
    v1::Rerun& rerun = *status.mutable_rerun();
    rerun.set_count(rerun.count() + 1);
    rerun.set_after_attempt(status.attempt());
    rerun.set_since_unix_ms(on.now);
  }
  status.set_state(to);
  on.state.moved.note_moved(id, to);
  if (is_final(to)) on.out.note_end(id);
  status.set_reason(reason);
  set_reason_text(status, text.cut(on.state.limits.reason_text_bytes_max));
  status.set_due_unix_ms(0);
  status.clear_is_retrying();
  if (!keeps_lease) put_index(on, id, status);
  count_task(on, status, 1);
  if (status.has_limits()) update_kept_units(on, id, status, from, was_keeping);
  if (is_held(from) && !is_held(to)) {
    const bool lingers = reason == v1::REASON_UPDATED_BY_CLIENT && linger(on, id, status, worker);
    if (!lingers) free_units(on, status);
  }
  if (claims_key_at_lease(status) && !is_final(to)) note_twin_transition(on, id, status);
  if (status.schedule_id() != 0) on_scheduled_task_changed(on, id, status, from);
}

void enter_ready(context& on, task_id id, v1::TaskStatus& status, v1::Reason reason, const stored_text& text,
                 const v1::TaskSpec* spec) {
  if (is_final(status.state())) keep_last_attempt(on, status);
  status.set_progress_ppm(0);
  status.clear_progress_message();
  status.set_cancel_requested(false);
  status.set_cancel_reason(v1::REASON_UNSPECIFIED);
  status.set_finished_unix_ms(0);
  if (status.has_delayed_message()) return schedule_message(on, id, status);
  if (status.not_before_unix_ms() > on.now) {
    transition(on, id, status, v1::TASK_STATE_SCHEDULED, v1::REASON_NOT_BEFORE, text);
    status.set_due_unix_ms(status.not_before_unix_ms());
    arm_timer(on, status.due_unix_ms(), timer_kind::ready, id.value);
    return;
  }
  // A lease must end in the queue that counts it. Only then can the item follow an array that was moved.
  const bool follows_later = is_item(status) && is_held(status.state());
  if (is_item(status) && !follows_later) follow_array(on, status);
  if (status.has_sub_plan()) return open_sub_plan(on, id, status);
  if (status.has_journal() || status.has_run()) sign_for_queue(on, status);
  ask_for_limits(on, id, status, spec);
  set_age(on, id, status);
  if (status.is_array()) {
    open_array(on, id, status);
    return release_unique_key(on, id, status, v1::Unique::WAITING);
  }
  transition(on, id, status, v1::TASK_STATE_QUEUED, reason, text);
  status.set_queued_unix_ms(on.now);
  if (status.has_kept_units()) sign_as_keeper(on, id, status);
  if (follows_later) {
    stand_elsewhere(on, id, status, [&] {
      follow_array(on, status);
      ask_for_limits(on, id, status, spec);
      set_age(on, id, status);
    });
  }
  // A retry that has just emptied the journal has also dropped the run that the signature names.
  if (status.has_run() || status.has_journal()) sign_queued_run(on, id, status);
  if (status.attempt() != 0 || status.has_rerun()) widen_class(on, id, status);
  if (status.journal().has_cached()) note_cached_waking(on, id, status);
  if (status.has_run() && status.run().is_structured() && status.journal().is_reopening())
    arm_timer(on, on.now, timer_kind::journal_due, id.value);  // for a refused_retry
  if (!status.has_timeouts() || has_begun_workflow(status)) return;
  const std::int64_t queue_ms =
      spec != nullptr ? spec->timeouts().queue_ms() : require_spec_without_payload(on, id).timeouts().queue_ms();
  if (queue_ms > 0) arm_timer(on, due_after(on.now, queue_ms), timer_kind::queue_timeout, id.value);
}

void make_ready(context& on, task_id id, v1::TaskStatus& status, v1::Reason reason, const stored_text& text,
                const v1::TaskSpec* spec) {
  const bool was_on_worker = is_on_worker(status);
  enter_ready(on, id, status, reason, text, spec);
  if (status.state() == v1::TASK_STATE_QUEUED) {
    emit_task(on, event_name::task_queued, id, status, {.message = reason_text_of(status)});
    if (was_on_worker) mark_attempt_end(on, status);
  }
  const bool is_open_array = status.state() == v1::TASK_STATE_RUNNING;
  if (is_open_array) emit_task(on, event_name::task_started, id, status);
  store_status(on, id, status);
  // It was canceled when its last item had all but completed.
  if (is_open_array && status.is_array() && is_done(require_array(on, status.array_id()).row)) {
    finish_task(on, id, status, {v1::TASK_STATE_COMPLETED, v1::REASON_UNSPECIFIED});
  }
}

void end_task(context& on, task_id id, v1::TaskStatus& status, const ending& how) {
  HIVE_ASSERT(is_final(how.state));
  const bool was_held = is_held(status.state());
  const bool was_on_worker = is_on_worker(status);
  if (how.is_revoked && was_held) abandon_attempt(on, id, status, how.reason);
  const bool is_workflow = status.has_journal() && status.run().is_structured() && status.run().is_fixed();
  if (skips_cleanup(on, id, status, how)) {
    status.mutable_journal()->mutable_stop()->set_state(how.state);
    status.mutable_journal()->mutable_stop()->set_reason(how.reason);
  }
  const bool was_undoing = is_undoing(status);
  const auto stop = is_workflow ? std::optional{status.journal().stop()} : std::nullopt;
  transition(on, id, status, how.state, how.reason, how.text);
  const bool has_untaken = status.journal().untaken_signals() != 0;
  // An entity that fails while it loads its first state must also say what it leaves.
  if (has_untaken && (how.text.empty() || keeps_first_signals(on.tables, id, status)))
    note_left_signals(on, id, status);
  if (status.has_journal()) name_unfinished_work(on, id, status);
  if (stop) note_workflow_end(on, id, status, *stop);
  if (was_undoing || status.journal().undo_entries() != 0) note_failed_cleanup(on, id, status, was_undoing);
  forget_limits(on, status);
  if (status.has_run()) sign_for_end(on, status);
  release_signature_charge(on, id);
  release_unique_key(on, id, status, v1::Unique::ACTIVE);
  if (status.has_cache() || status.is_array()) keep_outputs(on, id, status);
  if (status.has_lineage()) record_outcome(on, id, status);
  const task_id successor{status.successor_task_id()};
  status.clear_successor_task_id();
  if (status.parent().is_persistent()) status.mutable_parent()->clear_is_persistent();  // nobody awaits a retry
  status.set_finished_unix_ms(on.now);
  status.set_cancel_requested(false);
  status.set_cancel_reason(v1::REASON_UNSPECIFIED);
  status.clear_failure_reason();
  set_failure_text(status, {});
  if (how.reason != v1::REASON_POISON) status.set_workers_lost(0);
  if (how.reason != v1::REASON_RETURNED_TOO_OFTEN) status.set_returns(0);
  if (how.state == v1::TASK_STATE_COMPLETED) {
    status.set_progress_ppm(1'000'000);
    status.clear_error();
  }
  emit_task(on, final_event(how.state), id, status,
            {.message = reason_text_of(status),
             .wait_ms = was_held ? run_time(on, id, status) : 0,
             .total_ms = on.now - status.created_unix_ms()});
  if (was_on_worker) mark_attempt_end(on, status);
  if (status.plan_id() == 0 && !is_item(status) && !status.is_sub_plan()) {
    arm_timer(on, due_after(on.now, retention_of(on, id, status)), timer_kind::retention, id.value);
  }
  store_status(on, id, status);
  if (has_untaken && how.state == v1::TASK_STATE_COMPLETED) on_signals_left(on, id, status);
  if (status.has_children()) cancel_children(on, id);
  if (status.has_parent() || successor.is_set()) on_awaited_task_ended(on, id, status, successor);
}

void finish_task(context& on, task_id id, v1::TaskStatus& status, const ending& how) {
  end_task(on, id, status, how);
  if (is_item(status) || status.plan_id() != 0) on_member_ended(on, id, status);
}

void fail_or_stall(context& on, task_id id, v1::TaskStatus& status, const ending& how) {
  if (!status.run().is_guarded() || status.worker_id() == 0) return finish_task(on, id, status, how);
  if (how.is_revoked) abandon_attempt(on, id, status, how.reason);
  status.mutable_journal()->set_is_active(true);  // so that a cancel lets it clean up
  transition(on, id, status, v1::TASK_STATE_SCHEDULED, v1::REASON_PARKED, how.text);
  if (!status.past_attempts().empty()) status.mutable_past_attempts()->rbegin()->set_reason(how.reason);
  parking_status& parking = begin_parking(on, id, status, parking_status::CAUSE_ATTEMPTS);
  parking.set_count(1);
  set_message(parking, reason_text_of(status));
  status.mutable_journal()->set_is_waking(true);
  status.set_failures(0);
  status.set_workers_lost(0);
  status.set_returns(0);
  status.clear_failure_reason();
  set_failure_text(status, {});
  emit_task(on, event_name::task_parked, id, status, {.message = reason_text_of(status)});
  mark_attempt_end(on, status);
  store_status(on, id, status);
  admit_task(on, id, status);
}

void take_lease(context& on, task_id id, v1::TaskStatus& status, worker_id worker, v1::TaskState to,
                v1::Reason reason) {
  const bool is_new = status.state() == v1::TASK_STATE_UNSPECIFIED;  // items are leased when they are made
  HIVE_ASSERT(is_new ? is_item(status) : status.state() == v1::TASK_STATE_QUEUED);
  HIVE_ASSERT(to == (worker.is_set() ? v1::TASK_STATE_LEASED : v1::TASK_STATE_RUNNING));
  if (status.has_run() || status.journal().is_waking()) sign_for_lease(on, id, status);
  if (status.journal().has_cached()) {
    status.mutable_journal()->clear_cached();
    forget_cached_waking(on.state, id);
  }
  // First, so that its key of fairness always has a task.
  if (status.has_kept_units()) {
    take_kept_units(on, id, status);
  } else {
    take_units(on, status);
  }
  if (status.journal().is_waking()) {  // it has paid for its start already
    refund_rate(on, status);
    if (to == v1::TASK_STATE_RUNNING) status.mutable_journal()->clear_is_waking();
  }
  if (!is_new) {
    erase_index(on, id, status);
    count_task(on, status, -1);
  }
  status.set_state(to);
  on.state.moved.note_moved(id, to);
  status.set_reason(reason);
  set_reason_text(status, {});
  status.set_worker_id(worker.value);
  note_worker_version(on, status);
  status.set_attempt(status.attempt() + 1);
  status.set_attempt_log_bytes(0);
  status.set_leased_unix_ms(on.now);
  status.set_started_unix_ms(to == v1::TASK_STATE_RUNNING ? on.now : 0);
  status.clear_ran_ms();
  status.clear_error();
  status.set_updated_unix_ms(on.now);
  put_index(on, id, status);
  count_task(on, status, 1);
  release_unique_key(on, id, status, v1::Unique::WAITING);
  if (is_new) return insert_status(on, id, status);
  store_status(on, id, status);
}

void requeue_task(context& on, task_id id, v1::TaskStatus& status, v1::Reason reason, const stored_text& text) {
  make_ready(on, id, status, reason, text);
  sign_again(on, id, status);
  admit_task(on, id, status);
}

void begin_anew(context& on, task_id id, v1::TaskStatus& status) {
  // The attempt's error group depends on the traceback, which is cleared below.
  if (status.state() == v1::TASK_STATE_FAILED) keep_last_attempt(on, status);
  status.set_failures(0);
  status.set_workers_lost(0);
  status.set_returns(0);
  status.set_round(0);
  status.clear_error();
  if (status.has_timeouts()) arm_total_timeout(on, id, status, require_spec_without_payload(on, id));
}

void return_task(context& on, task_id id, v1::TaskStatus& status, const stored_text& text, bool is_pausing,
                 bool is_counted) {
  HIVE_ASSERT(is_held(status.state()));
  if (is_counted) status.set_returns(status.returns() + 1);
  const std::uint32_t returns_max = on.state.limits.returns_max;
  if (is_counted && returns_max != 0 && status.returns() >= returns_max) {
    const stored_text why =
        hive_text("workers returned the task " + std::to_string(status.returns()) + " times in a row")
            .followed_by("; the last time: ", text);
    return fail_or_stall(on, id, status, {v1::TASK_STATE_FAILED, v1::REASON_RETURNED_TOO_OFTEN, why});
  }
  if (!is_pausing) return requeue_task(on, id, status, v1::REASON_LEASE_RETURNED, text);
  const std::int64_t run_ms = run_time(on, id, status);
  transition(on, id, status, v1::TASK_STATE_SCHEDULED, v1::REASON_LEASE_RETURNED, text);
  status.set_workers_lost(0);
  status.set_due_unix_ms(due_after(on.now, return_backoff_ms(on.state.limits, status.returns())));
  arm_timer(on, status.due_unix_ms(), timer_kind::ready, id.value);
  emit_task(on, event_name::task_returned, id, status,
            {.message = reason_text_of(status), .due_unix_ms = status.due_unix_ms(), .wait_ms = run_ms});
  mark_attempt_end(on, status);
  store_status(on, id, status);
  admit_task(on, id, status);
}

void fail_attempt(context& on, task_id id, v1::TaskStatus& status, const attempt_failure& how,
                  std::int64_t retry_after_ms) {
  HIVE_ASSERT(is_held(status.state()));
  status.set_failures(status.failures() + 1);
  status.set_returns(0);
  if (status.cancel_requested()) {
    finish_task(on, id, status, {v1::TASK_STATE_CANCELED, status.cancel_reason(), how.text, how.is_revoked});
    return;
  }
  const bool may_stall = is_guarded_interruption(status, how);
  if (is_undoing(status) && !may_stall && (how.reason == v1::REASON_HANDLER_ERROR || !how.is_retryable)) {
    const ending stop = ending_of_undo(status);
    return finish_task(on, id, status, {stop.state, stop.reason, how.text, how.is_revoked});
  }
  if (how.is_retryable) {
    const v1::TaskSpec spec = require_spec_without_payload(on, id);
    const std::int64_t delay_ms =
        retry_after_ms > 0 ? retry_after_ms
                           : backoff_ms(spec.retry(), on.state.limits, status.failures(), id, status.attempt());
    const std::int64_t due = due_after(on.now, delay_ms);
    const std::uint32_t allowed = attempts_of(spec.retry(), on.state.limits);
    const bool persists = is_persistent_child(status);
    if (persists && !how.is_error)
      status.mutable_parent()->set_cut_off_attempts(status.parent().cut_off_attempts() + 1);
    const std::uint32_t used = persists ? status.parent().cut_off_attempts() : status.failures();
    if (used < allowed && is_in_retry_time(on, status, due)) {
      if (how.is_revoked) abandon_attempt(on, id, status, how.reason);
      const std::int64_t run_ms = run_time(on, id, status);
      const bool was_on_worker = is_on_worker(status);
      transition(on, id, status, v1::TASK_STATE_SCHEDULED, v1::REASON_RETRY_BACKOFF, how.text);
      if (!status.past_attempts().empty()) status.mutable_past_attempts()->rbegin()->set_reason(how.reason);
      views::error_grouping{on.tables}.mark_past_attempt(status);
      if (!status.has_sub_plan()) mark_retrying(on, status);
      status.set_failure_reason(how.reason);
      set_failure_text(status, reason_text_of(status));
      status.set_workers_lost(0);
      status.set_due_unix_ms(due);
      arm_timer(on, status.due_unix_ms(), timer_kind::ready, id.value);
      emit_task(on, event_name::task_retry_scheduled, id, status,
                {.message = reason_text_of(status), .due_unix_ms = status.due_unix_ms(), .wait_ms = run_ms});
      if (was_on_worker) mark_attempt_end(on, status);
      store_status(on, id, status);
      if (status.failures() >= allowed) on_child_failing(on, id, status);
      admit_task(on, id, status);
      return;
    }
  }
  const ending failed{v1::TASK_STATE_FAILED, how.reason, how.text, how.is_revoked};
  if (may_stall) return fail_or_stall(on, id, status, failed);
  finish_task(on, id, status, failed);
}

void request_cancel(context& on, task_id id, v1::TaskStatus& status, v1::Reason reason, const stored_text& text,
                    std::int64_t grace_ms) {
  HIVE_ASSERT(is_held(status.state()));
  if (status.cancel_requested()) return;
  if (status.has_sub_plan()) return stop_sub_plan(on, id, status, reason, text);
  if (status.is_array()) {
    return cancel_array(on, id, status, {{v1::TASK_STATE_CANCELED, reason, text}, /*is_canceling=*/true, grace_ms});
  }
  if (status.worker_id() == 0) {
    finish_task(on, id, status, {v1::TASK_STATE_CANCELED, reason, text});
    return;
  }
  limit_grace(on, id, status, grace_ms);
  status.clear_timeout_reason();
  status.set_cancel_requested(true);
  status.set_cancel_reason(reason);
  status.set_reason(v1::REASON_CANCEL_REQUESTED);
  set_reason_text(status, text.cut(on.state.limits.reason_text_bytes_max));
  revoke(on, id, status, v1::REASON_CANCEL_REQUESTED);
  emit_task(on, event_name::task_cancel_requested, id, status,
            {.message = reason_text_of(status), .due_unix_ms = status.due_unix_ms()});
  store_status(on, id, status);
}

void erase_task(context& on, task_id id, const v1::TaskStatus& status, bool is_counted) {
  HIVE_ASSERT(!is_held(status.state()));  // its units and its worker's slot would never be freed
  HIVE_ASSERT(on.state.signatures.at(status.signature_id()).tasks->value > 0);
  const key row = key{}.u64(id.value);
  erase_index(on, id, status);
  if (is_counted) count_task(on, status, -1);
  if (status.has_sub_plan()) {
    v1::TaskStatus step = status;
    drop_sub_plan(on, step);
  }
  if (status.is_array() && status.array_id() != 0) {
    v1::TaskStatus array = status;
    drop_array(on, array);
  }
  if (status.plan_id() == 0 && !is_item(status)) {  // a step's key is never registered
    const v1::TaskSpec spec = require_spec_without_payload(on, id);
    if (!spec.idempotency_key().empty()) {
      on.tables.erase(table::idempotency, task_idempotency_key(spec.idempotency_key()));
      remember_purged_call(on, spec.idempotency_key(), status.created_unix_ms());
    }
    if (!spec.labels().empty()) reindex_labels(on, id, {});
  } else {
    reindex_labels(on, id, {});
  }
  if (status.has_journal()) {
    purge_journal(on, id);
    check_asks_later(on, id);
  }
  if (status.has_merged_keys()) purge_merged_keys(on, id);
  if (status.has_lost_work()) on.tables.erase(table::lost_work, row);
  if (status.has_delayed_message()) on.tables.erase(table::signal_start, row);
  if (has_readers(status)) purge_messages(on, id, status);
  if (!is_final(status.state())) count_pinned_run(on, status.run().version(), -1);
  if (status.has_result()) on.tables.erase(table::task_result, row);
  if (status.log_bytes() != 0) {
    std::vector<std::uint64_t> offsets;
    on.tables.scan(table::task_log, row, [&](std::string_view at, std::string_view) {
      if (read_u64(at, 0) != id.value) return false;
      offsets.push_back(read_u64(at, 8));
      return true;
    });
    for (const std::uint64_t offset : offsets) on.tables.erase(table::task_log, key{}.u64(id.value).u64(offset));
  }
  release_unique_key(on, id, status, v1::Unique::ALWAYS);
  erase_replacement_rows(on, id, status);
  if (status.has_lineage()) forget_outcome(on, status);
  on.tables.erase(table::task_spec, row);
  on.tables.erase(table::task_payload, row);
  on.tables.erase(table::task_status, row);
  on.state.moved.note_erased(id);
  on.out.note_end(id);
  on.state.signatures.count_task(status.signature_id(), -1, on.state.counters);
  release_signature_charge(on, id);
}

void start_task(context& on, task_id id, v1::TaskStatus& status) {
  HIVE_ASSERT(status.state() == v1::TASK_STATE_LEASED);
  const std::int64_t due = status.due_unix_ms();
  const stored_text text = reason_text_of(status);
  transition(on, id, status, v1::TASK_STATE_RUNNING, is_stopping(status) ? status.reason() : v1::REASON_EXECUTING,
             text);
  status.set_due_unix_ms(due);
  status.set_started_unix_ms(on.now);
  emit_task(on, event_name::task_started, id, status, {.wait_ms = on.now - status.leased_unix_ms()});
}

}  // namespace hive::core
