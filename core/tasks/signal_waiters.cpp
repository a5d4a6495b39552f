#include "core/tasks/signal_waiters.hpp"

#include <optional>

#include "core/admission/key_state.hpp"
#include "core/scope/signal_wait_rows.hpp"
#include "core/state/plan_record.hpp"

namespace hive::core {
namespace {

key signal_wait_key(task_id id, const v1::TaskStatus& status, std::string_view name) {
  return signal_prefix(status.plan_id(), name).u64(id.value);
}

}  // namespace

void look_for_signals(context& on, std::string_view prefix) {
  if (first_signal_waiter(on, prefix)) arm_named_timer(on, on.now, timer_kind::signal_wait, prefix);
}

std::optional<task_id> first_signal_waiter(const context& on, std::string_view prefix) {
  std::optional<task_id> first;
  on.tables.scan(table::signal_wait, prefix, [&](std::string_view at, std::string_view) {
    if (at.starts_with(prefix)) first = task_id{read_u64(at, at.size() - 8)};
    return false;
  });
  return first;
}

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

}  // namespace hive::core
