#include "core/records/retry_scope.hpp"

#include <string_view>
#include <utility>

#include "core/records/interrupted_holder.hpp"
#include "core/records/undo_rows.hpp"

namespace hive::core {

key ended_stop::row() const {
  return key{}
      .u32(static_cast<std::uint32_t>(state))
      .u32(static_cast<std::uint32_t>(reason))
      .u32(first_number)
      .u8(has_cleanup_left ? 1 : 0);
}

std::optional<ended_stop> read_ended_stop(const table_reader& tables, journal_id journal) {
  const auto row = tables.get(table::journal_index, index_prefix(journal, journal_part::ended));
  if (!row) return std::nullopt;
  return ended_stop{static_cast<v1::TaskState>(read_u32(*row, 0)), static_cast<v1::Reason>(read_u32(*row, 4)),
                    read_u32(*row, 8), read_number(*row, 12, 1) != 0};
}

key refused_retry::row() const {
  return key{}.u8(0).u32(static_cast<std::uint32_t>(state)).u32(static_cast<std::uint32_t>(reason));
}

std::optional<refused_retry> read_refused_retry(const table_reader& tables, journal_id journal) {
  const auto row = tables.get(table::journal_index, index_prefix(journal, journal_part::retry));
  if (!row || read_number(*row, 0, 1) != 0) return std::nullopt;
  return refused_retry{static_cast<v1::TaskState>(read_u32(*row, 1)), static_cast<v1::Reason>(read_u32(*row, 5))};
}

std::uint64_t read_replacement(const table_reader& tables, std::uint64_t task, const v1::TaskStatus& status) {
  if (!status.has_journal()) return 0;
  const auto row = tables.get(table::journal_index, index_prefix(journal_of(task, status), journal_part::replaced));
  return row ? read_u64(*row, 0) : 0;
}

retry_scope retry_scope::of(const table_reader& tables, std::uint64_t task, const v1::TaskStatus& status) {
  const bool is_structured = status.run().is_structured();
  return of(tables, task, status, is_structured ? read_ended_stop(tables, journal_of(task, status)) : std::nullopt);
}

retry_scope retry_scope::of(const table_reader& tables, std::uint64_t task, const v1::TaskStatus& status,
                            const std::optional<ended_stop>& stop) {
  const v1::JournalStatus& summary = status.journal();
  retry_scope scope{tables, journal_of(task, status), summary.worked_after_number(), status.run().is_structured(),
                    stop,   status.attempt()};
  // A run that a retry can continue keeps its history, and an entity's undos belong to messages that it has finished.
  const bool has_only_cleanup = stop || may_have_undone(summary) || summary.repeated_undo_number() != 0;
  if (!scope.is_structured || summary.undo_entries() == 0 || !has_only_cleanup) return scope;
  if (has_entity_state(tables, task_id{task})) return scope;
  find_undo(tables, scope.journal, [&](const v1::JournalEntry& undo) {
    if (is_failed_undo(undo) && undo.undo().is_repeatable() && undo.number() <= scope.kept_number())
      scope.first_undo_number = undo.number();
    return false;
  });
  return scope;
}

bool retry_scope::reaches(const v1::JournalEntry& entry) const {
  return entry.number() > worked_after_number ||
         (first_undo_number != 0 && is_failed_undo(entry) && entry.undo().is_repeatable());
}

bool retry_scope::removes(const v1::JournalEntry& entry) const {
  if (stop && !entry.is_shielded() && (stop->first_number != 0 || entry.child_task_id() != 0)) return false;
  if (is_newly_resolved(entry)) return false;
  if (is_closed(entry)) return entry.outcome() != v1::JournalEntry::OUTCOME_COMPLETED && reaches(entry);
  return entry.key().kind() == v1::JournalKey::KIND_CALL &&
         (!entry.is_detached() || (is_structured && entry.is_withdrawing()));
}

bool retry_scope::changes_undo() const {
  return find_removed(is_failed_undo) ||
         find_undo(tables, journal, [this](const v1::JournalEntry& undo) { return is_newly_resolved(undo); });
}

std::optional<v1::JournalEntry> retry_scope::find_removed(
    const std::function<bool(const v1::JournalEntry&)>& is_wanted) const {
  std::optional<v1::JournalEntry> found;
  const auto visit = [&](const v1::JournalKey& name) {
    v1::JournalEntry entry = require_entry(tables, journal, name);
    if (removes(entry) && is_wanted(entry)) found = std::move(entry);
    return !found;
  };
  scan_closed(tables, journal, kept_number(), [&](const closed_entry& entry) {
    return entry.outcome == v1::JournalEntry::OUTCOME_COMPLETED || visit(entry.key);
  });
  scan_index(tables, journal, journal_part::open, key{}.u8(v1::JournalKey::KIND_CALL),
             [&](std::string_view at, std::string_view) {
               return !found && unpack_key(at).kind() == v1::JournalKey::KIND_CALL && visit(unpack_key(at));
             });
  return found;
}

}  // namespace hive::core
