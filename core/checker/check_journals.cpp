#include <string>
#include <utility>

#include "core/checker/check_run.hpp"
#include "core/records/ask_rows.hpp"
#include "core/records/journal_reader.hpp"
#include "core/records/retry_scope.hpp"
#include "core/records/run_kinds.hpp"
#include "core/records/signal_key_rows.hpp"
#include "core/records/untaken_signals.hpp"
#include "core/tables/scans.hpp"

namespace hive::core::views {
namespace {

/// One task's journal, and what has been counted of it.
struct journal_subject {
  check_run& run;
  journal_id id;
  const v1::TaskStatus& status;
  std::string name;
  v1::JournalStatus counted = {};
  std::uint32_t with_due_time = 0;
  std::uint32_t awaited = 0;
  std::uint32_t sends = 0;

  void expect(bool holds, const char* what) const { run.expect(holds, name, what); }
  [[nodiscard]] bool has_timer(std::int64_t due) const {
    return due <= run.applied_time || run.has_timer(due, timer_kind::journal_due, id.task);
  }
  [[nodiscard]] bool has_cursor(journal_part sweep) const {
    return run.has(table::journal_index, index_prefix(id, sweep));
  }
  [[nodiscard]] std::uint32_t rows_of(journal_part part) const {
    std::uint32_t rows = 0;
    scan_index(run.tables, id, part, {}, [&rows](std::string_view, std::string_view) { return ++rows != 0; });
    return rows;
  }
};

void check_open_ask(const journal_subject& on, const v1::JournalEntry& ask, const std::string& name) {
  if (ask.is_persistent())
    return on.run.expect(on.status.run().journal_level() >= persistent_journal_level, name,
                         "is not delivered, and could reach a worker that would not send it again");
  const key request = request_row_of(ask);
  const auto sent = read_sender(on.run.tables, request);
  on.run.expect(sent && on.run.has(table::ask, waiting_asks_prefix(sent->journal.task).bytes(request)) &&
                    on.run.tables.get(table::ask, asker_row(request)) == entry_row(on.id, ask.key()).view(),
                name, "is open, but no reply would reach it");
}

void check_open_entry(journal_subject& on, const v1::JournalEntry& entry, const std::string& name) {
  on.counted.set_open_entries(on.counted.open_entries() + 1);
  if (entry.is_persistent()) on.counted.set_failing_steps(on.counted.failing_steps() + 1);
  if (is_stalled_step(entry)) on.counted.set_stalled_steps(on.counted.stalled_steps() + 1);
  if (entry.key().kind() == v1::JournalKey::KIND_ASK) check_open_ask(on, entry, name);
  if (entry.key().kind() == v1::JournalKey::KIND_APPROVAL)
    on.counted.set_open_approvals(on.counted.open_approvals() + 1);
  const auto mark = on.run.tables.get(table::journal_index, index_row(on.id, journal_part::open, entry.key()));
  on.run.expect(mark.has_value(), name, "is open, but missing among the open entries");
  if (mark && open_mark::of(*mark).attempt == on.status.attempt()) ++on.awaited;
  if (entry.is_shielded()) on.counted.set_open_shielded(on.counted.open_shielded() + 1);
  on.run.expect(!mark || open_mark::of(*mark).is_shielded == entry.is_shielded(), name,
                "its shield and the index contradict each other");
  const bool is_left_by_cancel = entry.is_shielded() || entry.key().kind() == v1::JournalKey::KIND_SIGNAL ||
                                 (has_live_child(entry) && !entry.is_detached()) || on.has_cursor(journal_part::cancel);
  const bool is_cleanup = !is_cancel_final(on.status) &&
                          (!mark || open_mark::of(*mark).after_number >= on.status.journal().stop().first_number());
  const bool is_left_to_worker =
      entry.key().kind() == v1::JournalKey::KIND_STEP && (entry.tries() == 0 || on.status.run().is_structured());
  on.run.expect(is_left_by_cancel || is_left_to_worker || is_cleanup, name,
                "is still open, although a cancel has reached the function");
  if (entry.due_unix_ms() != 0) {
    ++on.with_due_time;
    on.run.expect(on.run.has(table::journal_index, due_row(on.id, entry)), name, "is missing among the due times");
    on.run.expect(is_final_state(on.status.state()) || is_stalled_step(entry) || on.has_timer(entry.due_unix_ms()),
                  name, "has no timer");
  }
  if (entry.key().kind() != v1::JournalKey::KIND_CALL) return;
  if (!has_live_child(entry)) {
    on.run.expect(on.status.journal().has_stop() || on.has_cursor(journal_part::ended) ||
                      on.status.journal().is_reopening() || is_final_state(on.status.state()),
                  name, "is open, but its child has ended");
    return;
  }
  const auto child = read_status(on.run.tables, entry.child_task_id());
  on.run.expect(child && !is_final_state(child->state()) && child->parent().task_id() == on.id.task &&
                    child->parent().name() == entry.key().name() && child->parent().count() == entry.key().count(),
                name, "is open, but has no live child");
  on.run.expect(!child || (child->parent().is_shielded() == entry.is_shielded() &&
                           child->parent().is_withdrawn() == entry.is_withdrawing()),
                name, "disagrees with its child on whether it is shielded or withdrawn");
}

void check_send_entry(journal_subject& on, const v1::JournalEntry& entry, const std::string& name) {
  ++on.sends;
  on.run.expect(is_closed(entry) &&
                    on.run.tables.get(table::journal_index, about_row(on.id, entry)) == pack_key(entry.key()).view(),
                name, "is not listed among the steps about its call");
  // A rerun copies the call later than the step.
  on.run.expect(entry.is_copied() || on.run.has(table::journal, entry_row(on.id, entry.about_call())), name,
                "is about a call that is not in the journal");
}

void check_entry_flags(const journal_subject& on, const v1::JournalEntry& entry, const std::string& name) {
  on.run.expect(!entry.is_withdrawing() || (!is_closed(entry) && has_live_child(entry)), name,
                "is being withdrawn, but is not the open call of a live child");
  on.run.expect(
      !entry.is_rejected() || (entry.key().kind() == v1::JournalKey::KIND_SIGNAL && is_closed(entry) &&
                               !on.run.has(table::journal_index, index_row(on.id, journal_part::untaken, entry.key()))),
      name, "is rejected, but is not a signal that was sent and set aside");
  const bool is_new_kind = entry.is_shielded() || entry.is_rejected() || entry.is_withdrawing() || entry.is_marker() ||
                           entry.has_about_call() || entry.outcome() == v1::JournalEntry::OUTCOME_WITHDRAWN;
  const bool is_of_level_22 =
      entry.has_undo() || entry.is_persistent() || entry.key().kind() == v1::JournalKey::KIND_ASK;
  const std::uint32_t level = on.status.run().journal_level();
  on.run.expect((!is_new_kind || level != 0) && (!is_of_level_22 || level >= guarded_journal_level), name,
                "could reach a worker that would misread it");
}

void check_entry(journal_subject& on, std::string_view at, const v1::JournalEntry& entry) {
  const std::string name = on.name + ", " + describe_key(entry.key());
  on.run.expect(at == entry_row(on.id, entry.key()).view(), name, "is stored under another key");
  on.run.expect(is_closed(entry) == (entry.outcome() != v1::JournalEntry::OUTCOME_UNSPECIFIED), name,
                "its number and its outcome contradict each other");
  on.counted.set_entries(on.counted.entries() + 1);
  on.counted.set_bytes(on.counted.bytes() + size_of(entry));
  check_entry_flags(on, entry, name);
  if (entry.has_undo()) {
    on.counted.set_undo_entries(on.counted.undo_entries() + 1);
    on.run.expect(on.run.has(table::journal_index, index_row(on.id, journal_part::undo, entry.key())), name,
                  "is missing among the undos");
  }
  if (entry.has_about_call()) check_send_entry(on, entry, name);
  if (!is_closed(entry)) return check_open_entry(on, entry, name);
  const key listed = key{}.u8(static_cast<std::uint8_t>(entry.outcome())).bytes(pack_key(entry.key()));
  on.run.expect(entry.number() <= on.status.journal().last_number() &&
                    on.run.tables.get(table::journal_index, number_row(on.id, entry.number())) == listed.view(),
                name, "is not listed under its number");
  const auto untaken = on.run.tables.get(table::journal_index, index_row(on.id, journal_part::untaken, entry.key()));
  if (!untaken) return;
  on.run.expect(*untaken == untaken_signal::row(entry).view() && (!entry.origin().has_start() || on.status.has_keyed()),
                name, "disagrees with the index or its task on what it is");
  on.counted.set_untaken_signals(on.counted.untaken_signals() + 1);
  on.counted.set_untaken_bytes(on.counted.untaken_bytes() + entry.value().size());
}

void check_summary(const journal_subject& on) {
  const v1::JournalStatus& stored = on.status.journal();
  const v1::JournalStatus& counted = on.counted;
  on.expect(
      stored.entries() == counted.entries() && stored.bytes() == counted.bytes() &&
          stored.open_entries() == counted.open_entries() && stored.open_approvals() == counted.open_approvals() &&
          stored.open_shielded() == counted.open_shielded() && stored.untaken_signals() == counted.untaken_signals() &&
          stored.untaken_bytes() == counted.untaken_bytes() && stored.failing_steps() == counted.failing_steps() &&
          stored.undo_entries() == counted.undo_entries() && stored.stalled_steps() == counted.stalled_steps(),
      "its status has the wrong counts of its journal");
  on.expect(on.rows_of(journal_part::number) == counted.entries() - counted.open_entries() &&
                on.rows_of(journal_part::open) == counted.open_entries() &&
                on.rows_of(journal_part::due) == on.with_due_time && on.rows_of(journal_part::about) == on.sends &&
                on.rows_of(journal_part::untaken) == counted.untaken_signals() &&
                on.rows_of(journal_part::undo) == counted.undo_entries(),
            "the index of its journal has rows without entries");
  const bool is_suspended = on.status.reason() == v1::REASON_SUSPENDED;
  const bool is_marking = is_suspended && on.has_cursor(journal_part::await);
  on.expect(is_suspended ? stored.needed() != 0 && stored.needed() <= on.awaited + (is_marking ? 1 : 0)
                         : stored.needed() == 0,
            "what it awaits and its state contradict each other");
  on.expect(!stored.has_cached() || (stored.cached().number() <= stored.last_number() && on.status.worker_id() == 0 &&
                                     !is_final_state(on.status.state())),
            "counts on a worker's cache that may be stale");
  on.expect(!is_suspended || stored.is_active(), "is suspended, but has not used its journal");
  on.expect(!is_final_state(on.status.state()) || (!stored.is_active() && !stored.has_stop()),
            "has ended, but its function has not");
  on.expect(!stored.has_stop() || on.has_timer(stored.stop().due_unix_ms()),
            "undoes its work without a timer for the grace period");
  const bool is_retrying = stored.is_reopening() &&
                           (on.status.state() == v1::TASK_STATE_QUEUED || !read_refused_retry(on.run.tables, on.id));
  const bool is_swept = is_marking || is_retrying || (stored.has_stop() && on.has_cursor(journal_part::cancel));
  on.expect(!is_swept || on.run.journal_due_timers.contains(on.id.task),
            "has no timer that continues its suspension, cancel or retry");
  on.expect(!stored.is_reopening() || (on.has_cursor(journal_part::retry) && !stored.is_active()),
            "its journal is being prepared for a retry, but the retry has no position or has begun");
  on.expect(stored.has_copy() ==
                (on.status.reason() == v1::REASON_COPYING_JOURNAL && on.status.state() == v1::TASK_STATE_BLOCKED),
            "its state and the copying of its journal contradict each other");
}

void check_retry_rows(const journal_subject& on) {
  const auto is_closed_as = [&on](std::uint32_t number, v1::JournalEntry::Outcome outcome) {
    const auto row = on.run.tables.get(table::journal_index, number_row(on.id, number));
    return row && read_number(*row, 0, 1) == static_cast<std::uint64_t>(outcome);
  };
  on.expect(!on.has_cursor(journal_part::replaced) || is_final_state(on.status.state()),
            "runs, although another task has taken its place");
  const auto stop = read_ended_stop(on.run.tables, on.id);
  if (!stop) return;
  on.expect(on.status.run().is_structured() && !on.status.journal().is_active(),
            "has the terms of a retry, but is no workflow that has ended or waits to begin");
  on.expect(stop->first_number == 0 || is_closed_as(stop->first_number, v1::JournalEntry::OUTCOME_CANCELED),
            "has lost the entry that told it of its cancel");
}

void check_journal(check_run& run, std::uint64_t id, const v1::TaskStatus& status) {
  journal_subject on{run, journal_of(id, status), status, to_string(task_id{id})};
  const key prefix = journal_prefix(on.id);
  scan_prefix(run.tables, table::journal, prefix, [&](std::string_view at, std::string_view value) {
    check_entry(on, at, parse_record<v1::JournalEntry>(table::journal, value).value());
    return !run.is_full();
  });
  if (!run.is_full()) check_summary(on);
  check_retry_rows(on);
}

/// Every row belongs to the present journal of a task, or is being purged.
void check_journal_owners(check_run& run, table where) {
  std::string last;
  run.for_each_row(where, [&](std::string_view at, std::string_view) {
    if (at.substr(0, journal_prefix_bytes) == last) return;
    last = at.substr(0, journal_prefix_bytes);
    const auto status = read_status(run.tables, read_u64(at, 0));
    const std::uint32_t ahead_max = where == table::journal_index ? 1 : 0;  // the idempotency keys of signals
    const bool is_owned = status && status->has_journal() && read_u32(at, 8) >= status->journal().generation() &&
                          read_u32(at, 8) - status->journal().generation() <= ahead_max;
    run.expect(is_owned || run.journal_purge_timers.contains(read_u64(at, 0)), check_run::row_name(where, at),
               "belongs to no journal, and is not being purged");
  });
}

/// Each key has one row by age, a task's total is right, and a timer will forget the keys that can expire.
void check_signal_keys_of(check_run& run, std::uint64_t task) {
  const std::string name = to_string(task_id{task});
  const bool has_timer = run.journal_purge_timers.contains(task);
  const auto status = read_status(run.tables, task);
  if (!status || !status->has_journal())
    return run.expect(has_timer, name, "has keys of signals without a journal, and they are not being purged");
  std::uint32_t by_age = 0;
  std::uint32_t sent = 0;
  scan_prefix(run.tables, table::signal_key, signal_key_prefix(task, signal_key_part::age),
              [&](std::string_view at, std::string_view) {
                const signal_key_age age = signal_key_age::of(at);
                ++by_age;
                run.expect(run.has(table::signal_key, sent_signal_row(task, age.idempotency_key)), name,
                           "has the age of a signal's key that it does not have");
                run.expect(has_timer || !age.can_expire_in(status->journal().generation()), name,
                           "has no timer that forgets the keys of its earlier signals");
                return !run.is_full();
              });
  scan_prefix(run.tables, table::signal_key, signal_key_prefix(task, signal_key_part::sent),
              [&](std::string_view, std::string_view) { return ++sent != 0; });
  run.expect(sent == by_age && sent == count_signal_keys(run.tables, task) && sent <= signal_keys_max, name,
             "has the wrong count of the keys of its signals");
}

void check_signal_keys(check_run& run) {
  std::uint64_t last = 0;
  run.for_each_row(table::signal_key, [&](std::string_view at, std::string_view) {
    if (std::exchange(last, read_u64(at, 0)) != read_u64(at, 0)) check_signal_keys_of(run, last);
  });
}

void check_child_rows(check_run& run) {
  run.for_each_row(table::child, [&](std::string_view at, std::string_view) {
    const std::uint64_t parent = read_u64(at, 0);
    const std::uint64_t id = read_u64(at, 8);
    const auto child = read_status(run.tables, id);
    run.expect(id == 0 ? run.has_timer_of(timer_kind::child_sweep, parent)
                       : child && !is_final_state(child->state()) && child->parent().task_id() == parent,
               check_run::row_name(table::child, at), "is neither a live child nor a sweep with a timer");
  });
}

}  // namespace

void check_journals(check_run& run) {
  run.for_each<v1::TaskStatus>(table::task_status, [&](std::string_view at, const v1::TaskStatus& status) {
    const std::uint64_t id = read_u64(at, 0);
    if (status.has_journal() || status.reason() == v1::REASON_SUSPENDED) check_journal(run, id, status);
    // A child that was retried after it had ended is on its own.
    if (!status.has_parent() || is_final_state(status.state()) || status.parent().is_detached() || status.has_rerun())
      return;
    run.expect(run.has(table::child, key{}.u64(status.parent().task_id()).u64(id)), to_string(task_id{id}),
               "is missing among the children of its parent");
  });
  check_journal_owners(run, table::journal);
  check_journal_owners(run, table::journal_index);
  check_signal_keys(run);
  check_child_rows(run);
}

}  // namespace hive::core::views
