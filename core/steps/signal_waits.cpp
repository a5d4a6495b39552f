#include "core/steps/signal_waits.hpp"

#include <algorithm>
#include <optional>
#include <string>

#include "core/admission/key_state.hpp"
#include "core/journal/signals.hpp"
#include "core/machine/row_budget.hpp"
#include "core/machine/rules.hpp"
#include "core/plans/plan_record.hpp"
#include "core/recovery/task_at_work.hpp"
#include "core/scope/signal_wait_rows.hpp"

namespace hive::core {
namespace {

key signal_wait_key(task_id id, const v1::TaskStatus& status, std::string_view name) {
  return signal_prefix(status.plan_id(), name).u64(id.value);
}

std::optional<task_id> first_signal_waiter(const context& on, std::string_view prefix) {
  std::optional<task_id> first;
  on.tables.scan(table::signal_wait, prefix, [&](std::string_view at, std::string_view) {
    if (at.starts_with(prefix)) first = task_id{read_u64(at, at.size() - 8)};
    return false;
  });
  return first;
}

void look_for_signals(context& on, std::string_view prefix) {
  if (first_signal_waiter(on, prefix)) arm_named_timer(on, on.now, timer_kind::signal_wait, prefix);
}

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

void on_task_signaled(context& on, task_id id, const v1::TaskStatus& status, std::string_view name) {
  if (status.is_plan_parent() || status.has_sub_plan()) look_for_signals(on, signal_prefix(id.value, name));
  if (status.reason() == v1::REASON_WAITS_FOR_SIGNAL) look_for_signals(on, signal_wait_key(id, status, name));
}

void enter_signal_wait(context& on, task_id id, const v1::TaskStatus& status, std::string_view name) {
  for (const std::uint64_t holder : signal_holders(on.tables, status.plan_id()))
    on.tables.put(table::signal_wait, signal_prefix(holder, name).u64(id.value), {});
  if (status.has_journal()) look_for_signals(on, signal_wait_key(id, status, name));
  look_for_signals(on, signal_prefix(status.plan_id(), name));
}

void leave_signal_wait(context& on, task_id id, const v1::TaskStatus& status) {
  const v1::PlanStep step = require_plan_step(on, plan_id{status.plan_id()}, status.step_index());
  for (const std::uint64_t holder : signal_holders(on.tables, status.plan_id()))
    on.tables.erase(table::signal_wait, signal_prefix(holder, step.wait().signal()).u64(id.value));
}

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
