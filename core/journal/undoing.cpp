// Cancels and total timeouts of durable functions, which may undo their work before they end.
#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

#include "core/journal/journal.hpp"
#include "core/journal/journal_rows.hpp"
#include "core/records/retry_scope.hpp"
#include "core/state/plan_record.hpp"
#include "core/state/row_budget.hpp"
#include "core/tasks/array_task.hpp"
#include "core/tasks/child_links.hpp"
#include "core/tasks/stopping.hpp"

namespace hive::core {
namespace {

constexpr std::int64_t undo_grace_ms = 300'000;
constexpr std::int64_t structured_undo_grace_ms = 24LL * 3'600'000;

void set_stop(const open_journal& journal, const ending& how) {
  v1::JournalStatus::Stop& stop = *journal.summary().mutable_stop();
  stop.set_state(how.state);
  stop.set_reason(how.reason);
  const stored_text text = how.text.cut(journal.on.state.limits.reason_text_bytes_max);
  stop.set_text(text.whole());
  if (text.code()) *stop.mutable_text_wording() = text.mark();
}

void end_grace_at(const open_journal& journal, std::int64_t due_unix_ms) {
  journal.summary().mutable_stop()->set_due_unix_ms(due_unix_ms);
  arm_timer(journal.on, due_unix_ms, timer_kind::journal_due, journal.id.value);
}

/// Makes a task that is neither held nor suspended run as soon as it can.
void hurry(const open_journal& journal) {
  v1::TaskStatus& status = journal.status;
  if (status.state() == v1::TASK_STATE_QUEUED) return;
  if (status.state() == v1::TASK_STATE_BLOCKED && is_item(status)) {
    resume_item_without_place(journal.on, journal.id, status);
  } else if (status.plan_id() != 0 && status.state() == v1::TASK_STATE_BLOCKED) {
    const key row = step_key(plan_id{status.plan_id()}, status.step_index());
    journal.on.tables.erase(status.reason() == v1::REASON_PLAN_PAUSED ? table::plan_parked : table::plan_waiting, row);
  }
  wake(journal);
}

bool is_reached_by_cancel(const v1::TaskStatus& status, const v1::JournalKey& entry, const open_mark& mark) {
  if (mark.is_shielded) return false;
  const bool is_waited_for = is_suspended(status) && mark.attempt == status.attempt();
  // Until the function is sure to meet the cancel, an entry that it ignores must not use it up.
  if (is_cancel_pending(status)) return is_waited_for;
  const bool is_older = mark.after_number < status.journal().stop().first_number();  // later entries undo things
  return is_older && (is_waited_for || entry.kind() != v1::JournalKey::KIND_SIGNAL);
}

/// Only the worker can close a step whose body may be running, because that may still have its effect.
bool may_be_running(const open_journal& journal, const v1::JournalEntry& entry) {
  if (entry.key().kind() != v1::JournalKey::KIND_STEP || !is_held(journal.status.state())) return false;
  return entry.tries() == 0 || (journal.status.run().is_structured() && entry.due_unix_ms() <= journal.on.now);
}

void cancel_batch(const open_journal& journal, std::string_view from) {
  // Decided first, because waking the task ends what it awaits.
  std::vector<v1::JournalKey> keys;
  std::string next;
  std::uint32_t visits_left = std::max(journal.on.state.limits.sweep_steps_max, 1U);
  scan_index(journal.on.tables, journal.name(), journal_part::open, from,
             [&](std::string_view at, std::string_view row) {
               if (visits_left-- == 0) {
                 next = at;
                 return false;
               }
               if (is_reached_by_cancel(journal.status, unpack_key(at), open_mark::of(row)))
                 keys.push_back(unpack_key(at));
               return true;
             });
  const bool was_pending = is_cancel_pending(journal.status);
  for (const v1::JournalKey& one : keys) {
    if (&one != keys.data() && is_budget_spent(journal.on))
      return continue_later(journal, journal_part::cancel, pack_key(one));
    const v1::JournalEntry entry = journal.require(one);
    if ((has_live_child(entry) && !entry.is_detached()) || may_be_running(journal, entry)) continue;
    close_stored(journal, entry, v1::JournalEntry::OUTCOME_CANCELED);
    if (was_pending) return;  // close_entry() has begun the sweep over all entries
  }
  if (!next.empty()) continue_later(journal, journal_part::cancel, next);
}

}  // namespace

void cancel_open_entries(const open_journal& journal) {
  if (journal.status.has_children()) cancel_children(journal.on, journal.id);
  take_cursor(journal, journal_part::cancel);
  cancel_batch(journal, {});
}

bool continue_cancel(const open_journal& journal) {
  const auto from = take_cursor(journal, journal_part::cancel);
  if (!from || !is_undoing(journal.status)) return false;
  cancel_batch(journal, *from);
  return true;
}

void adopt_cancel(const open_journal& journal) {
  v1::TaskStatus& status = journal.status;
  set_stop(journal, {v1::TASK_STATE_CANCELED, status.cancel_reason(), reason_text_of(status)});
  end_grace_at(journal, status.due_unix_ms());
  status.set_cancel_requested(false);
  status.clear_cancel_reason();
  status.clear_due_unix_ms();
  status.set_reason(v1::REASON_EXECUTING);
  set_reason_text(status, {});
  // The run timeout had no effect if it passed while the cancel was requested.
  if (status.has_timeouts())
    arm_run_timeout(journal.on, journal.id, status, require_spec_without_payload(journal.on, journal.id));
}

void resume_stop(const open_journal& journal) {
  context& on = journal.on;
  const auto stop = read_ended_stop(on.tables, journal.name());
  if (!stop) return;
  on.tables.erase(table::journal_index, index_prefix(journal.name(), journal_part::ended));
  const stored_text text = hive_text("a retry has repeated only its cleanup", "cleanup_repeated");
  set_stop(journal, {stop->state, stop->reason, text});
  journal.summary().mutable_stop()->set_first_number(stop->first_number);
  journal.summary().set_is_active(true);
  end_grace_at(journal, due_after(on.now, structured_undo_grace_ms));
  // The task may have ended before the cancel had reached all entries.
  if (stop->first_number != 0 && journal.summary().open_entries() != 0)
    continue_later(journal, journal_part::cancel, key{}.u8(v1::JournalKey::KIND_STEP));
}

bool begin_undo(context& on, task_id id, v1::TaskStatus& status, const ending& how, std::int64_t grace_ms) {
  if (!is_active_function(status) || status.is_plan_parent() || status.cancel_requested()) return false;
  const open_journal journal{on, id, status};
  const std::int64_t default_grace_ms = status.run().is_structured() ? structured_undo_grace_ms : undo_grace_ms;
  const std::int64_t due = due_after(on.now, grace_ms > 0 ? grace_ms : default_grace_ms);
  if (is_undoing(status)) {
    if (grace_ms > 0 && due < status.journal().stop().due_unix_ms()) {
      end_grace_at(journal, due);
      store_status(on, id, status);
    }
    return true;
  }
  journal.summary().set_is_active(true);  // a structured function need not have recorded anything
  set_stop(journal, how);
  end_grace_at(journal, due);
  status.clear_not_before_unix_ms();
  emit_task(on, how.state == v1::TASK_STATE_FAILED ? event_name::task_timed_out : event_name::task_cancel_requested, id,
            status, {.message = ending_of_undo(status).text, .due_unix_ms = due});
  if (is_held(status.state())) {
    revoke(on, id, status, v1::REASON_CANCEL_REQUESTED);
  } else if (is_suspended(status)) {
    cancel_open_entries(journal);
  } else {
    hurry(journal);
  }
  store_status(on, id, status);
  return true;
}

bool undo_step(context& on, plan_record& plan, v1::TaskStatus& status) {
  if (!is_active_function(status) || plan.status.is_cut_short()) return false;
  const bool is_failing = plan.status.state() == v1::PLAN_STATE_FAILING;
  if (is_failing && is_held(status.state())) return false;  // fail_fast lets running steps finish
  return begin_undo(on, step_task(plan, status.step_index()), status,
                    {v1::TASK_STATE_CANCELED, is_failing ? v1::REASON_PLAN_FAILED : cancel_reason_of(plan),
                     reason_text_of(plan.status)});
}

bool undo_item(context& on, task_id id, v1::TaskStatus& status, const v1::Array& array) {
  if (!is_active_function(status) || (is_held(status.state()) && array.sweep() != v1::Array::SWEEP_CANCEL))
    return false;
  return begin_undo(on, id, status, {v1::TASK_STATE_CANCELED, array.ending().reason()}, array.cancel_grace_ms());
}

}  // namespace hive::core
