#include "core/records/retry_scope.hpp"

#include <algorithm>
#include <string_view>
#include <utility>

#include "core/records/record_reader.hpp"

namespace hive::core {
namespace {

bool has_completed_part(const table_reader& tables, const v1::JournalEntry& call) {
  const auto child = call.child_task_id() != 0 ? views::read_status(tables, call.child_task_id()) : std::nullopt;
  if (call.items().completed() != 0) return true;
  if (!child) return false;
  // One that is still stopping may yet complete something, and a plan's counts leave out nested work.
  const bool has_parts = child->is_array() || child->journal().is_active();
  if (call.is_plan() || child->state() == v1::TASK_STATE_COMPLETED || (has_parts && has_live_child(call))) return true;
  bool is_found = false;
  scan_closed(tables, journal_of(call.child_task_id(), *child), 0, [&](const closed_entry& entry) {
    const bool is_work = entry.key.kind() == v1::JournalKey::KIND_STEP || entry.key.kind() == v1::JournalKey::KIND_CALL;
    is_found = is_work && entry.outcome == v1::JournalEntry::OUTCOME_COMPLETED;
    return !is_found;
  });
  return is_found;
}

}  // namespace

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

retry_scope retry_scope::of(const table_reader& tables, std::uint64_t task, const v1::TaskStatus& status) {
  retry_scope scope{tables, journal_of(task, status), status.journal().worked_after_number(), 0, std::nullopt};
  if (!status.run().is_structured()) return scope;
  const auto row = tables.get(table::journal_index, index_prefix(scope.journal, journal_part::later_work));
  scope.failed_number = row ? read_u32(*row, 0) : 0;
  scope.stop = read_ended_stop(tables, scope.journal);
  return scope;
}

std::uint32_t retry_scope::last_kept_number() const {
  const std::uint32_t first = stop ? stop->first_number : failed_number;
  return first == 0 ? worked_after_number : std::min(worked_after_number, first - 1);
}

bool retry_scope::removes(const v1::JournalEntry& entry) const {
  const bool is_spared = stop && (!stop->has_cleanup_left || (stop->first_number != 0 && !entry.is_shielded()));
  if (!is_closed(entry)) {
    return entry.key().kind() == v1::JournalKey::KIND_CALL && !entry.is_detached() &&
           (!is_spared || !has_live_child(entry));
  }
  if (is_spared || entry.outcome() == v1::JournalEntry::OUTCOME_COMPLETED || entry.number() <= last_kept_number())
    return false;
  if (entry.number() > worked_after_number || entry.number() == failed_number) return true;
  return entry.outcome() == v1::JournalEntry::OUTCOME_FAILED && !entry.is_copied() &&
         !tables.get(table::journal_index, handled_row(journal, entry.number()));
}

std::optional<v1::JournalEntry> retry_scope::find_removed(
    const std::function<bool(const v1::JournalEntry&)>& is_wanted) const {
  std::optional<v1::JournalEntry> found;
  const auto visit = [&](const v1::JournalKey& name) {
    v1::JournalEntry entry = require_entry(tables, journal, name);
    if (removes(entry) && is_wanted(entry)) found = std::move(entry);
    return !found;
  };
  scan_closed(tables, journal, last_kept_number(), [&](const closed_entry& entry) {
    return entry.outcome == v1::JournalEntry::OUTCOME_COMPLETED || visit(entry.key);
  });
  scan_index(tables, journal, journal_part::open, key{}.u8(v1::JournalKey::KIND_CALL),
             [&](std::string_view at, std::string_view) {
               return !found && unpack_key(at).kind() == v1::JournalKey::KIND_CALL && visit(unpack_key(at));
             });
  return found;
}

std::optional<v1::JournalEntry> retry_scope::find_half_done_call() const {
  return find_removed([this](const v1::JournalEntry& entry) { return has_completed_part(tables, entry); });
}

}  // namespace hive::core
