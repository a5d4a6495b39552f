#pragma once

#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <string_view>

#include "core/records/journal_reader.hpp"
#include "core/state/machine_state.hpp"

/// Internal to core: the only code that writes entries and their index.
namespace hive::core {

/// The journal of one task during one command. Nothing here stores `status` unless it says so.
struct open_journal {
  context& on;
  task_id id;
  v1::TaskStatus& status;

  [[nodiscard]] journal_id name() const { return journal_of(id.value, status); }
  [[nodiscard]] v1::JournalStatus& summary() const { return *status.mutable_journal(); }
  [[nodiscard]] std::optional<v1::JournalEntry> find(const v1::JournalKey& entry) const {
    return read_entry(on.tables, name(), entry);
  }
  [[nodiscard]] v1::JournalEntry require(const v1::JournalKey& entry) const {
    return require_entry(on.tables, name(), entry);
  }
};

/// invalid_argument unless `name` can name an entry.
std::optional<error> check_entry_name(std::string_view name, const std::string& field);
/// invalid_argument if `value` is larger than a payload may be.
std::optional<error> check_entry_value(const context& on, const std::string& value, const std::string& field);
/// resource_exhausted if the journal has no room for so many more entries and bytes.
std::optional<error> check_journal_room(const v1::TaskStatus& status, std::uint32_t entries, std::uint64_t bytes);

/// An open entry that has not been written yet.
v1::JournalEntry new_entry(const context& on, const v1::JournalKey& name);
void set_message(const context& on, v1::JournalEntry& entry, const stored_text& text);
stored_text message_of(const v1::JournalEntry& entry);

/// The entry's name with its error message.
stored_text failure_of_entry(const v1::JournalEntry& entry);

/// Writes an entry, open or closed, and its index rows. `before` is the open entry that it replaces, if there is one.
void write_entry(const open_journal& journal, const v1::JournalEntry& entry, const v1::JournalEntry* before);
void erase_entry(const open_journal& journal, const v1::JournalEntry& entry);

/// Gives `entry` its outcome and the next number, and writes it. Wakes the task if this is what it needed. The first
/// entry that is canceled also cancels all others. A step that has not completed loses the values that its last try
/// emitted. `before` is as for write_entry.
void close_entry(const open_journal& journal, v1::JournalEntry& entry, v1::JournalEntry::Outcome outcome,
                 const v1::JournalEntry* before);
/// The same for a stored open entry that gets nothing but its outcome.
void close_stored(const open_journal& journal, const v1::JournalEntry& before, v1::JournalEntry::Outcome outcome);
/// Emits task.recorded.
void emit_recorded(const open_journal& journal, const v1::JournalEntry& entry);

/// Notes that the task's present attempt awaits this open entry. False if it does already.
bool mark_awaited(const open_journal& journal, const v1::JournalKey& entry);
/// Whether the task is suspended and waits for this open entry.
bool is_awaited(const open_journal& journal, const v1::JournalKey& entry);
/// Makes the next try of this open step due now.
void end_pause(const open_journal& journal, const v1::JournalEntry& before);

/// One of the awaited entries is ready. Wakes the task if it needs no more.
void count_arrival(const open_journal& journal);
/// Queues a task that is waiting, with the reason `resumed`. A plan may be held.
void wake(const open_journal& journal);
/// The part of wake() that queues the task, with its progress. Does not store.
void queue_waking(const open_journal& journal);

/// Removes and returns the position of the sweep `await`, `cancel` or `retry`, if that is under way.
std::optional<std::string> take_cursor(const open_journal& journal, journal_part sweep);
/// Stores the position, and arms the timer journal_due.
void continue_later(const open_journal& journal, journal_part sweep, std::string_view cursor);

// core/journal/signals.cpp
/// Adds a closed signal, which has its name, value and sender, as the next one of that name.
void deliver_signal(const open_journal& journal, v1::JournalEntry& signal);
/// The same for an untaken signal of the journal `from`. Its sender's key follows it.
void carry_signal(journal_id from, const open_journal& to, v1::JournalEntry& signal);
/// An untaken signal no longer waits for this function.
void remove_untaken(const open_journal& journal, const v1::JournalEntry& signal);
/// Notes that a closed signal is there, and whether the function still has to take it.
void index_signal(const open_journal& journal, const v1::JournalEntry& signal, bool is_untaken);
/// A retry has removed the canceled wait for this signal. The next signal of that name takes its place.
void free_signal_place(const open_journal& journal, const v1::JournalKey& canceled);
/// Whether this closed entry is a signal that was sent after a wait that a retry has removed.
bool is_behind_gap(const open_journal& journal, const v1::JournalKey& entry);
/// Gives such a signal the count at which the function will look for it. It keeps its number.
void move_signal_up(const open_journal& journal, const v1::JournalEntry& signal);
/// The function has received the signals of this name up to `last`. Those from `end_number` on stay untaken.
void mark_taken(const open_journal& journal, const v1::JournalKey& last,
                std::uint32_t end_number = std::numeric_limits<std::uint32_t>::max());
/// The number of this signal, if it was sent and the function has not taken it. `name` need not be valid.
std::optional<std::uint32_t> find_untaken(const open_journal& journal, const v1::JournalKey& name);

// core/journal/undoing.cpp
/// Cancels the children, and applies the cancel to the open entries: to the awaited ones while it is pending, and then
/// to all that are older than the first canceled one. It spares shielded entries. A call closes when its child has
/// ended. Goes on in later ticks.
void cancel_open_entries(const open_journal& journal);
/// Does the next batch of that. False if none was left.
bool continue_cancel(const open_journal& journal);
/// Turns a cancel that came before the function's first entry into one that lets it undo its work.
void adopt_cancel(const open_journal& journal);
/// Puts the ended_stop of a retried workflow back into force, if it has one, with a new grace period.
void resume_stop(const open_journal& journal);

// core/journal/retry_checks.cpp
/// The part of check_journal_retry that looks into the journal of a structured run.
std::optional<error> check_workflow_retry(const context& on, task_id id, const v1::TaskStatus& status);

// core/journal/retrying.cpp
/// The failed undo with this number gets another outcome, although work has followed it.
void note_repeated_undo(const open_journal& journal, std::uint32_t number);
/// Begins to remove the failures that the function has not acted on, and the calls whose children were canceled with
/// it. A call takes the steps about its child with it. A structured run that cannot continue keeps its journal, and
/// ends in the state `from` again once it is queued.
void begin_retry(const open_journal& journal, v1::TaskState from);
/// [stores] Does the next part of that, while JournalStatus.is_reopening is set.
void continue_retry(const open_journal& journal);

}  // namespace hive::core
