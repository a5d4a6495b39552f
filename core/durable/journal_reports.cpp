// The reports of durable functions: records, emits, suspensions and restarts.
#include <algorithm>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "base/json_scanner.hpp"
#include "core/admission/entity_turns.hpp"
#include "core/admission/lingering.hpp"
#include "core/admission/request_advice.hpp"
#include "core/attempts/parking.hpp"
#include "core/attempts/timeouts.hpp"
#include "core/durable/calls.hpp"
#include "core/durable/deadlocks.hpp"
#include "core/durable/drained_entities.hpp"
#include "core/durable/durable_rules.hpp"
#include "core/durable/emits.hpp"
#include "core/durable/keyed_signals.hpp"
#include "core/durable/records.hpp"
#include "core/files/cache_twins.hpp"
#include "core/journal/failing_entries.hpp"
#include "core/journal/journal.hpp"
#include "core/journal/published_state.hpp"
#include "core/plans/item_places.hpp"
#include "core/plans/places.hpp"
#include "core/plans/plan_changes.hpp"
#include "core/records/file_rows.hpp"
#include "core/records/interrupted_holder.hpp"
#include "core/runs/run_options.hpp"
#include "core/state/attempt_end.hpp"
#include "core/state/plan_record.hpp"
#include "core/tasks/stopping.hpp"
#include "core/tasks/task_hooks.hpp"
#include "core/tasks/task_rows.hpp"
#include "core/validation/text_rules.hpp"
#include "core/workers/worker_rules.hpp"

namespace hive::core {
namespace {

/// Whether the attempt has to stop at once, so that the journal takes nothing more from it.
bool is_cut_off(const v1::TaskStatus& status) {
  return is_timed_out(status) || (status.cancel_requested() && is_active_function(status));
}

std::optional<error> check_journal_report(const context& on, task_id id, const v1::TaskStatus& status,
                                          const v1::TaskReport& report) {
  if (auto failure = check_published(on, id, status, report.journal())) return failure;
  if (report.has_suspended()) return check_suspension(on, id, status, report.suspended());
  if (report.has_restarted()) {
    if (auto failure = check_entry_value(on, report.restarted().payload(), "restarted.payload")) return failure;
    const auto checked =
        check_text(report.restarted().content_type(), on.state.limits.name_bytes_max, "restarted.content_type");
    return checked ? std::nullopt : std::optional{checked.failure()};
  }
  if (is_cut_off(status)) return error{errc::failed_precondition, "the attempt was asked to stop", "attempt"};
  return report.has_emit() ? std::nullopt : check_record(on, id, status, report.record());
}

/// Ends the attempt. It is no failure, and does not show among the past attempts.
void block(const open_journal& journal) {
  journal.status.set_workers_lost(0);
  journal.status.set_returns(0);
  transition(journal.on, journal.id, journal.status, v1::TASK_STATE_BLOCKED, v1::REASON_SUSPENDED);
  journal.summary().set_suspended_unix_ms(journal.on.now);
}

/// [stores] A suspended step or item gives its place to another one, unless it keeps units: that one might wait for
/// them, and never give the place back.
void store_suspended(const open_journal& journal) {
  context& on = journal.on;
  if (journal.status.has_kept_units()) return store_status(on, journal.id, journal.status);
  if (!is_suspended(journal.status) || !journal.status.has_place()) {
    store_status(on, journal.id, journal.status);
    if (is_suspended(journal.status) && is_item(journal.status)) suspend_item(on, journal.id, journal.status);
    return;
  }
  plan_record plan = load_plan(on, plan_id{journal.status.plan_id()}).value();
  leave_place(plan, journal.status);
  store_status(on, journal.id, journal.status);
  settle(on, plan);
  store_plan(on, plan);
}

/// Only a journal with digests has positions.
void note_position(const open_journal& journal, const v1::JournalSuspension& suspension) {
  if (suspension.awaited().empty() || (!journal.status.run().has_digests() && suspension.position() == 0)) return;
  v1::JournalStatus& summary = journal.summary();
  const std::uint32_t position = std::min(suspension.position(), summary.last_number());
  summary.set_suspended_position(std::max(summary.suspended_position(), position));
}

void note_cache(const open_journal& journal, std::uint32_t number) {
  if (number == 0 || number > journal.summary().last_number()) return;
  const auto worker = journal.on.state.workers.find(journal.status.worker_id());
  if (worker == journal.on.state.workers.end()) return;
  v1::CachedJournal& cached = *journal.summary().mutable_cached();
  cached.set_worker_id(worker->first);
  cached.set_session(worker->second.record.session());
  cached.set_number(number);
}

/// A function runs its steps itself, so it suspends for one only during its backoff.
bool suspends_for_retry(const v1::TaskStatus& status, const v1::JournalSuspension& suspension) {
  const auto is_step = [](const v1::JournalKey& one) { return one.kind() == v1::JournalKey::KIND_STEP; };
  return status.has_failed_try() && std::ranges::any_of(suspension.awaited(), is_step);
}

void suspend(const open_journal& journal, const v1::JournalSuspension& suspension) {
  note_position(journal, suspension);
  note_cache(journal, suspension.cached_number());
  const std::uint32_t needed = await_entries(journal, suspension);
  block(journal);
  // A bug or an end may have interrupted the parking of such a step, and no further try would renew it.
  if (!journal.summary().has_parking()) {
    for (const v1::JournalEntry& step : read_stalled_steps(journal, 1)) park_for_entry(journal, step);
  }
  journal.summary().set_needed(needed);
  journal.summary().set_first_new_number(std::min(suspension.seen_number(), journal.summary().last_number()) + 1);
  emit_task(journal.on, event_name::task_suspended, journal.id, journal.status, {.wait_ms = journal.status.ran_ms()});
  const bool is_for_retry = suspends_for_retry(journal.status, suspension);
  // Such an attempt is no success, and the event of the step's try has reported the failure already.
  const bool has_failed = is_for_retry && journal.status.failed_try().attempt() == journal.status.attempt();
  if (!has_failed) mark_attempt_end(journal.on, journal.status);
  if (is_for_retry && !journal.status.journal().has_parking()) mark_retrying(journal.on, journal.status);
  if (needed == 0 || must_hear_of_drain(journal)) {
    wake(journal);
    const auto is_for_message = [](const v1::JournalKey& one) { return one.kind() == v1::JournalKey::KIND_SIGNAL; };
    if (suspension.awaited().empty() || std::ranges::any_of(suspension.awaited(), is_for_message))
      queue_entity_last(journal.on, journal.id, journal.status);
  } else if (is_cancel_pending(journal.status)) {
    cancel_open_entries(journal);
  }
  store_suspended(journal);
  look_for_deadlock(journal);
}

/// Takes the files of earlier payloads off TaskSpec.files. A payload that is not JSON may name them in any form, so it
/// keeps them all.
void drop_unnamed_files(v1::TaskSpec& spec) {
  if (spec.files().empty() || (!spec.payload().empty() && !check_json(spec.payload()))) return;
  const std::string_view payload = spec.payload();
  constexpr std::string_view hex_digits = "0123456789abcdef";
  std::set<std::string_view> hashes;  // also outside of {"$file": HASH}: a program may have its own form
  for (std::size_t at = payload.find_first_of(hex_digits); at < payload.size();) {
    const std::size_t end = std::min(payload.find_first_not_of(hex_digits, at), payload.size());
    if (end - at == hash_digits) hashes.insert(payload.substr(at, hash_digits));
    at = payload.find_first_of(hex_digits, end);
  }
  auto& files = *spec.mutable_files();
  const auto is_unnamed = [&](const v1::FileRef& file) { return !hashes.contains(file.tree()); };
  files.erase(std::remove_if(files.begin(), files.end(), is_unnamed), files.end());
}

/// Whether a workflow's next round could meet its pending cancel. One that makes only shielded calls never would, and
/// must not keep restarting until its grace period ends.
bool passes_cancel_on(const open_journal& journal) {
  if (!journal.status.run().is_structured() || !is_cancel_pending(journal.status)) return false;
  bool is_exposed = false;
  std::uint64_t bytes = 0;
  scan_closed(journal.on.tables, journal.name(), 0, [&](const closed_entry& closed) {
    const v1::JournalEntry entry = journal.require(closed.key);
    is_exposed = !entry.is_shielded() && !entry.is_marker() && !find_untaken(journal, closed.key) &&
                 closed.outcome != v1::JournalEntry::OUTCOME_WITHDRAWN;
    bytes += entry_overhead_bytes + size_of(entry);
    return !is_exposed && bytes < untaken_bytes_max;
  });
  return is_exposed;
}

/// A restarted workflow stays begun, so that a cancel lets it undo its earlier rounds. As after a lost first attempt,
/// the next lease chooses its options.
void renew_workflow(const open_journal& journal) {
  const auto stop = is_undoing(journal.status) ? std::optional{journal.summary().stop()} : std::nullopt;
  const bool is_guarded = journal.status.run().is_guarded();
  renew_journal(journal.on, journal.id, journal.status);
  v1::RunOptions& run = *journal.status.mutable_run();
  run.set_journal_level(is_guarded ? guarded_journal_level : workflow_journal_level);
  run.set_is_guarded(is_guarded);
  run.set_has_digests(true);
  run.set_is_structured(true);
  run.set_has_lost_attempt(true);
  journal.summary().set_is_active(true);
  if (stop) *journal.summary().mutable_stop() = *stop;
}

void restart(const open_journal& journal, const v1::JournalRestart& restarted) {
  context& on = journal.on;
  v1::TaskSpec spec = require_spec_without_payload(on, journal.id);
  spec.set_payload(restarted.payload());
  if (!restarted.content_type().empty()) spec.set_content_type(restarted.content_type());
  drop_unnamed_files(spec);
  if (on.tables.get(table::task_spec, key{}.u64(journal.id.value))) {
    replace_spec(on, journal.id, spec);
  } else {
    insert_spec(on, journal.id, spec);  // an item has shared its array's spec so far
  }
  journal.status.set_failures(0);
  block(journal);
  if (journal.status.run().is_structured()) {
    renew_workflow(journal);
  } else {
    renew_journal(on, journal.id, journal.status);
  }
  emit_task(on, event_name::task_restarted, journal.id, journal.status);
  mark_attempt_end(on, journal.status);
  wake(journal);
  queue_entity_last(on, journal.id, journal.status);
  store_status(on, journal.id, journal.status);
}

/// [stores] Applies a suspension or a restart.
void end_attempt(const open_journal& journal, const v1::TaskReport& report) {
  context& on = journal.on;
  v1::TaskStatus& status = journal.status;
  if (is_timed_out(status)) return end_timed_out(on, journal.id, status, /*is_grace_over=*/false);
  if (status.cancel_requested()) {
    const stored_text text = reason_text_of(status);
    return finish_task(on, journal.id, status, {v1::TASK_STATE_CANCELED, status.cancel_reason(), text});
  }
  if (report.has_suspended()) {
    suspend(journal, report.suspended());
  } else if (is_undoing(status) && !passes_cancel_on(journal)) {
    return finish_task(on, journal.id, status, ending_of_undo(status));
  } else {
    restart(journal, report.restarted());
  }
  admit_task(on, journal.id, status);
}

bool is_from_holder(const std::optional<v1::TaskStatus>& status, const v1::Command& command) {
  return status && is_held(status->state()) && status->worker_id() == command.reporting_worker_id() &&
         status->attempt() == command.report().attempt();
}

v1::Outcome apply_any_report(context& on, const v1::Command& command) {
  const v1::TaskReport& report = command.report();
  const worker_id worker{command.reporting_worker_id()};
  const bool is_last = report.has_suspended() || report.has_restarted();
  if (!is_last && !report.has_record() && !report.has_emit()) return apply_report(on, worker, report);
  if (!worker.is_set()) return refuse(errc::invalid_argument, "is missing", "reporting_worker_id");
  const task_id id{report.task_id()};
  auto status = load_visible_status(on, id);
  if (!is_from_holder(status, command)) {
    // A client has ended the attempt already, so the report only says that the worker has stopped it.
    if (is_last && end_lingering(on, worker, id, report.attempt()))
      return accept(id, status.value_or(v1::TaskStatus{}));
    return refuse(status ? stale_report(report, worker, *status) : no_such_task(id));
  }
  if (const auto failure = check_journal_report(on, id, *status, report)) return refuse(*failure);
  if (report.has_emit()) return apply_emit(on, id, *status, report);

  if (status->state() == v1::TASK_STATE_LEASED) start_task(on, id, *status);
  const open_journal journal{on, id, *status};
  if (status->cancel_requested() && !is_cut_off(*status)) adopt_cancel(journal);
  journal.summary().set_is_active(true);
  if (!report.has_restarted()) fix_run(on, *status);
  note_report(on, id, *status, report);
  if (status->has_cache()) note_reported_source(on, id, *status, report);
  if (is_last) {
    end_attempt(journal, report);
    return accept(id, *status);
  }
  // A failed call would undo the run's work. The refusal makes the worker stop the attempt, which has ended here.
  if (const auto refusal = find_refused_definition(journal, command)) {
    const bool is_canceled = meets_cancel(*status, report.record(), report.record().is_shielded());
    if (!is_canceled && park_attempt(on, id, *status, refusal->message)) return refuse(*refusal);
  }
  v1::JournalAnswer answer;
  add_record(journal, command, answer);
  store_status(on, id, *status);
  v1::Outcome outcome = accept(id, *status);
  const record_warning warning = report.record().has_call()
                                     ? warn_of_call(on, command, answer.entry())
                                     : record_warning{warn_of_attempts(on, report.record()), /*can_start=*/true};
  if (!warning.text.empty()) {
    outcome.set_warning(warning.text);
    answer.set_can_start(warning.can_start);
  }
  outcome.mutable_journal()->Swap(&answer);
  return outcome;
}

}  // namespace

std::optional<error> check_held_end(const context& on, const v1::Command& command) {
  const v1::TaskReport& report = command.report();
  if (!report.has_after_step()) return std::nullopt;
  const v1::HeldEnd& end = report.after_step();
  if (auto failure = check_journal_key(end.key(), "after_step.key.")) return failure;
  if (end.key().kind() != v1::JournalKey::KIND_STEP) return invalid("after_step.key.kind", "must be step");
  const auto status = load_visible_status(on, task_id{report.task_id()});
  if (!is_from_holder(status, command)) return std::nullopt;
  const auto entry = read_entry(on.tables, journal_of(report.task_id(), *status), end.key());
  // A resolved step has the operator's value, which the function has not received.
  if (entry && entry->outcome() == v1::JournalEntry::OUTCOME_COMPLETED && entry->number() == end.number() &&
      !entry->is_resolved())
    return std::nullopt;
  return error{errc::failed_precondition,
               describe_key(end.key()) + " was not recorded as completed with number " + std::to_string(end.number()),
               "after_step"};
}

v1::Outcome apply_journal_report(context& on, const v1::Command& command) {
  const task_id id{command.report().task_id()};
  const bool may_become_entity = !command.report().journal().published().empty() && !has_entity_state(on.tables, id);
  v1::Outcome outcome = apply_any_report(on, command);
  if (may_become_entity && is_ok(outcome.status())) adopt_first_signals(on, id);
  return outcome;
}

}  // namespace hive::core
