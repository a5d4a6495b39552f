#include "core/journal/signals.hpp"

#include <string>
#include <utility>
#include <vector>

#include "base/json_scanner.hpp"
#include "core/admission/entity_turns.hpp"
#include "core/journal/journal.hpp"
#include "core/journal/journal_rows.hpp"
#include "core/journal/sender_keys.hpp"
#include "core/journal/signal_keys.hpp"
#include "core/records/interrupted_holder.hpp"
#include "core/records/untaken_signals.hpp"
#include "core/runs/run_options.hpp"
#include "core/tasks/signal_waiters.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

key sent_row(const open_journal& journal, std::string_view name) {
  return index_prefix(journal.name(), journal_part::sent).bytes(name);
}

std::uint32_t read_sent(const open_journal& journal, std::string_view name) {
  const auto row = journal.on.tables.get(table::journal_index, sent_row(journal, name));
  return row ? read_u32(*row, 0) : 0;
}

/// Gives `name` the count of the next signal. Returns the open wait for that signal, if there is one.
std::optional<v1::JournalEntry> count_as_next(const open_journal& journal, v1::JournalKey& name) {
  name.set_count(read_sent(journal, name.name()) + 1);
  auto before = journal.find(name);
  while (before && is_closed(*before)) {  // a cancel has closed that wait
    name.set_count(name.count() + 1);
    before = journal.find(name);
  }
  return before;
}

/// What the worker says about the signal that the command's report rejects.
std::string_view reported_failure(const context& on) {
  if (on.report == nullptr) return {};
  return on.report->has_parked() ? on.report->parked().message() : on.report->failed().message();
}

}  // namespace

bool is_entity_awaiting_signals(const open_journal& journal) {
  const table_reader& tables = journal.on.tables;
  if (!is_suspended(journal.status) || !journal.status.has_published() || !has_entity_state(tables, journal.id))
    return false;
  bool is_awaiting = false;
  const key first = key{}.u8(v1::JournalKey::KIND_SIGNAL);
  scan_index(tables, journal.name(), journal_part::open, first, [&](std::string_view at, std::string_view) {
    if (!at.starts_with(first.view())) return false;
    is_awaiting = is_awaited(journal, unpack_key(at));
    return !is_awaiting;
  });
  return is_awaiting;
}

std::optional<error> check_signal_content(const context& on, const std::string& name, const std::string& value) {
  if (auto failure = check_entry_name(name, "name")) return failure;
  if (auto failure = check_entry_value(on, value, "value")) return failure;
  if (value.empty()) return std::nullopt;
  const auto checked = check_json(value);
  return checked ? std::nullopt : std::optional{invalid("value", checked.failure().message)};
}

std::optional<error> check_journal_is_settled(const v1::TaskStatus& status) {
  const v1::JournalStatus& summary = status.journal();
  if (summary.has_copy()) return error{errc::unavailable, "the task's journal is still being copied: try again", {}};
  if (summary.is_reopening()) return error{errc::unavailable, "the task is still being retried: try again", {}};
  return std::nullopt;
}

std::optional<error> check_signal_receiver(const v1::TaskStatus& status, const std::string& name,
                                           const std::string& value) {
  if (is_final(status.state()))
    return error{errc::failed_precondition, "the task is " + to_string(status.state()) + " and takes no signals", {}};
  if (status.is_array()) return error{errc::failed_precondition, "the task is an array: signal one of its items", {}};
  if (status.has_delayed_message())
    return error{errc::failed_precondition, "the task is a delayed message and takes no signals", {}};
  if (auto failure = check_journal_is_settled(status)) return failure;
  const v1::JournalStatus& summary = status.journal();
  if (summary.untaken_signals() >= untaken_signals_max || summary.untaken_bytes() + value.size() > untaken_bytes_max) {
    return error{errc::resource_exhausted,
                 "the task has too many signals that it has not taken; the limit is " +
                     std::to_string(untaken_signals_max) + " signals or " + std::to_string(untaken_bytes_max >> 20U) +
                     " MiB",
                 "journal"};
  }
  return check_journal_room(status, 1, name.size() + value.size());
}

void index_signal(const open_journal& journal, const v1::JournalEntry& signal, bool is_untaken) {
  table_transaction& tables = journal.on.tables;
  if (signal.key().count() > read_sent(journal, signal.key().name()))
    tables.put(table::journal_index, sent_row(journal, signal.key().name()), key{}.u32(signal.key().count()));
  if (!is_untaken) return;
  tables.put(table::journal_index, index_row(journal.name(), journal_part::untaken, signal.key()),
             untaken_signal::row(signal));
  v1::JournalStatus& summary = journal.summary();
  summary.set_untaken_signals(summary.untaken_signals() + 1);
  summary.set_untaken_bytes(summary.untaken_bytes() + signal.value().size());
}

void deliver_signal(const open_journal& journal, v1::JournalEntry& signal) {
  const bool was_suspended = is_suspended(journal.status);
  const auto before = count_as_next(journal, *signal.mutable_key());
  if (before) signal.set_opened_unix_ms(before->opened_unix_ms());
  close_entry(journal, signal, v1::JournalEntry::OUTCOME_COMPLETED, before ? &*before : nullptr);
  index_signal(journal, signal, /*is_untaken=*/true);
  // Newer code may have a handler for a name that the entity did not await when it suspended.
  if (is_entity_awaiting_signals(journal)) wake(journal);
  if (was_suspended) queue_entity_last(journal.on, journal.id, journal.status);
}

void carry_signal(journal_id from, const open_journal& to, v1::JournalEntry& signal) {
  const std::uint32_t count = signal.key().count();
  deliver_signal(to, signal);
  move_sender(to.on, from, count, to.name(), signal);
}

void remove_untaken(const open_journal& journal, const v1::JournalEntry& signal) {
  journal.on.tables.erase(table::journal_index, index_row(journal.name(), journal_part::untaken, signal.key()));
  v1::JournalStatus& summary = journal.summary();
  summary.set_untaken_signals(one_less(summary.untaken_signals()));
  summary.set_untaken_bytes(summary.untaken_bytes() - signal.value().size());
}

void free_signal_place(const open_journal& journal, const v1::JournalKey& canceled) {
  if (read_sent(journal, canceled.name()) < canceled.count()) return;
  journal.on.tables.put(table::journal_index, sent_row(journal, canceled.name()), key{}.u32(canceled.count() - 1));
}

bool is_behind_gap(const open_journal& journal, const v1::JournalKey& entry) {
  return entry.kind() == v1::JournalKey::KIND_SIGNAL && entry.count() > read_sent(journal, entry.name());
}

void move_signal_up(const open_journal& journal, const v1::JournalEntry& signal) {
  const bool is_untaken = find_untaken(journal, signal.key()).has_value();
  if (is_untaken) remove_untaken(journal, signal);
  erase_entry(journal, signal);
  v1::JournalEntry moved = signal;
  const auto before = count_as_next(journal, *moved.mutable_key());
  write_entry(journal, moved, before ? &*before : nullptr);
  index_signal(journal, moved, is_untaken);
  move_sender(journal.on, journal.name(), signal.key().count(), journal.name(), moved);
}

void mark_taken(const open_journal& journal, const v1::JournalKey& last, std::uint32_t end_number) {
  v1::JournalStatus& summary = journal.summary();
  if (summary.untaken_signals() == 0 || last.name().size() > entry_name_bytes_max) return;
  std::vector<v1::JournalKey> taken;
  const key first = pack_key(make_journal_key(v1::JournalKey::KIND_SIGNAL, last.name(), 0));
  scan_index(journal.on.tables, journal.name(), journal_part::untaken, first,
             [&](std::string_view at, std::string_view value) {
               v1::JournalKey one = unpack_key(at);
               if (one.name() != last.name() || one.count() > last.count() || read_u32(value, 0) >= end_number)
                 return false;
               taken.push_back(std::move(one));
               summary.set_untaken_signals(one_less(summary.untaken_signals()));
               summary.set_untaken_bytes(summary.untaken_bytes() - read_u64(value, 4));
               return true;
             });
  for (const v1::JournalKey& one : taken)
    journal.on.tables.erase(table::journal_index, index_row(journal.name(), journal_part::untaken, one));
  if (!taken.empty() && journal.status.has_keyed()) journal.status.mutable_keyed()->set_has_taken_signal(true);
}

std::optional<std::uint32_t> find_untaken(const open_journal& journal, const v1::JournalKey& name) {
  if (name.kind() != v1::JournalKey::KIND_SIGNAL || name.name().size() > entry_name_bytes_max) return std::nullopt;
  const auto row = journal.on.tables.get(table::journal_index, index_row(journal.name(), journal_part::untaken, name));
  return row ? std::optional{read_u32(*row, 0)} : std::nullopt;
}

void reject_untaken(const open_journal& journal, const v1::JournalKey& name, sender_state outcome,
                    std::string_view why) {
  context& on = journal.on;
  v1::JournalEntry signal = journal.require(name);
  remove_untaken(journal, signal);
  erase_entry(journal, signal);
  signal.set_is_rejected(true);
  write_entry(journal, signal, nullptr);
  require_journal_level(journal.status);
  answer_sender(journal, signal, outcome, cut_text(why, on.state.limits.reason_text_bytes_max));
  emit_task(on, event_name::task_signal_rejected, journal.id, journal.status,
            {.message = user_text(counted_name(signal.key()))});
}

bool reject_signal(context& on, task_id id, v1::TaskStatus& status, const v1::JournalNote& note) {
  const open_journal journal{on, id, status};
  if (!find_untaken(journal, note.rejected_signal())) return false;
  reject_untaken(journal, note.rejected_signal(), sender_state::malformed, reported_failure(on));
  return true;
}

std::optional<v1::JournalEntry> take_signal(context& on, task_id holder, std::string_view name) {
  auto status = load_status(on, holder);
  if (!status || status->journal().untaken_signals() == 0) return std::nullopt;
  const open_journal journal{on, holder, *status};
  v1::JournalKey oldest;
  scan_index(on.tables, journal.name(), journal_part::untaken,
             pack_key(make_journal_key(v1::JournalKey::KIND_SIGNAL, name, 0)),
             [&](std::string_view at, std::string_view) {
               oldest = unpack_key(at);
               return false;
             });
  if (oldest.name() != name) return std::nullopt;
  mark_taken(journal, oldest);
  store_status(on, holder, *status);
  return journal.require(oldest);
}

v1::JournalEntry send_signal(const open_journal& receiver, const v1::SignalTaskRequest& request, std::string_view by,
                             bool is_initial) {
  context& on = receiver.on;
  v1::JournalEntry signal = new_entry(on, make_journal_key(v1::JournalKey::KIND_SIGNAL, request.name(), 0));
  signal.set_value(request.value());
  signal.set_by(std::string{by});
  if (has_sender_key(request)) {
    signal.set_is_request(request.is_request());
    *signal.mutable_origin() = origin_of_signal(receiver, request);
    signal.mutable_origin()->set_is_initial(is_initial);
  }
  emit_task(on, event_name::task_signaled, receiver.id, receiver.status, {.message = user_text(request.name())});
  deliver_signal(receiver, signal);
  if (has_sender_key(request)) {
    remember_sender(receiver, signal);
  } else {
    remember_signal_key(receiver, request, signal.key().count());
  }
  store_status(on, receiver.id, receiver.status);
  on_task_signaled(on, receiver.id, receiver.status, request.name());
  return signal;
}

}  // namespace hive::core
