#include "core/durable/deadlocks.hpp"

#include <algorithm>
#include <functional>
#include <vector>

#include "core/journal/signals.hpp"
#include "core/records/ask_rows.hpp"
#include "core/records/wait_cycle.hpp"

namespace hive::core {
namespace {

std::vector<task_wait> find_deadlock(const context& on, task_id id, const v1::TaskStatus& status) {
  if (status.reason() != v1::REASON_SUSPENDED || !has_waiting_asks(on.tables)) return {};
  return find_wait_cycle(on.tables, id, cycle_kind::deadlock);
}

}  // namespace

void look_for_deadlock(const open_journal& journal) {
  if (!find_deadlock(journal.on, journal.id, journal.status).empty())
    arm_timer(journal.on, journal.on.now, timer_kind::ask_check, journal.id.value);
}

void break_deadlock(context& on, task_id id) {
  std::vector<task_wait> cycle = find_deadlock(on, id, load_status(on, id).value_or(v1::TaskStatus{}));
  std::ranges::stable_sort(cycle, std::greater{}, [](const task_wait& one) { return one.entry.opened_unix_ms(); });
  for (const task_wait& wait : cycle) {
    if (wait.entry.key().kind() != v1::JournalKey::KIND_ASK) continue;
    const v1::JournalKey request = read_sender(on.tables, request_row_of(wait.entry)).value().signal();
    v1::TaskStatus status = load_status(on, wait.awaited).value();
    const open_journal receiver{on, wait.awaited, status};
    if (!find_untaken(receiver, request)) continue;
    // A reply is stored as it is, so this wording is part of the rules.
    reject_untaken(
        receiver, request, sender_state::rejected,
        "deadlock: " + to_string(wait.awaited) + " waits for the run that asks it; replace one ask with a send");
    arm_timer(on, on.now, timer_kind::ask_check, id.value);  // it may be in another cycle too
    return store_status(on, wait.awaited, status);
  }
}

}  // namespace hive::core
