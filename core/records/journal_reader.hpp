#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "base/result.hpp"
#include "core/records/journal_keys.hpp"
#include "core/tables/table.hpp"

/// Reading journals, for rules, queries and the checker.
namespace hive::core {

/// A page or an answer ends with the entry that reaches this size.
inline constexpr std::uint64_t journal_page_bytes = 256 << 10;
/// What an entry is taken to need in a message, besides size_of().
inline constexpr std::uint64_t entry_overhead_bytes = 64;

inline bool is_closed(const v1::JournalEntry& entry) { return entry.number() != 0; }
/// A call whose child was canceled stays open until the function is sure to meet that cancel.
inline bool has_live_child(const v1::JournalEntry& entry) {
  return entry.child_task_id() != 0 && entry.child_state() == v1::TASK_STATE_UNSPECIFIED;
}
/// Whether the entry's due time is that of a next try, which the worker makes: it is a step, or an undelivered ask.
inline bool is_tried_by_worker(const v1::JournalEntry& entry) {
  const v1::JournalKey::Kind kind = entry.key().kind();
  return kind == v1::JournalKey::KIND_STEP || (kind == v1::JournalKey::KIND_ASK && entry.is_persistent());
}
/// Whether this open step has timed out too often, and waits for an operator's retry.
inline bool is_stalled_step(const v1::JournalEntry& entry) {
  return entry.timed_out_tries() != 0 && entry.due_unix_ms() == stalled_due_unix_ms;
}
/// Whether the task is parked, and only an operator can make it go on.
inline bool needs_operator(const v1::TaskStatus& status) {
  const auto cause = status.journal().parking().cause();
  return cause == v1::JournalStatus::Parking::CAUSE_ATTEMPTS ||
         (cause == v1::JournalStatus::Parking::CAUSE_STEP && status.journal().stalled_steps() != 0);
}
/// Whether retryable errors do not use up the attempts of this child. A workflow is known as one only from its lease.
inline bool is_persistent_child(const v1::TaskStatus& status) {
  return status.parent().is_persistent() && !status.run().is_structured();
}
/// The task was canceled, and no entry has told its function yet.
inline bool is_cancel_pending(const v1::TaskStatus& status) {
  return status.journal().has_stop() && status.journal().stop().first_number() == 0;
}

/// A structured function has met its cancel, so only shielded work may start.
inline bool is_cancel_final(const v1::TaskStatus& status) {
  return status.run().is_structured() && status.journal().stop().first_number() != 0;
}

/// Whether the cancel that this function is handling spares its child `id`, which has this link.
bool is_spared_by_cancel(const table_reader& tables, const v1::TaskStatus& parent, std::uint64_t id,
                         const v1::ParentLink& link);

/// The function has recorded work after it saw the failure or the cancel that ended it.
inline bool may_have_undone(const v1::JournalStatus& summary) {
  return summary.has_raised_after_undo() ||
         (summary.failed_number() != 0 && summary.worked_after_number() >= summary.failed_number());
}

/// Whether the task is an array that a function has called, and that function still exists and may read its items.
bool is_kept_for_parent(const table_reader& tables, const v1::TaskStatus& status);

/// What the entry counts towards the journal's size. It does not depend on hive's wording.
std::uint64_t size_of(const v1::JournalEntry& entry);

/// "step".
std::string kind_word(v1::JournalKey::Kind kind);
/// "plan" for the first of its name, then "plan#2".
std::string counted_name(const v1::JournalKey& entry);
/// "step plan#2".
std::string describe_key(const v1::JournalKey& entry);
/// "payout#2@7", which names an approval in all of its task's journals, because attempt numbers never repeat.
std::string question_id(const v1::JournalEntry& approval);

std::optional<v1::JournalEntry> read_entry(const table_reader& tables, journal_id journal, const v1::JournalKey& entry);
/// Of an entry that an index names: throws broken_invariant if it is missing.
v1::JournalEntry require_entry(const table_reader& tables, journal_id journal, const v1::JournalKey& entry);

/// Visits the rows of one part of the index whose keys, without the part's prefix, are at least `from`.
void scan_index(const table_reader& tables, journal_id journal, journal_part part, std::string_view from,
                const scan_visitor& visit);

struct closed_entry {
  std::uint32_t number = 0;
  v1::JournalEntry::Outcome outcome = v1::JournalEntry::OUTCOME_UNSPECIFIED;
  v1::JournalKey key;
};
/// Visits the closed entries after a number, in order, until `visit` returns false. Reads only the index.
void scan_closed(const table_reader& tables, journal_id journal, std::uint32_t after,
                 const std::function<bool(const closed_entry&)>& visit);

struct sent_step {
  v1::JournalKey call;
  std::uint32_t number = 0;
  v1::JournalKey step;
};
/// Visits the steps that have read a child's id or signaled it, call by call, from the packed key `from` on.
void scan_sends(const table_reader& tables, journal_id journal, std::string_view from,
                const std::function<bool(const sent_step&)>& visit);

/// Visits the open approvals, and the signals that the task is suspended for, from the packed key `from` on. With a
/// `name`, only those of that name.
void scan_asked(const table_reader& tables, std::uint64_t task, const v1::TaskStatus& status, std::string_view name,
                std::string_view from, const std::function<bool(const v1::JournalKey&)>& visit);

/// A page of the journal of the task that `request` names and that has this status.
result<v1::JournalPage> read_journal_page(const table_reader& tables, const v1::TaskStatus& status,
                                          const v1::GetJournalRequest& request, std::int64_t now_unix_ms);

}  // namespace hive::core
