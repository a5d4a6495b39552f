#include "core/journal/call_results.hpp"

#include <utility>

#include "core/tasks/task_rows.hpp"
#include "core/views/array_views.hpp"

namespace hive::core {

void close_call(const open_journal& journal, v1::JournalEntry& entry, const v1::TaskStatus& child,
                const v1::JournalEntry* before) {
  context& on = journal.on;
  entry.set_child_state(child.state());
  entry.set_child_reason(child.reason());
  if (child.has_error()) *entry.mutable_error() = child.error();
  set_message(on, entry, reason_text_of(child));
  if (const auto items = views::read_item_counts(on.tables, child)) *entry.mutable_items() = *items;
  auto outcome = child.state() == v1::TASK_STATE_COMPLETED      ? v1::JournalEntry::OUTCOME_COMPLETED
                 : child.reason() == v1::REASON_PARENT_CANCELED ? v1::JournalEntry::OUTCOME_CANCELED
                                                                : v1::JournalEntry::OUTCOME_FAILED;
  if (entry.is_withdrawing() && child.state() == v1::TASK_STATE_CANCELED) outcome = v1::JournalEntry::OUTCOME_WITHDRAWN;
  if (auto kept = child.has_result() ? load_result(on, task_id{entry.child_task_id()}) : std::nullopt) {
    if (const auto full = check_journal_room(journal.status, 0, kept->payload().size())) {
      outcome = v1::JournalEntry::OUTCOME_FAILED;
      set_message(on, entry, hive_text(*full));
    } else {
      entry.set_value(std::move(*kept->mutable_payload()));
      entry.set_content_type(kept->content_type());
    }
  }
  // A child that the function ignores must not use up its cancel.
  const bool is_held_back = outcome == v1::JournalEntry::OUTCOME_CANCELED && is_cancel_pending(journal.status) &&
                            !is_awaited(journal, entry.key());
  if (is_held_back) return write_entry(journal, entry, before);
  close_entry(journal, entry, outcome, before);
}

}  // namespace hive::core
