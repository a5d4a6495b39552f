// What becomes of a journal when its task ends, is retried, starts over or is purged.
#include <map>
#include <string>
#include <vector>

#include "core/children/children.hpp"
#include "core/journal/journal_rows.hpp"
#include "core/machine/entry_budget.hpp"

namespace hive::core {
namespace {

/// Erased with the task itself, so that a short journal needs no timer.
constexpr std::size_t purge_rows_at_once = 64;
constexpr std::size_t purge_rows_per_tick = 2'000;
constexpr std::uint64_t purge_bytes_max = 8ULL << 20;

/// Erases some of the task's rows that sort before `end`. True if none is left.
bool erase_journal_rows(context& on, task_id id, const key& end, std::size_t rows_max) {
  const std::uint64_t rows_before = on.state.undo.rows();
  std::uint64_t bytes = 0;
  for (const table where : {table::journal, table::journal_index}) {
    std::vector<std::string> rows;
    bool has_more = false;
    on.tables.scan(where, key{}.u64(id.value), [&](std::string_view at, std::string_view value) {
      if (at >= end.view()) return false;
      has_more = rows.size() == rows_max || bytes >= purge_bytes_max;
      if (has_more) return false;
      rows.emplace_back(at);
      bytes += value.size();
      return true;
    });
    for (const std::string& row : rows) {
      // An entry takes the holds of its files with it.
      if (on.state.undo.rows() - rows_before >= command_budget_rows) return false;
      on.tables.erase(where, row);
    }
    if (has_more) return false;
    rows_max -= rows.size();
  }
  return true;
}

void purge_before(context& on, task_id id, const key& end, std::size_t rows_max) {
  if (!erase_journal_rows(on, id, end, rows_max)) arm_timer(on, on.now, timer_kind::journal_purge, id.value);
}

}  // namespace

void note_journal_transition(v1::TaskStatus& status, v1::TaskState to) {
  v1::JournalStatus& summary = *status.mutable_journal();
  summary.clear_needed();
  summary.clear_suspended_unix_ms();
  // A waking ends when its attempt starts. A lease that comes straight back was no start.
  if (to == v1::TASK_STATE_RUNNING || (is_held(status.state()) && to != v1::TASK_STATE_QUEUED))
    summary.clear_is_waking();
  if (!is_final(to)) {
    if (is_held(status.state())) summary.clear_failed_number();  // only an attempt has failed
    return;
  }
  if (summary.stop().first_number() != 0) summary.set_failed_number(summary.stop().first_number());
  summary.clear_stop();
  summary.clear_copy();
  summary.clear_is_active();
  summary.clear_is_waking();
  summary.clear_is_reopening();
}

std::optional<error> check_journal_retry(task_id id, const v1::TaskStatus& status) {
  if (!may_have_undone(status.journal())) return std::nullopt;
  return error{errc::failed_precondition,
               "the function went on after it failed or was canceled, and may have undone earlier steps: use hivectl "
               "task rerun " +
                   to_string(id) + " --from NAME instead",
               {}};
}

void reopen_journal(context& on, task_id id, v1::TaskStatus& status, v1::TaskState from) {
  if (status.is_plan_parent() || status.is_array()) return;
  const bool has_failed = from == v1::TASK_STATE_FAILED || from == v1::TASK_STATE_CANCELED;
  if (status.attempt() != 0 && (!has_failed || may_have_undone(status.journal()))) return renew_journal(on, id, status);
  forget_failures({on, id, status});
  status.mutable_journal()->clear_failed_number();
}

void renew_journal(context& on, task_id id, v1::TaskStatus& status) {
  const open_journal journal{on, id, status};
  const journal_id old = journal.name();
  std::map<std::uint32_t, v1::JournalKey> untaken;
  scan_index(on.tables, old, journal_part::untaken, {}, [&](std::string_view at, std::string_view value) {
    untaken[read_u32(value, 0)] = unpack_key(at);
    return true;
  });
  v1::JournalStatus fresh;
  fresh.set_generation(old.generation + 1);
  fresh.set_wakings(status.journal().wakings());
  fresh.set_rerun_of_task_id(status.journal().rerun_of_task_id());
  journal.summary() = fresh;
  for (const auto& [number, name] : untaken) {
    v1::JournalEntry signal = require_entry(on.tables, old, name);
    deliver_signal(journal, signal);
  }
  if (status.has_children()) cancel_children(on, id);
  purge_before(on, id, journal_prefix(journal.name()), purge_rows_at_once);
}

void purge_journal(context& on, task_id id) { purge_before(on, id, key{}.u64(id.value + 1), purge_rows_at_once); }

void on_purge_timer(context& on, task_id id) {
  const auto status = load_status(on, id);
  purge_before(on, id, status ? journal_prefix(journal_of(id.value, *status)) : key{}.u64(id.value + 1),
               purge_rows_per_tick);
}

}  // namespace hive::core
