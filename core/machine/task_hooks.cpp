#include "core/tasks/task_hooks.hpp"
#include "core/arrays/arrays.hpp"
#include "core/durable/calls.hpp"
#include "core/durable/keyed_signals.hpp"
#include "core/journal/journal.hpp"
#include "core/plans/plan_rules.hpp"
#include "core/records/record_reader.hpp"
#include "core/requests/unique_claims.hpp"
#include "core/schedules/schedules.hpp"
#include "core/tasks/child_links.hpp"

namespace hive::core {
namespace {

void on_child_ended(context& on, task_id child, const v1::TaskStatus& status) {
  on.tables.erase(table::child, child_row(status.parent().task_id(), child.value));
  if (status.parent().name().empty()) return arm_timer(on, on.now, timer_kind::child_end, child.value);
  end_call(on, child, status);
}

}  // namespace

bool admit_task(context& on, task_id id, v1::TaskStatus& status) {
  const bool is_admitted =
      is_item(status) ? admit_item(on, id, status) : status.plan_id() == 0 || admit_step(on, id, status);
  return is_admitted && !status.journal().is_reopening();
}

void on_member_ended(context& on, task_id id, const v1::TaskStatus& status) {
  HIVE_ASSERT(is_final(status.state()) && on.state.moved.is_stored(id));
  if (is_item(status)) return on_item_ended(on, id, status);
  on_step_ended(on, id, status);
}

void on_awaited_task_ended(context& on, task_id id, const v1::TaskStatus& status, task_id successor) {
  HIVE_ASSERT(is_final(status.state()) && on.state.moved.is_stored(id));
  if (status.has_parent()) on_child_ended(on, id, status);
  if (successor.is_set()) start_successor(on, id, task_id{status.after_task_id()}, successor);
}

void on_child_failing(context& on, task_id id, const v1::TaskStatus& status) { park_caller(on, id, status); }

void on_signals_left(context& on, task_id id, v1::TaskStatus& status) {
  HIVE_ASSERT(is_final(status.state()) && on.state.moved.is_stored(id));
  pass_on_signals(on, id, status);
}

void on_scheduled_task_changed(context& on, task_id id, const v1::TaskStatus& status, v1::TaskState from) {
  note_run(on, id, status, from);
}

void on_journal_task_reopened(context& on, task_id id, v1::TaskStatus& status, v1::TaskState from) {
  reopen_journal(on, id, status, from);
}

}  // namespace hive::core
