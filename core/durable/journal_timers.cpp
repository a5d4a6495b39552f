#include "core/children/children.hpp"
#include "core/durable/durable_rules.hpp"
#include "core/durable/records.hpp"
#include "core/journal/journal_rows.hpp"
#include "core/journal/signal_keys.hpp"
#include "core/state/row_budget.hpp"
#include "core/tasks/journal_purge.hpp"
#include "core/tasks/lost_work.hpp"
#include "core/tasks/stopping.hpp"
#include "core/tasks/task_transitions.hpp"

namespace hive::core {
namespace {

std::optional<v1::JournalEntry> first_due_entry(const open_journal& journal) {
  std::optional<v1::JournalKey> first;
  scan_index(journal.on.tables, journal.name(), journal_part::due, {}, [&](std::string_view at, std::string_view) {
    if (static_cast<std::int64_t>(read_u64(at, 0)) <= journal.on.now) first = unpack_key(at.substr(8));
    return false;
  });
  return first ? std::optional{journal.require(*first)} : std::nullopt;
}

/// False if nothing was due.
bool close_due_entries(const open_journal& journal) {
  bool has_changed = false;
  while (const auto entry = first_due_entry(journal)) {
    if (has_changed && is_budget_spent(journal.on)) {
      arm_timer(journal.on, journal.on.now, timer_kind::journal_due, journal.id.value);
      break;
    }
    has_changed = true;
    const v1::JournalKey::Kind kind = entry->key().kind();
    if (is_tried_by_worker(*entry)) {
      end_pause(journal, *entry);
    } else if (kind == v1::JournalKey::KIND_ASK) {
      v1::JournalEntry ask = *entry;
      set_message(journal.on, ask, hive_text("the request stays pending, and may still be handled"));
      close_entry(journal, ask, v1::JournalEntry::OUTCOME_TIMED_OUT, &*entry);
    } else {
      const bool is_question = kind == v1::JournalKey::KIND_APPROVAL || kind == v1::JournalKey::KIND_ASK;
      close_stored(journal, *entry,
                   is_question ? v1::JournalEntry::OUTCOME_TIMED_OUT : v1::JournalEntry::OUTCOME_COMPLETED);
    }
  }
  return has_changed;
}

void on_due_timer(context& on, task_id id) {
  auto status = load_status(on, id);
  if (!status || is_final(status->state())) return;
  const open_journal journal{on, id, *status};
  if (status->journal().has_copy()) return continue_copy(journal);
  if (is_undoing(*status) && status->journal().stop().due_unix_ms() <= on.now) {
    ending how = ending_of_undo(*status);
    how.text = hive_text("the function did not end within the grace period", "undo_grace");
    how.is_revoked = true;
    return finish_task(on, id, *status, how);
  }
  if (status->journal().is_reopening()) return continue_retry(journal);
  if (continue_awaiting(journal) || continue_cancel(journal)) {
    arm_timer(on, on.now, timer_kind::journal_due, id.value);  // for the waits that are due
  } else if (!close_due_entries(journal)) {
    return;
  }
  store_status(on, id, *status);
}

}  // namespace

void on_journal_timer(context& on, timer_kind kind, task_id id, std::string_view /*value*/) {
  switch (kind) {
    case timer_kind::journal_purge:
      on_purge_timer(on, id);
      expire_lost_work(on, id);
      return expire_signal_keys(on, id);
    case timer_kind::child_sweep:
      return on_child_sweep_timer(on, id);
    case timer_kind::child_end:
      return on_child_end_timer(on, id);
    default:
      return on_due_timer(on, id);
  }
}

}  // namespace hive::core
