// What becomes of a journal when its task ends, is retried, starts over or is purged.
#include <limits>
#include <vector>

#include "core/admission/kept_units.hpp"
#include "core/journal/journal.hpp"
#include "core/journal/journal_rows.hpp"
#include "core/journal/published_state.hpp"
#include "core/journal/signal_keys.hpp"
#include "core/records/retry_scope.hpp"
#include "core/records/untaken_signals.hpp"
#include "core/runs/run_options.hpp"
#include "core/tasks/asked_tasks.hpp"
#include "core/tasks/child_links.hpp"
#include "core/tasks/journal_purge.hpp"
#include "core/tasks/parked_index.hpp"

namespace hive::core {

void reopen_journal(context& on, task_id id, v1::TaskStatus& status, v1::TaskState from) {
  if (read_replacement(on.tables, id.value, status) != 0)  // only a forced state gets here
    on.tables.erase(table::journal_index, index_prefix(journal_of(id.value, status), journal_part::replaced));
  if (status.is_plan_parent() || status.is_array()) return;
  if (status.has_published()) status.mutable_published()->clear_position();
  const bool has_failed = from == v1::TASK_STATE_FAILED || from == v1::TASK_STATE_CANCELED;
  // A workflow keeps its failure or cancel instead, and ends in the same way again.
  const bool starts_over = may_have_undone(status.journal()) && !status.run().is_structured();
  if (status.attempt() != 0 && (!has_failed || starts_over)) return renew_journal(on, id, status);
  begin_retry({on, id, status}, from);
}

void renew_journal(context& on, task_id id, v1::TaskStatus& status) {
  const open_journal journal{on, id, status};
  const journal_id old = journal.name();
  const std::vector<untaken_signal> untaken = read_untaken_signals(on.tables, old);
  end_parking(on, id, status);
  release_kept_units(on, id, status);
  v1::JournalStatus fresh;
  fresh.set_generation(old.generation + 1);
  fresh.set_wakings(status.journal().wakings());
  fresh.set_rerun_of_task_id(status.journal().rerun_of_task_id());
  journal.summary() = fresh;
  drop_run(on, status);
  for (const untaken_signal& kept : untaken) {
    v1::JournalEntry signal = require_entry(on.tables, old, kept.name);
    carry_signal(old, journal, signal);
  }
  if (status.has_children()) cancel_children(on, id);
  purge_before(on, id, journal_prefix(journal.name()), purge_rows_at_once);
  watch_signal_keys(journal);
  check_asks_later(on, id);
}

void note_report(context& on, task_id id, v1::TaskStatus& status, const v1::TaskReport& report) {
  publish_values(on, id, status, report.journal());
  if (!status.has_journal()) return;
  const open_journal journal{on, id, status};
  // The function may run again without the signal that it could not use, and without what it received afterwards.
  const auto unused = report.has_failed() || report.has_parked()
                          ? find_untaken(journal, report.journal().rejected_signal())
                          : std::nullopt;
  for (const v1::JournalKey& last : report.journal().taken_signals())
    mark_taken(journal, last, unused.value_or(std::numeric_limits<std::uint32_t>::max()));
  if (report.has_failed()) journal.summary().set_failed_number(report.journal().failed_number());
}

void assign_journal(context& on, task_id id, v1::TaskStatus& status, const v1::Worker& worker,
                    v1::TaskAssignment& message) {
  if (status.run().is_structured() && status.has_rerun()) resume_stop({on, id, status});
  v1::GetJournalRequest first;
  first.set_task_id(id.value);
  const v1::CachedJournal& cached = status.journal().cached();
  if (cached.worker_id() == worker.id() && cached.session() == worker.session()) first.set_after(cached.number());
  *message.mutable_journal() = read_journal_page(on.tables, status, first, on.now).value();
  message.mutable_journal()->set_cached_number(first.after());
}

}  // namespace hive::core
