#include "core/steps/signal_waits.hpp"

#include <algorithm>
#include <optional>
#include <string>

#include "core/journal/signals.hpp"
#include "core/scope/signal_wait_rows.hpp"
#include "core/state/plan_record.hpp"
#include "core/state/row_budget.hpp"
#include "core/state/task_at_work.hpp"
#include "core/tasks/signal_waiters.hpp"
#include "core/tasks/task_rows.hpp"
#include "core/tasks/task_transitions.hpp"

namespace hive::core {
namespace {

/// [stores] Completes the task with the next signal that `holder` has kept, if there is one.
bool end_with_signal_of(context& on, task_id holder, task_id id, v1::TaskStatus& status, std::string_view name) {
  const std::optional<v1::JournalEntry> signal = take_signal(on, holder, name);
  if (!signal) return false;
  if (holder == id) status = require_step(on, id);
  put_result(on, id, status, signal->value(), "application/json");
  finish_task(on, id, status, {v1::TASK_STATE_COMPLETED, v1::REASON_UNSPECIFIED});
  return true;
}

}  // namespace

bool end_with_signal(context& on, task_id id, v1::TaskStatus& status, std::string_view name) {
  if (status.has_journal() && end_with_signal_of(on, id, id, status, name)) return true;
  const auto holders = signal_holders(on.tables, status.plan_id());
  return std::any_of(holders.begin(), holders.end(),
                     [&](std::uint64_t holder) { return end_with_signal_of(on, task_id{holder}, id, status, name); });
}

void on_signal_timer(context& on, std::string_view prefix) {
  const std::size_t name_end = prefix.find('\0', 8);
  const std::string name{prefix.substr(8, name_end - 8)};
  const bool is_for_one = prefix.size() > name_end + 1;
  while (const auto id = first_signal_waiter(on, prefix)) {
    const working_on waiter{on, *id};
    v1::TaskStatus status = require_step(on, *id);
    if (!(is_for_one ? end_with_signal_of(on, *id, *id, status, name) : end_with_signal(on, *id, status, name))) return;
    if (is_budget_spent(on)) return look_for_signals(on, prefix);
  }
}

}  // namespace hive::core
