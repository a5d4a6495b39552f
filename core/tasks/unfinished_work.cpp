#include "core/tasks/unfinished_work.hpp"

#include <string>
#include <string_view>
#include <vector>

#include "core/records/interrupted_holder.hpp"
#include "core/records/journal_reader.hpp"
#include "core/records/retry_scope.hpp"
#include "core/records/undo_rows.hpp"
#include "core/records/untaken_signals.hpp"
#include "core/tasks/child_links.hpp"
#include "core/tasks/lost_work.hpp"

namespace hive::core {
namespace {

constexpr std::size_t unfinished_named_max = 5;

/// At most one more key than a message names.
using unfinished_keys = std::vector<v1::JournalKey>;

unfinished_keys find_steps_and_children(const context& on, journal_id journal) {
  unfinished_keys found;
  scan_index(on.tables, journal, journal_part::open, {}, [&](std::string_view at, std::string_view) {
    if (unpack_key(at).kind() != v1::JournalKey::KIND_STEP) return false;
    found.push_back(unpack_key(at));
    return found.size() <= unfinished_named_max;
  });
  // Unlike the open calls, these rows leave out detached children.
  on.tables.scan(table::child, child_row(journal.task, 1), [&](std::string_view at, std::string_view) {
    if (read_u64(at, 0) != journal.task || found.size() > unfinished_named_max) return false;
    const v1::ParentLink link = load_status(on, task_id{read_u64(at, 8)}).value().parent();
    const v1::JournalKey name = make_journal_key(v1::JournalKey::KIND_CALL, link.name(), link.count());
    const auto call = read_entry(on.tables, journal, name);
    if (call && call->child_task_id() == read_u64(at, 8)) found.push_back(name);
    return true;
  });
  return found;
}

bool is_stopped_by_end(const context& on, journal_id journal, const v1::JournalKey& open, bool was_awaited) {
  switch (open.kind()) {
    case v1::JournalKey::KIND_CALL:
      return !require_entry(on.tables, journal, open).is_detached();
    // The two entries of a wait for a signal stay open when the wait is over.
    case v1::JournalKey::KIND_SIGNAL:
      return was_awaited;
    case v1::JournalKey::KIND_TIMEOUT:
      return false;
    default:
      return true;
  }
}

unfinished_keys find_shielded(const context& on, journal_id journal, std::uint32_t last_attempt) {
  unfinished_keys found;
  scan_index(on.tables, journal, journal_part::open, {}, [&](std::string_view at, std::string_view row) {
    const open_mark mark = open_mark::of(row);
    if (mark.is_shielded && is_stopped_by_end(on, journal, unpack_key(at), mark.attempt == last_attempt))
      found.push_back(unpack_key(at));
    return found.size() <= unfinished_named_max;
  });
  return found;
}

std::string list_keys(const unfinished_keys& keys) {
  std::string names;
  for (std::size_t i = 0; i < keys.size(); ++i)
    names += (i == 0 ? "" : ", ") + (i < unfinished_named_max ? describe_key(keys[i]) : "and more");
  return names;
}

void add_end_note(const context& on, v1::TaskStatus& status, const stored_text& note) {
  const stored_text text = reason_text_of(status);
  // A user's text can only stand at the end.
  const bool goes_last = !text.empty() && text.user_part().empty();
  const stored_text joined = goes_last ? text.followed_by("; ", note) : note.followed_by("; ", text);
  set_reason_text(status, joined.cut(on.state.limits.reason_text_bytes_max));
}

/// Whether the worker has reported that the cancel has ended a step that may have been a compensation. No retry repeats
/// that step as cleanup, because it has no shield.
bool has_cut_cleanup(const v1::TaskStatus& status) { return status.error().type() == "CutCleanup"; }

/// Whether another attempt could get further with the cleanup of a workflow that has just ended.
bool is_cleanup_left(const context& on, const v1::TaskStatus& status, const retry_scope& scope, bool has_met_cancel) {
  if (status.journal().open_shielded() != 0 && !find_shielded(on, scope.journal, status.attempt()).empty()) return true;
  const v1::TaskReport* const report = on.report;
  // The status still shows a `cancel --now`, which may have stopped the function between two steps.
  if (report == nullptr || report->task_id() != scope.journal.task || status.cancel_requested()) return has_met_cancel;
  if (status.journal().undo_entries() != 0 && scope.find_removed(is_failed_undo)) return true;
  if (report->has_canceled() || report->has_completed() || report->has_restarted()) return false;
  // An error of the code itself can be fixed by a deployment.
  if (has_met_cancel && report->journal().failed_number() == 0 && !has_cut_cleanup(status)) return true;
  return scope.find_removed(&v1::JournalEntry::is_shielded).has_value();
}

}  // namespace

void note_left_signals(const context& on, task_id id, v1::TaskStatus& status) {
  const std::uint32_t left = count_left_signals(on.tables, id.value, status);
  if (left == 0) return;
  const stored_text note = hive_text("signals that it never took: " + std::to_string(left), "untaken");
  if (status.reason_text().empty()) return set_reason_text(status, note);  // uncut
  add_end_note(on, status, note);
}

void name_unfinished_work(const context& on, task_id id, v1::TaskStatus& status) {
  const bool has_completed = status.state() == v1::TASK_STATE_COMPLETED;
  const std::uint32_t open = has_completed ? status.journal().open_entries() : status.journal().open_shielded();
  if (open == 0) return;
  const journal_id journal = journal_of(id.value, status);
  const unfinished_keys keys =
      has_completed ? find_steps_and_children(on, journal) : find_shielded(on, journal, status.attempt());
  if (keys.empty()) return;
  const stored_text note = has_completed
                               ? hive_text("unfinished when it returned: " + list_keys(keys), "unfinished")
                               : hive_text("shielded work that was stopped: " + list_keys(keys), "shield_stopped");
  add_end_note(on, status, note);
}

void note_workflow_end(context& on, task_id id, v1::TaskStatus& status, const v1::JournalStatus::Stop& stop) {
  if (status.state() == v1::TASK_STATE_COMPLETED || stop.state() == v1::TASK_STATE_UNSPECIFIED) return;
  // A retry continues an entity. Its shielded entries are those of a handler, not of a cleanup.
  const bool is_entity = status.run().is_guarded() && has_entity_state(on.tables, id);
  if (is_entity && !may_have_undone(status.journal())) return;
  ended_stop ended{stop.state(), stop.reason(), stop.first_number(), /*has_cleanup_left=*/true};
  const retry_scope scope = retry_scope::of(on.tables, id.value, status, ended);
  // Such a run still owes its cleanup, even if it never met the cancel.
  const bool is_cut_short =
      status.run().is_guarded() && (on.report == nullptr || status.cancel_requested()) && !is_entity;
  ended.has_cleanup_left = is_cut_short || is_cleanup_left(on, status, scope, stop.first_number() != 0);
  if (!ended.has_cleanup_left && !may_have_undone(status.journal())) return;
  on.tables.put(table::journal_index, index_prefix(scope.journal, journal_part::ended), ended.row());
  if (!ended.has_cleanup_left) return;
  const bool is_code_at_fault = !is_cut_short && on.report != nullptr && on.report->has_failed() &&
                                on.report->task_id() == id.value && on.report->journal().failed_number() == 0 &&
                                !scope.find_removed(&v1::JournalEntry::is_shielded);
  const std::string when = is_code_at_fault ? " once the code is fixed" : "";
  add_end_note(on, status, hive_text("hivectl task retry repeats the cleanup" + when, "cleanup_left"));
}

void note_failed_cleanup(context& on, task_id id, v1::TaskStatus& status, bool was_undoing) {
  const journal_id journal = journal_of(id.value, status);
  if (find_undo(on.tables, journal, is_failed_undo)) return;  // it has named its own error
  bool is_left =
      find_undo(on.tables, journal, [](const v1::JournalEntry& undo) { return !is_closed(undo); }).has_value();
  if (const auto stop = read_ended_stop(on.tables, journal)) {
    is_left = is_left || stop->has_cleanup_left;
  } else if (was_undoing && may_have_undone(status.journal())) {
    is_left = is_left || on.report == nullptr || on.report->has_failed();
  }
  if (is_left || has_cut_cleanup(status))
    note_lost_work(on, id, status, v1::REASON_CLEANUP_FAILED, reason_text_of(status));
}

}  // namespace hive::core
