#include "core/durable/records.hpp"

#include <algorithm>
#include <string>
#include <utility>

#include "base/json_scanner.hpp"
#include "core/durable/calls.hpp"
#include "core/durable/deliveries.hpp"
#include "core/durable/questions.hpp"
#include "core/durable/replies.hpp"
#include "core/durable/sends.hpp"
#include "core/journal/failing_entries.hpp"
#include "core/runs/run_options.hpp"
#include "core/tasks/backoff.hpp"
#include "core/tasks/lost_work.hpp"
#include "core/tasks/parked_index.hpp"
#include "core/tasks/streams.hpp"
#include "core/tasks/task_creation.hpp"
#include "core/validation/text_rules.hpp"
#include "core/workers/worker_rules.hpp"

namespace hive::core {
namespace {

constexpr std::uint64_t prompt_bytes_max = 4096;
constexpr int approvers_max = 32;
constexpr std::uint64_t approver_bytes_max = 256;
constexpr int passed_by_named_max = 20;

v1::RetryPolicy own_policy_of(const context& on, const v1::JournalRecord::Step& step) {
  v1::RetryPolicy policy = step.retry();
  policy.set_max_attempts(std::min(policy.max_attempts(), on.state.limits.attempts_max));
  return policy;
}

/// The step's own policy, and the task's where that says nothing.
v1::RetryPolicy policy_of(const open_journal& journal, const v1::JournalRecord::Step& step) {
  v1::RetryPolicy policy = require_spec_without_payload(journal.on, journal.id).retry();
  policy.MergeFrom(own_policy_of(journal.on, step));
  return policy;
}

std::optional<error> check_json_field(const std::string& text, std::size_t bytes_max, const char* field) {
  if (text.empty()) return std::nullopt;
  if (text.size() > bytes_max) return invalid(field, "is longer than " + std::to_string(bytes_max) + " bytes");
  const auto checked = check_json(text);
  return checked ? std::nullopt : std::optional{invalid(field, checked.failure().message)};
}

std::optional<error> check_step_record(const context& on, const v1::TaskStatus& status,
                                       const v1::JournalRecord::Step& step) {
  const bool is_canceled = step.outcome() == v1::JournalEntry::OUTCOME_CANCELED;
  if (!is_canceled && step.outcome() != v1::JournalEntry::OUTCOME_COMPLETED &&
      step.outcome() != v1::JournalEntry::OUTCOME_FAILED)
    return invalid("record.step.outcome", "must be completed, failed or canceled");
  if (is_canceled && !is_undoing(status) && !status.cancel_requested())
    return invalid("record.step.outcome", "is canceled, but the task was not canceled");
  if (auto failure = check_entry_value(on, step.value(), "record.step.value")) return failure;
  if (auto failure = check_json_field(step.error_fields(), error_fields_bytes_max, "record.step.error_fields"))
    return failure;
  const core_limits& limits = on.state.limits;
  for (const result<void>& checked :
       {check_text(step.content_type(), limits.name_bytes_max, "record.step.content_type"),
        check_duration(step.retry_after_ms(), "record.step.retry_after_ms"),
        check_duration(step.ran_ms(), "record.step.ran_ms")}) {
    if (!checked) return checked.failure();
  }
  return step.has_retry() ? check_retry(own_policy_of(on, step), limits, "record.step.retry.") : std::nullopt;
}

std::optional<error> check_wait_record(const v1::JournalRecord::Wait& wait) {
  if (wait.until_unix_ms() < 0 || wait.until_unix_ms() > time_unix_ms_max)
    return out_of_range("record.wait.until_unix_ms", wait.until_unix_ms(), 0, time_unix_ms_max);
  if (wait.approvers_size() > approvers_max)
    return invalid("record.wait.approvers", "has more than " + std::to_string(approvers_max) + " entries");
  for (const std::string& approver : wait.approvers()) {
    if (const auto checked = check_name(approver, approver_bytes_max, "record.wait.approvers"); !checked)
      return checked.failure();
  }
  if (const auto checked = check_duration(wait.duration_ms(), "record.wait.duration_ms"); !checked)
    return checked.failure();
  const auto checked = check_text(wait.prompt(), prompt_bytes_max, "record.wait.prompt");
  return checked ? std::nullopt : std::optional{checked.failure()};
}

std::optional<error> check_record_flags(const v1::JournalRecord& record) {
  if (record.is_marker() && record.step().outcome() != v1::JournalEntry::OUTCOME_COMPLETED)
    return invalid("record.is_marker", "is only for a completed step");
  if (record.is_memo() && !record.is_marker()) return invalid("record.is_memo", "needs is_marker");
  if (record.is_shielded() && record.step().outcome() == v1::JournalEntry::OUTCOME_CANCELED)
    return invalid("record.step.outcome", "is canceled, but the step is shielded");
  const auto checked = check_text(record.digest(), digest_bytes_max, "record.digest");
  return checked ? std::nullopt : std::optional{checked.failure()};
}

std::optional<error> check_record_body(const context& on, task_id id, const v1::TaskStatus& status,
                                       const v1::JournalRecord& record) {
  if (record.has_withdraw()) {
    if (record.key().kind() != v1::JournalKey::KIND_SIGNAL) return std::nullopt;
    return invalid("record.key.kind", "cannot be a signal: withdraw the timeout of the wait instead");
  }
  switch (record.key().kind()) {
    case v1::JournalKey::KIND_STEP:
      if (record.has_open()) return std::nullopt;
      if (record.has_deliver()) return check_delivery(on, record);
      if (record.has_send()) return check_send(on, journal_of(id.value, status), record.send());
      if (record.has_reply()) return check_reply(on, journal_of(id.value, status), record.reply());
      if (!record.has_step()) return invalid("record.step", "is required for a step");
      return check_step_record(on, status, record.step());
    case v1::JournalKey::KIND_CALL:
      if (!record.has_call()) return invalid("record.call", "is required for a call");
      return std::nullopt;
    case v1::JournalKey::KIND_ASK:
      if (!record.has_deliver()) return invalid("record.deliver", "is required for an ask");
      return check_delivery(on, record);
    case v1::JournalKey::KIND_SIGNAL:
      return invalid("record.key.kind", "cannot be a signal: name the signal in `suspended` to wait for it");
    default:
      if (!record.has_wait()) return invalid("record.wait", "is required for a sleep, timeout or approval");
      return check_wait_record(record.wait());
  }
}

bool is_send_number(const open_journal& journal, std::uint32_t number) {
  const auto row = journal.on.tables.get(table::journal_index, number_row(journal.name(), number));
  return row && journal.require(unpack_key(row->substr(1))).has_about_call();
}

/// What a step about a child counts as having seen. A retry can replace a child with all the steps about it, so one of
/// them is not work that builds on another.
std::uint32_t seen_by_send(const open_journal& journal, std::uint32_t seen) {
  if (!is_send_number(journal, seen)) return seen;
  return is_send_number(journal, seen - 1) ? 0 : seen - 1;
}

/// The function has made progress, so whatever went wrong before was no poison.
void note_work(const open_journal& journal, const v1::JournalRecord& record) {
  v1::JournalStatus& summary = journal.summary();
  const std::uint32_t seen = std::min(record.seen_number(), summary.last_number());
  summary.set_worked_after_number(
      std::max(summary.worked_after_number(), record.has_send() ? seen_by_send(journal, seen) : seen));
  end_bug_parking(journal.on, journal.id, journal.status);
  if (record.has_open()) return;  // this very step may be what kills its workers
  journal.status.set_failures(0);
  journal.status.set_workers_lost(0);
  journal.status.set_returns(0);
  journal.status.clear_failure_reason();
  set_failure_text(journal.status, {});
}

/// Discards the values of a try that has failed, or that a later one has replaced. close_entry() ends any other.
void discard_ended_try(const open_journal& journal, const v1::JournalKey& name, const v1::JournalRecord::Step& step) {
  const auto emitting = find_open_try(journal.on, journal.id, journal.status, name);
  if (!emitting) return;
  const std::uint32_t try_number = std::max(step.try_number(), 1U);
  const bool has_failed = emitting->try_number == try_number && step.outcome() == v1::JournalEntry::OUTCOME_FAILED;
  if (has_failed || emitting->try_number < try_number) discard_try(journal.on, journal.id, journal.status, name);
}

void record_step(const open_journal& journal, const v1::JournalRecord& record, v1::JournalEntry& entry,
                 const v1::JournalEntry* before) {
  context& on = journal.on;
  const v1::JournalRecord::Step& step = record.step();
  const bool has_failed = step.outcome() == v1::JournalEntry::OUTCOME_FAILED;
  if (has_failed && std::max(step.try_number(), 1U) <= entry.tries()) return;  // a repeated report
  discard_ended_try(journal, entry.key(), step);
  if (before == nullptr) entry.set_opened_unix_ms(on.now - step.ran_ms());
  if (!record.arguments().empty()) entry.set_arguments(record.arguments());  // this try had other ones
  entry.set_worker_id(journal.status.worker_id());
  entry.set_attempt(journal.status.attempt());
  entry.clear_due_unix_ms();
  entry.clear_error();
  entry.clear_error_fields();
  set_message(on, entry, user_text(step.message()));
  if (step.outcome() == v1::JournalEntry::OUTCOME_CANCELED) return close_entry(journal, entry, step.outcome(), before);
  note_work(journal, record);
  entry.set_tries(entry.tries() + 1);
  if (!has_failed) {
    entry.set_value(step.value());
    entry.set_content_type(step.content_type());
    if (!step.dropped_message().empty())
      note_lost_work(on, journal.id, journal.status, v1::REASON_MESSAGE_DROPPED, user_text(step.dropped_message()));
    return close_entry(journal, entry, step.outcome(), before);
  }
  *entry.mutable_error() = kept_error(step.error(), journal.status.attempt());
  entry.set_error_fields(step.error_fields());
  const bool has_timed_out = step.has_timed_out();
  if (has_timed_out) entry.set_timed_out_tries(entry.timed_out_tries() + 1);
  const v1::RetryPolicy policy = policy_of(journal, step);
  const bool is_limited = !step.is_persistent() || step.retry().max_attempts() != 0;
  if (!step.is_retryable() || (is_limited && entry.tries() >= attempts_of(policy, on.state.limits)))
    return close_entry(journal, entry, step.outcome(), before);
  if (meets_cancel(journal.status, record, entry.is_shielded()))
    return close_entry(journal, entry, v1::JournalEntry::OUTCOME_CANCELED, before);
  const std::int64_t pause_ms = step.retry_after_ms() > 0
                                    ? step.retry_after_ms()
                                    : backoff_ms(policy, on.state.limits, entry.tries(), journal.id, entry.tries());
  // Each try that has timed out may have had its effect, so they must not go on for ever.
  const bool stalls = has_timed_out && step.is_persistent() && entry.timed_out_tries() >= timed_out_tries_max;
  entry.set_due_unix_ms(stalls ? stalled_due_unix_ms : due_after(on.now, pause_ms));
  entry.set_is_persistent(step.is_persistent());
  write_entry(journal, entry, before);
  emit_recorded(journal, entry);
  on.out.events.back().mutable_task()->set_is_attempt_failed(true);  // for the figures of its type
  note_failed_try(journal, entry);
  if (step.is_persistent()) park_for_entry(journal, entry);
}

void open_wait(const open_journal& journal, const v1::JournalRecord::Wait& wait, v1::JournalEntry& entry) {
  context& on = journal.on;
  const bool asks = entry.key().kind() == v1::JournalKey::KIND_APPROVAL;
  if (wait.until_unix_ms() != 0) {
    entry.set_due_unix_ms(wait.until_unix_ms());
  } else if (wait.duration_ms() != 0 || !asks) {
    entry.set_due_unix_ms(due_after(on.now, wait.duration_ms()));
  }
  if (!asks && entry.due_unix_ms() <= on.now)
    return close_entry(journal, entry, v1::JournalEntry::OUTCOME_COMPLETED, nullptr);
  if (asks) {
    entry.set_prompt(wait.prompt());
    *entry.mutable_approvers() = wait.approvers();
  }
  write_entry(journal, entry, nullptr);
  emit_recorded(journal, entry);
  if (asks) announce_question(journal, entry);
}

/// An older worker would take the entries behind a repeated undo for changed code.
bool can_repeat_undos(const open_journal& journal) {
  const auto worker = journal.on.state.workers.find(journal.status.worker_id());
  return worker != journal.on.state.workers.end() &&
         worker->second.record.spec().journal_level() >= persistent_journal_level;
}

v1::JournalEntry entry_of_first_record(const open_journal& journal, const v1::JournalRecord& record) {
  v1::JournalEntry entry = new_entry(journal.on, record.key());
  entry.set_digest(record.digest());
  entry.set_position(std::min(record.position(), journal.status.journal().last_number()));
  entry.set_is_marker(record.is_marker());
  entry.set_is_memo(record.is_memo());
  entry.set_is_inserted(record.is_inserted());
  entry.set_is_shielded(record.is_shielded());
  entry.set_arguments(record.arguments());
  if (record.has_undo()) {
    entry.mutable_undo()->set_after_number(record.undo().after_number());
    entry.mutable_undo()->set_is_repeatable(can_repeat_undos(journal));
  }
  entry.set_worker_id(journal.status.worker_id());
  entry.set_attempt(journal.status.attempt());
  return entry;
}

/// A withdrawal is not work, because it undoes nothing that the function has seen.
v1::JournalEntry withdraw_entry(const open_journal& journal, v1::JournalEntry entry, const v1::JournalEntry* before) {
  if (before != nullptr && has_live_child(*before)) {
    withdraw_call(journal, *before);
    return journal.require(entry.key());
  }
  close_entry(journal, entry, v1::JournalEntry::OUTCOME_WITHDRAWN, before);
  return entry;
}

/// Applies a record with `wait`, `call`, `open`, `send`, `reply` or `deliver`. Only a step that the node performs, or
/// an undelivered ask, can have an open entry `before` it.
void start_entry(const open_journal& journal, const v1::Command& command, v1::JournalEntry& entry,
                 const v1::JournalEntry* before) {
  const v1::JournalRecord& record = command.report().record();
  if (record.has_send()) {
    const v1::JournalKey& call = record.send().call();
    *entry.mutable_about_call() = make_journal_key(call.kind(), call.name(), call.count());
  }
  if (meets_cancel(journal.status, record, entry.is_shielded()))
    return close_entry(journal, entry, v1::JournalEntry::OUTCOME_CANCELED, before);
  note_work(journal, record);
  if (record.has_wait()) return open_wait(journal, record.wait(), entry);
  if (record.has_call()) return open_call(journal, command, entry);
  if (record.has_send()) return perform_send(journal, record.send(), entry, before);
  if (record.has_reply()) return perform_reply(journal, record.reply(), entry, before);
  if (record.has_deliver()) {
    perform_delivery(journal, command, entry, before);
    if (!entry.is_persistent() || is_closed(entry)) return;
    note_failed_try(journal, entry);
    return park_for_entry(journal, entry);
  }
  write_entry(journal, entry, nullptr);
  emit_recorded(journal, entry);
}

bool needs_workflow_journal(const v1::JournalRecord& record) {
  return record.has_open() || record.has_withdraw() || record.has_send() || record.has_reply() || record.is_marker() ||
         record.is_shielded();
}

v1::JournalEntry record_entry(const open_journal& journal, const v1::Command& command) {
  const v1::JournalRecord& record = command.report().record();
  const auto stored = journal.find(record.key());
  const bool is_ask = record.key().kind() == v1::JournalKey::KIND_ASK;
  const bool can_close = record.has_step() || record.has_withdraw() || record.has_send() || record.has_reply() ||
                         (record.has_deliver() && stored && is_tried_by_worker(*stored));
  if (stored && (is_closed(*stored) || !can_close)) return *stored;
  if (needs_workflow_journal(record)) require_journal_level(journal.status);
  if (is_ask || record.has_deliver() || record.has_undo() || record.step().is_persistent())
    require_journal_level(journal.status, guarded_journal_level);
  const v1::JournalEntry* const before = stored ? &*stored : nullptr;
  v1::JournalEntry entry = stored ? *stored : entry_of_first_record(journal, record);
  if (record.has_withdraw()) return withdraw_entry(journal, std::move(entry), before);
  if (record.has_step()) {
    record_step(journal, record, entry, before);
  } else {
    start_entry(journal, command, entry, before);
  }
  return entry;
}

void emit_diverged(const open_journal& journal, const v1::JournalRecord& record) {
  std::string names;
  for (int i = 0; i < std::min(record.passed_by_size(), passed_by_named_max); ++i) {
    names += i == 0 ? "" : ", ";
    names += cut_text(record.passed_by(i), 2 * entry_name_bytes_max);
  }
  if (record.passed_by_size() > passed_by_named_max) names += ", ...";
  emit_task(journal.on, event_name::task_diverged, journal.id, journal.status, {.message = user_text(names)});
}

/// A worker needs the arguments only in a replay, which begins with a page.
v1::JournalEntry without_arguments(v1::JournalEntry entry) {
  entry.clear_arguments();
  return entry;
}

void list_news(const open_journal& journal, const v1::JournalRecord& record, v1::JournalAnswer& answer) {
  const std::uint32_t last = journal.summary().last_number();
  const std::uint32_t own = answer.entry().number();
  std::uint32_t known = std::min(record.known_number(), last);
  if (own == known + 1) known = own;
  if (known < last && !record.is_quiet()) {
    const std::uint32_t after = std::exchange(known, last);
    std::uint64_t bytes = 0;
    scan_closed(journal.on.tables, journal.name(), after, [&](const closed_entry& closed) {
      if (closed.number == own) return true;
      if (bytes >= journal_page_bytes) {
        known = closed.number - 1;
        return false;
      }
      bytes += entry_overhead_bytes + size_of(*answer.add_closed() = without_arguments(journal.require(closed.key)));
      return true;
    });
  }
  answer.set_known_number(known);
  answer.set_last_number(last);
}

}  // namespace

bool meets_cancel(const v1::TaskStatus& status, const v1::JournalRecord& record, bool is_shielded) {
  if (is_shielded) return false;
  return is_cancel_pending(status) || is_cancel_final(status) ||
         record.seen_number() < status.journal().stop().first_number();
}

std::optional<error> check_journal_key(const v1::JournalKey& entry, const std::string& path) {
  if (entry.kind() == v1::JournalKey::KIND_UNSPECIFIED || !v1::JournalKey::Kind_IsValid(entry.kind()))
    return invalid(path + "kind", "must be step, sleep, approval, signal, call, timeout or ask");
  if (entry.count() == 0) return invalid(path + "count", "counts from 1");
  return check_entry_name(entry.name(), path + "name");
}

std::optional<error> check_record(const context& on, task_id id, const v1::TaskStatus& status,
                                  const v1::JournalRecord& record) {
  if (!record.has_key()) {
    if (record.body_case() == v1::JournalRecord::BODY_NOT_SET) return std::nullopt;
    return invalid("record.key", "is required");
  }
  if (auto failure = check_journal_key(record.key(), "record.key.")) return failure;
  if (auto failure = check_record_flags(record)) return failure;
  if (auto failure = check_record_body(on, id, status, record)) return failure;
  const std::string& arguments = record.arguments();
  if (auto failure = check_json_field(arguments, step_arguments_bytes_max, "record.arguments")) return failure;
  const std::uint64_t bytes =
      record.key().name().size() + record.step().value().size() + record.wait().prompt().size() + arguments.size();
  auto full = check_journal_room(status, 1, bytes);
  if (!full) return std::nullopt;
  // A full journal still answers what it has, and takes the outcome of a step that is open.
  const auto stored = read_entry(on.tables, journal_of(id.value, status), record.key());
  if (!stored) return full;
  return is_closed(*stored) ? std::nullopt : check_journal_room(status, 0, record.step().value().size());
}

void add_record(const open_journal& journal, const v1::Command& command, v1::JournalAnswer& answer) {
  const v1::JournalRecord& record = command.report().record();
  if (!record.passed_by().empty()) emit_diverged(journal, record);
  if (record.has_key()) *answer.mutable_entry() = without_arguments(record_entry(journal, command));
  list_news(journal, record, answer);
  answer.set_is_cancel_pending(is_cancel_pending(journal.status));
  answer.set_now_unix_ms(journal.on.now);
  const v1::TaskSpec spec = require_spec_without_payload(journal.on, journal.id);
  answer.set_attempts_left(attempts_left_of(journal.status, spec.retry(), journal.on.state.limits));
}

std::string warn_of_attempts(const context& on, const v1::JournalRecord& record) {
  const std::uint32_t asked = record.step().retry().max_attempts();
  if (asked <= on.state.limits.attempts_max || record.step().try_number() > 1) return {};
  return "max_attempts is " + std::to_string(asked) + ", but a step gets at most " +
         std::to_string(on.state.limits.attempts_max) + " attempts";
}

}  // namespace hive::core
