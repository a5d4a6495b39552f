#include "core/journal/journal_rows.hpp"

#include <array>

#include "core/records/ask_rows.hpp"
#include "core/records/undo_rows.hpp"
#include "core/tasks/lost_work.hpp"
#include "core/tasks/parked_index.hpp"
#include "core/tasks/streams.hpp"
#include "core/tasks/task_transitions.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

bool is_approval(const v1::JournalEntry& entry) { return entry.key().kind() == v1::JournalKey::KIND_APPROVAL; }

/// `sign` is 1 for an entry that comes, and -1 for one that goes.
void count_entry(v1::JournalStatus& summary, const v1::JournalEntry& entry, int sign) {
  const auto one = static_cast<std::uint32_t>(sign);
  summary.set_entries(summary.entries() + one);
  summary.set_bytes(sign > 0 ? summary.bytes() + size_of(entry) : summary.bytes() - size_of(entry));
  if (entry.has_undo()) summary.set_undo_entries(summary.undo_entries() + one);
  if (is_closed(entry)) return;
  if (entry.is_persistent()) summary.set_failing_steps(summary.failing_steps() + one);
  if (is_stalled_step(entry)) summary.set_stalled_steps(summary.stalled_steps() + one);
  summary.set_open_entries(summary.open_entries() + one);
  if (entry.is_shielded()) summary.set_open_shielded(summary.open_shielded() + one);
  if (is_approval(entry)) summary.set_open_approvals(summary.open_approvals() + one);
}

std::optional<open_mark> read_open_mark(const open_journal& journal, const v1::JournalKey& entry) {
  const auto row = journal.on.tables.get(table::journal_index, index_row(journal.name(), journal_part::open, entry));
  return row ? std::optional{open_mark::of(*row)} : std::nullopt;
}

void put_open_mark(const open_journal& journal, const v1::JournalKey& entry, const open_mark& mark) {
  journal.on.tables.put(table::journal_index, index_row(journal.name(), journal_part::open, entry), mark.row());
}

void warn_if_large(const open_journal& journal) {
  v1::JournalStatus& summary = journal.summary();
  if (summary.is_large() || (summary.entries() < journal_entries_max / 2 && summary.bytes() < journal_bytes_max / 2))
    return;
  summary.set_is_large(true);
  emit_task(journal.on, event_name::task_journal_large, journal.id, journal.status,
            {.message = hive_text("the journal is half full: restart the function before it fills up")});
}

}  // namespace

std::optional<error> check_entry_name(std::string_view name, const std::string& field) {
  if (const auto checked = check_name(name, entry_name_bytes_max, field); !checked) return checked.failure();
  if (name.find('#') == std::string_view::npos) return std::nullopt;
  return invalid(field, "must not contain '#', which separates a name from its count");
}

std::optional<error> check_entry_value(const context& on, const std::string& value, const std::string& field) {
  const std::uint64_t bytes_max = on.state.limits.payload_bytes_max;
  if (value.size() <= bytes_max) return std::nullopt;
  return invalid(field, "has " + std::to_string(value.size()) + " bytes, but at most " + std::to_string(bytes_max) +
                            " are allowed; pass a file instead");
}

std::optional<error> check_journal_room(const v1::TaskStatus& status, std::uint32_t entries, std::uint64_t bytes) {
  const v1::JournalStatus& summary = status.journal();
  const bool is_too_long = entries != 0 && summary.entries() + entries > journal_entries_max;
  if (!is_too_long && (bytes == 0 || summary.bytes() + bytes <= journal_bytes_max)) return std::nullopt;
  const std::string limit = is_too_long ? std::to_string(journal_entries_max) + " entries"
                                        : std::to_string(journal_bytes_max >> 20U) + " MiB";
  return error{errc::resource_exhausted,
               "the journal has reached its limit of " + limit + ": the function must call restart before that",
               "journal"};
}

v1::JournalEntry new_entry(const context& on, const v1::JournalKey& name) {
  v1::JournalEntry entry;
  *entry.mutable_key() = make_journal_key(name.kind(), name.name(), name.count());
  entry.set_opened_unix_ms(on.now);
  return entry;
}

void set_message(const context& on, v1::JournalEntry& entry, const stored_text& text) {
  const stored_text kept = text.cut(on.state.limits.reason_text_bytes_max);
  entry.set_message(kept.whole());
  entry.clear_message_wording();
  if (kept.code()) *entry.mutable_message_wording() = kept.mark();
}

stored_text message_of(const v1::JournalEntry& entry) {
  return {entry.message(), entry.has_message_wording() ? &entry.message_wording() : nullptr};
}

stored_text failure_of_entry(const v1::JournalEntry& entry) {
  // Hive's own wording must not become part of a user's text.
  const stored_text message = message_of(entry);
  const stored_text named = user_text(describe_key(entry.key())).followed_by(": ", user_text(message.user_part()));
  return message.code() ? message.followed_by("; ", named) : named;
}

void write_entry(const open_journal& journal, const v1::JournalEntry& entry, const v1::JournalEntry* before) {
  context& on = journal.on;
  const journal_id name = journal.name();
  const std::uint32_t stalled_before = journal.summary().stalled_steps();
  if (before != nullptr) {
    count_entry(journal.summary(), *before, -1);
    if (before->due_unix_ms() != 0) on.tables.erase(table::journal_index, due_row(name, *before));
    if (is_closed(entry)) on.tables.erase(table::journal_index, index_row(name, journal_part::open, entry.key()));
  }
  count_entry(journal.summary(), entry, 1);
  put_message(on, table::journal, entry_row(name, entry.key()), entry);
  if (entry.has_undo() && before == nullptr)
    on.tables.put(table::journal_index, index_row(name, journal_part::undo, entry.key()), {});
  if (journal.summary().failing_steps() == 0 && is_parked_for(journal.status, parking_status::CAUSE_STEP))
    end_parking(on, journal.id, journal.status);
  if (journal.summary().has_parking() && journal.summary().stalled_steps() != stalled_before)
    index_parking(on, journal.id, journal.status);
  if (is_closed(entry)) {
    on.tables.put(table::journal_index, number_row(name, entry.number()),
                  key{}.u8(static_cast<std::uint8_t>(entry.outcome())).bytes(pack_key(entry.key())));
    if (entry.has_about_call()) on.tables.put(table::journal_index, about_row(name, entry), pack_key(entry.key()));
  } else {
    const auto earlier = before != nullptr ? read_open_mark(journal, entry.key()) : std::nullopt;
    put_open_mark(journal, entry.key(),
                  {0, earlier ? earlier->after_number : journal.summary().last_number(), entry.is_shielded()});
    if (entry.due_unix_ms() != 0) {
      on.tables.put(table::journal_index, due_row(name, entry), {});
      if (!is_stalled_step(entry)) arm_timer(on, entry.due_unix_ms(), timer_kind::journal_due, journal.id.value);
    }
  }
  warn_if_large(journal);
}

void erase_entry(const open_journal& journal, const v1::JournalEntry& entry) {
  table_transaction& tables = journal.on.tables;
  const journal_id name = journal.name();
  count_entry(journal.summary(), entry, -1);
  tables.erase(table::journal, entry_row(name, entry.key()));
  if (entry.has_undo()) tables.erase(table::journal_index, index_row(name, journal_part::undo, entry.key()));
  if (is_closed(entry)) {
    journal.summary().clear_cached();
    tables.erase(table::journal_index, number_row(name, entry.number()));
    if (entry.has_about_call()) tables.erase(table::journal_index, about_row(name, entry));
    return;
  }
  tables.erase(table::journal_index, index_row(name, journal_part::open, entry.key()));
  if (entry.due_unix_ms() != 0) tables.erase(table::journal_index, due_row(name, entry));
}

void emit_recorded(const open_journal& journal, const v1::JournalEntry& entry) {
  constexpr std::array outcomes{"open", "completed", "failed", "timed_out", "canceled", "withdrawn"};
  // Programs read this message, so it is not hive's wording, and never changes.
  const std::string text = describe_key(entry.key()) + " " + outcomes.at(static_cast<std::size_t>(entry.outcome()));
  emit_task(journal.on, event_name::task_recorded, journal.id, journal.status,
            {.message = user_text(text),
             .due_unix_ms = is_closed(entry) || is_stalled_step(entry) ? 0 : entry.due_unix_ms()});
}

void close_entry(const open_journal& journal, v1::JournalEntry& entry, v1::JournalEntry::Outcome outcome,
                 const v1::JournalEntry* before) {
  v1::JournalStatus& summary = journal.summary();
  const bool was_awaited = before != nullptr && is_awaited(journal, entry.key());
  summary.set_last_number(summary.last_number() + 1);
  entry.set_number(summary.last_number());
  entry.set_outcome(outcome);
  entry.set_closed_unix_ms(journal.on.now);
  entry.clear_is_withdrawing();
  write_entry(journal, entry, before);
  if (outcome == v1::JournalEntry::OUTCOME_COMPLETED) {
    keep_try(journal.on, journal.id, journal.status, entry.key());
  } else {
    discard_try(journal.on, journal.id, journal.status, entry.key());
  }
  const bool is_canceled = outcome == v1::JournalEntry::OUTCOME_CANCELED;
  if (is_canceled || entry.key().kind() != v1::JournalKey::KIND_SIGNAL) emit_recorded(journal, entry);
  if (is_failed_undo(entry))
    note_lost_work(journal.on, journal.id, journal.status, v1::REASON_CLEANUP_FAILED, failure_of_entry(entry));
  if (is_canceled && is_cancel_pending(journal.status)) {
    summary.mutable_stop()->set_first_number(entry.number());
    cancel_open_entries(journal);
  }
  if (was_awaited) count_arrival(journal);
}

void close_stored(const open_journal& journal, const v1::JournalEntry& before, v1::JournalEntry::Outcome outcome) {
  v1::JournalEntry entry = before;
  close_entry(journal, entry, outcome, &before);
}

bool mark_awaited(const open_journal& journal, const v1::JournalKey& entry) {
  const open_mark mark = read_open_mark(journal, entry).value();
  if (mark.attempt == journal.status.attempt()) return false;
  put_open_mark(journal, entry, {journal.status.attempt(), mark.after_number, mark.is_shielded});
  return true;
}

bool is_awaited(const open_journal& journal, const v1::JournalKey& entry) {
  if (!is_suspended(journal.status)) return false;
  const auto mark = read_open_mark(journal, entry);
  return mark && mark->attempt == journal.status.attempt();
}

void end_pause(const open_journal& journal, const v1::JournalEntry& before) {
  const bool was_awaited = is_awaited(journal, before.key());
  v1::JournalEntry entry = before;
  entry.clear_due_unix_ms();
  write_entry(journal, entry, &before);
  if (was_awaited) count_arrival(journal);
}

void count_arrival(const open_journal& journal) {
  if (!is_suspended(journal.status)) return;  // another entry of this command has woken it
  journal.summary().set_needed(one_less(journal.summary().needed()));
  if (journal.summary().needed() == 0) return wake(journal);
  // Its remaining waits may now be a deadlock.
  if (has_waiting_asks(journal.on.tables))
    arm_timer(journal.on, journal.on.now, timer_kind::ask_check, journal.id.value);
}

void wake(const open_journal& journal) {
  journal.summary().set_wakings(journal.summary().wakings() + 1);
  journal.summary().set_is_waking(true);
  queue_waking(journal);
}

void queue_waking(const open_journal& journal) {
  v1::TaskStatus& status = journal.status;
  const std::uint32_t progress_ppm = status.progress_ppm();
  const std::string progress_message = status.progress_message();
  enter_ready(journal.on, journal.id, status, v1::REASON_RESUMED, {}, nullptr);
  status.set_progress_ppm(progress_ppm);
  status.set_progress_message(progress_message);
  if (status.state() == v1::TASK_STATE_QUEUED) emit_task(journal.on, event_name::task_queued, journal.id, status);
}

std::optional<std::string> take_cursor(const open_journal& journal, journal_part sweep) {
  const key row = index_prefix(journal.name(), sweep);
  const auto found = journal.on.tables.get(table::journal_index, row);
  if (!found) return std::nullopt;
  std::string cursor{*found};
  journal.on.tables.erase(table::journal_index, row);
  return cursor;
}

void continue_later(const open_journal& journal, journal_part sweep, std::string_view cursor) {
  journal.on.tables.put(table::journal_index, index_prefix(journal.name(), sweep), cursor);
  arm_timer(journal.on, journal.on.now, timer_kind::journal_due, journal.id.value);
}

}  // namespace hive::core
