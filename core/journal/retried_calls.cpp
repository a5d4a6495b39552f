#include "core/journal/retried_calls.hpp"

#include <string>

#include "core/journal/call_results.hpp"
#include "core/records/retry_scope.hpp"
#include "core/tables/scans.hpp"
#include "core/tasks/task_rows.hpp"
#include "core/views/array_views.hpp"

namespace hive::core {
namespace {

bool has_entry_of_kind(const table_reader& tables, journal_id journal, v1::JournalKey::Kind kind) {
  const key prefix = journal_prefix(journal).u8(static_cast<std::uint8_t>(kind));
  const auto row = first_key(tables, table::journal, prefix);
  return row && row->starts_with(prefix.view());
}

/// Whether someone other than its parent has signaled the child or answered it. Another child would not get that again.
bool has_outside_input(const table_reader& tables, std::uint64_t id, const v1::TaskStatus& child) {
  const journal_id journal = journal_of(id, child);
  const std::string parent = to_string(task_id{child.parent().task_id()});
  bool is_found = false;
  scan_closed(tables, journal, 0, [&](const closed_entry& closed) {
    const v1::JournalKey::Kind kind = closed.key.kind();
    is_found = (kind == v1::JournalKey::KIND_SIGNAL || kind == v1::JournalKey::KIND_APPROVAL) &&
               closed.outcome == v1::JournalEntry::OUTCOME_COMPLETED &&
               require_entry(tables, journal, closed.key).by() != parent;
    return !is_found;
  });
  return is_found;
}

/// Even a failed or open step may have used its key, and another child would have other keys.
bool has_child_begun(const table_reader& tables, std::uint64_t id, const v1::TaskStatus& child) {
  if (child.is_plan_parent()) return true;
  if (const auto items = views::read_item_counts(tables, child)) {
    const auto row = first_key(tables, table::journal, key{}.u64(child.array_id()));
    return items->completed() != 0 || (row && read_u64(*row, 0) < child.array_id() + items->total());
  }
  // A restart or a retry of its own may have removed its steps.
  if (child.journal().generation() != 0 || (child.has_rerun() && child.run().is_fixed())) return true;
  return has_entry_of_kind(tables, journal_of(id, child), v1::JournalKey::KIND_STEP) ||
         has_entry_of_kind(tables, journal_of(id, child), v1::JournalKey::KIND_CALL) ||
         has_entry_of_kind(tables, journal_of(id, child), v1::JournalKey::KIND_ASK) ||
         has_outside_input(tables, id, child);
}

}  // namespace

call_fate fate_of_call(const context& on, const v1::JournalEntry& call) {
  const task_id id{call.child_task_id()};
  if (!id.is_set()) return call_fate::new_child;
  const auto child = load_visible_status(on, id);
  if (!child || call.child_state() == v1::TASK_STATE_COMPLETED) return call_fate::child_is_lost;
  if (child->state() == v1::TASK_STATE_COMPLETED) return call_fate::same_child;
  if (!is_final(child->state()))
    return call.is_detached() && !child->parent().is_withdrawn() ? call_fate::same_child : call_fate::child_is_live;
  if (read_replacement(on.tables, id.value, *child) != 0) return call_fate::child_is_lost;
  return has_child_begun(on.tables, id.value, *child) ? call_fate::child_has_begun : call_fate::new_child;
}

void reattach_call(const open_journal& journal, const v1::JournalEntry& call) {
  erase_entry(journal, call);
  v1::JournalEntry entry = call;
  entry.clear_outcome();
  entry.clear_number();
  entry.clear_closed_unix_ms();
  entry.clear_value();
  entry.clear_content_type();
  entry.clear_error();
  entry.clear_child_state();
  entry.clear_child_reason();
  entry.clear_items();
  set_message(journal.on, entry, {});
  const v1::TaskStatus child = load_status(journal.on, task_id{call.child_task_id()}).value();
  if (is_final(child.state())) return close_call(journal, entry, child, nullptr);
  write_entry(journal, entry, nullptr);
}

void mark_replaced(context& on, task_id id, task_id by) {
  v1::TaskStatus status = load_status(on, id).value();
  on.tables.put(table::journal_index, index_prefix(journal_of(id.value, status), journal_part::replaced),
                key{}.u64(by.value));
  if (status.has_journal()) return;
  status.mutable_journal();  // so that the row is purged with the task
  store_status(on, id, status);
}

}  // namespace hive::core
