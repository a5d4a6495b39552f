// A retry continues a journal without the entries that ended the task. They are removed in batches.
#include <algorithm>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/journal/failing_entries.hpp"
#include "core/journal/journal_rows.hpp"
#include "core/journal/retried_calls.hpp"
#include "core/records/interrupted_holder.hpp"
#include "core/records/retry_scope.hpp"
#include "core/records/run_kinds.hpp"
#include "core/records/undo_rows.hpp"
#include "core/runs/run_options.hpp"
#include "core/state/row_budget.hpp"
#include "core/tasks/lost_work.hpp"
#include "core/tasks/task_transitions.hpp"

namespace hive::core {
namespace {

constexpr std::uint64_t forgotten_bytes_max = 8ULL << 20;

/// An entry to look at, and its place in the sweep: first come the open calls, then the closed entries by number. In
/// that order, a child that ends meanwhile cannot escape the sweep.
struct retry_candidate {
  key cursor;
  v1::JournalKey name;
  bool is_completed = false;
};

key cursor_in(journal_part part) { return key{}.u8(static_cast<std::uint8_t>(part)); }

std::vector<retry_candidate> read_candidates(const open_journal& journal, std::uint32_t after, std::string_view cursor,
                                             std::size_t count) {
  std::vector<retry_candidate> found;
  if (cursor.starts_with(cursor_in(journal_part::number).view())) {
    after = read_u32(cursor, 1) - 1;
  } else {
    scan_index(journal.on.tables, journal.name(), journal_part::open, cursor.substr(1),
               [&](std::string_view at, std::string_view) {
                 v1::JournalKey name = unpack_key(at);
                 if (name.kind() != v1::JournalKey::KIND_CALL) return false;
                 found.push_back({cursor_in(journal_part::open).bytes(at), std::move(name), false});
                 return found.size() < count;
               });
  }
  scan_closed(journal.on.tables, journal.name(), after, [&](const closed_entry& one) {
    if (found.size() == count) return false;
    found.push_back(
        {cursor_in(journal_part::number).u32(one.number), one.key, one.outcome == v1::JournalEntry::OUTCOME_COMPLETED});
    return true;
  });
  return found;
}

std::optional<v1::JournalKey> first_step_about(const open_journal& journal, const v1::JournalKey& call) {
  std::optional<v1::JournalKey> first;
  scan_sends(journal.on.tables, journal.name(), pack_key(call), [&](const sent_step& sent) {
    if (sent.call.name() == call.name() && sent.call.count() == call.count()) first = sent.step;
    return false;
  });
  return first;
}

/// False if the command's budget ran out first. The entry is still there then.
bool forget_entry(const open_journal& journal, const v1::JournalEntry& entry) {
  if (entry.key().kind() == v1::JournalKey::KIND_CALL) {
    while (const auto step = first_step_about(journal, entry.key())) {
      erase_entry(journal, journal.require(*step));
      if (is_budget_spent(journal.on)) return false;
    }
  }
  erase_entry(journal, entry);
  if (entry.child_task_id() != 0 && journal.status.run().is_structured())
    mark_replaced(journal.on, task_id{entry.child_task_id()}, journal.id);
  if (entry.key().kind() == v1::JournalKey::KIND_SIGNAL) free_signal_place(journal, entry.key());
  return true;
}

void forget_later(const open_journal& journal, const key& cursor) {
  journal.summary().set_is_reopening(true);
  continue_later(journal, journal_part::retry, cursor);
}

void forget_batch(const open_journal& journal, std::string_view cursor) {
  context& on = journal.on;
  const std::size_t count_max = std::max(on.state.limits.sweep_steps_max, 1U);
  const retry_scope scope = retry_scope::of(on.tables, journal.id.value, journal.status);
  const std::vector<retry_candidate> batch = read_candidates(journal, scope.kept_number(), cursor, count_max + 1);
  std::uint64_t bytes = 0;
  for (std::size_t i = 0; i < batch.size(); ++i) {
    if (i == count_max || (i != 0 && (bytes >= forgotten_bytes_max || is_budget_spent(on))))
      return forget_later(journal, batch[i].cursor);
    if (batch[i].is_completed && !is_behind_gap(journal, batch[i].name)) continue;
    const auto entry = journal.find(batch[i].name);
    if (!entry) continue;  // a step that has gone with its call
    bytes += size_of(*entry);
    if (batch[i].is_completed) {
      move_signal_up(journal, *entry);
      continue;
    }
    if (!scope.removes(*entry)) continue;
    const call_fate fate = scope.is_structured ? fate_of_call(on, *entry) : call_fate::new_child;
    if (prevents_retry(fate)) return forget_later(journal, refused_retry{}.row());  // it changed between two batches
    if (fate == call_fate::same_child) {
      reattach_call(journal, *entry);
      bytes += size_of(journal.require(entry->key()));
    } else if (!forget_entry(journal, *entry)) {
      return forget_later(journal, batch[i].cursor);
    }
  }
  journal.summary().clear_is_reopening();
  // The timers of its waits may have passed while the task had ended.
  if (journal.summary().open_entries() != 0) arm_timer(on, on.now, timer_kind::journal_due, journal.id.value);
}

/// How many of the task's lost cleanups its retry repeats. Each failed undo is one; without any, an unfinished cleanup
/// is.
std::uint32_t count_repeated_cleanups(const open_journal& journal, const retry_scope& scope) {
  std::uint32_t failed = 0;
  std::uint32_t repeated = 0;
  // Without a stop or an undo, a cancel has cut a hand-written compensation, with which the workflow now continues.
  const bool was_cut = scope.is_structured && scope.journal.generation == 0 && journal.summary().undo_entries() == 0 &&
                       !has_entity_state(journal.on.tables, journal.id);
  bool is_unfinished = was_cut || read_ended_stop(journal.on.tables, journal.name()).has_value();
  scan_index(journal.on.tables, journal.name(), journal_part::undo, {}, [&](std::string_view at, std::string_view) {
    const v1::JournalEntry undo = journal.require(unpack_key(at));
    is_unfinished = is_unfinished || !is_closed(undo);
    if (is_failed_undo(undo)) ++failed;
    if (is_failed_undo(undo) && scope.reaches(undo)) ++repeated;
    return true;
  });
  return failed == 0 && is_unfinished ? 1 : repeated;
}

void forget_failures(const open_journal& journal) {
  const retry_scope scope = retry_scope::of(journal.on.tables, journal.id.value, journal.status);
  if (scope.first_undo_number != 0) note_repeated_undo(journal, scope.first_undo_number);
  resume_stalled_steps(journal);
  if (journal.status.lost_work().reason() == v1::REASON_CLEANUP_FAILED)
    forget_lost_work(journal.on, journal.id, journal.status, count_repeated_cleanups(journal, scope));
  // The task may have ended in the middle of either sweep.
  take_cursor(journal, journal_part::cancel);
  take_cursor(journal, journal_part::retry);
  forget_batch(journal, cursor_in(journal_part::open).u8(v1::JournalKey::KIND_CALL));
  journal.summary().clear_failed_number();
  journal.summary().clear_has_raised_after_undo();
  journal.summary().clear_suspended_position();
}

}  // namespace

void note_repeated_undo(const open_journal& journal, std::uint32_t number) {
  const std::uint32_t earlier = journal.summary().repeated_undo_number();
  journal.summary().set_repeated_undo_number(earlier != 0 ? std::min(earlier, number) : number);
  require_journal_level(journal.status, persistent_journal_level);
}

void begin_retry(const open_journal& journal, v1::TaskState from) {
  if (journal.status.run().is_structured() && check_workflow_retry(journal.on, journal.id, journal.status))
    return forget_later(journal, refused_retry{from, journal.status.reason()}.row());
  forget_failures(journal);
}

void continue_retry(const open_journal& journal) {
  context& on = journal.on;
  const auto refused = read_refused_retry(on.tables, journal.name());
  // Its plan or array may not be ready for its end before. enter_ready() arms the timer again.
  if (refused && journal.status.state() != v1::TASK_STATE_QUEUED) return;
  const std::string cursor = take_cursor(journal, journal_part::retry).value();
  if (!refused) {
    forget_batch(journal, cursor);
  } else if (const auto why = check_workflow_retry(on, journal.id, journal.status)) {
    return finish_task(on, journal.id, journal.status,
                       {refused->state, refused->reason, hive_text("not retried: " + why->message, "not_retried")});
  } else {
    forget_failures(journal);
  }
  store_status(on, journal.id, journal.status);
}

}  // namespace hive::core
