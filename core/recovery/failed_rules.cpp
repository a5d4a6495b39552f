#include "core/recovery/failed_rules.hpp"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "core/records/failed_timers.hpp"
#include "core/recovery/internal_failure.hpp"
#include "core/state/plan_record.hpp"
#include "core/state/retention.hpp"
#include "core/state/row_budget.hpp"
#include "core/tables/scans.hpp"

namespace hive::core {
namespace {

/// Ending a task runs rules, which may throw too. Each stage therefore has its own timer, and a stage that throws leads
/// only to a later one. Values are stored: never renumber.
enum class recovery_stage : std::uint8_t {
  orderly = 0,    // fail_in_order()
  alone = 1,      // fail_alone()
  bare = 2,       // fail_status_only()
  container = 3,  // the task's array or plan was not told, so it has to fail too
  steps = 4,      // the steps of a plan that has failed alone
};

/// The value of a timer of the kind `recovery`.
struct recovery {
  recovery_stage stage = recovery_stage::orderly;
  std::string_view failed_row = {};  // in table::failed_timer; released once the task is ending
  std::uint32_t next_step = 0;

  static recovery read(std::string_view value) {
    constexpr std::size_t head_bytes = 5;
    return {static_cast<recovery_stage>(read_number(value, 0, 1)), value.substr(std::min(head_bytes, value.size())),
            read_u32(value, 1)};
  }
  [[nodiscard]] key bytes() const {
    return key{}.u8(static_cast<std::uint8_t>(stage)).u32(next_step).bytes(failed_row);
  }
};

void arm_recovery(context& on, task_id task, const recovery& next) {
  const key value = next.bytes();
  // Several timers of one task may fail in the same millisecond, and each needs a row.
  std::int64_t due = on.now;
  while (due > 0 &&
         on.tables.get(table::timer, timer_key(due, timer_kind::recovery, task.value)).value_or(value) != value.view())
    --due;
  arm_timer(on, due, timer_kind::recovery, task.value, value);
}

/// Stands in table::failed_timer for a task that made a command other than a tick fail.
key failed_task_row(task_id task) { return timer_key(0, timer_kind::recovery, task.value); }

void set_timer_aside(context& on, std::string_view timer) {
  if (kind_of_timer(timer) == timer_kind::retention) {
    // The key names one task. The others of its row stay armed.
    on.tables.put(table::failed_timer, timer, {});
    return disarm_retention(on, static_cast<std::int64_t>(read_u64(timer, 0)), task_id{read_u64(timer, 9)});
  }
  on.tables.put(table::failed_timer, timer, std::string{on.tables.get(table::timer, timer).value_or("")});
  on.tables.erase(table::timer, timer);
}

void arm_again(context& on, std::string_view row) {
  const auto stored = row.empty() ? std::nullopt : on.tables.get(table::failed_timer, row);
  if (!stored) return;
  const std::string value{*stored};
  on.tables.erase(table::failed_timer, row);
  if (kind_of_timer(row) == timer_kind::retention) {  // its row may be a shared one
    arm_timer(on, static_cast<std::int64_t>(read_u64(row, 0)), timer_kind::retention, read_u64(row, 9));
  } else {
    on.tables.put(table::timer, row, value);
  }
}

/// A timer may have more to do than its failed task: it may count a release, or serve other tasks. It is armed again
/// only after a task has begun to fail, which happens once per task, so it cannot fail for ever.
void release_failed_row(context& on, task_id task, std::string_view row) {
  if (row == failed_task_row(task).view()) {
    on.tables.erase(table::failed_timer, row);
  } else {
    arm_again(on, row);
  }
}

/// The task that would hang if this command never succeeded.
task_id task_of_command(const context& on, const v1::Command& command) {
  if (command.has_cancel_task()) return {command.cancel_task().task_id()};
  const v1::ControlPlan::Action action = command.control_plan().action();
  if (action == v1::ControlPlan::ACTION_CANCEL || action == v1::ControlPlan::ACTION_CANCEL_ALL)
    return {command.control_plan().plan_id()};
  if (!command.has_report()) return {};
  const task_id id{command.report().task_id()};
  const auto status = load_status(on, id);
  const bool is_current =
      status && status->worker_id() == command.reporting_worker_id() && status->attempt() == command.report().attempt();
  return is_current ? id : task_id{};
}

/// The following three return the task that will fail, if any.
task_id recover_from_command(context& on, const v1::Command& command, task_id at_work) {
  const task_id task = at_work.is_set() ? at_work : task_of_command(on, command);
  if (!is_unfinished(on.tables, task)) return {};
  const key row = failed_task_row(task);
  // Every tick leads to new offers, so a task that cannot be ended would keep the leader busy.
  if (command.has_offer_slots() && on.tables.get(table::failed_timer, row)) return task;
  on.tables.put(table::failed_timer, row, {});
  arm_recovery(on, task, {recovery_stage::orderly, row});
  return task;
}

task_id recover_from_recovery(context& on, std::string_view timer) {
  const task_id task{read_u64(timer, 9)};
  const std::string value{on.tables.get(table::timer, timer).value_or("")};
  recovery next = recovery::read(value);
  if (next.stage >= recovery_stage::container) {
    set_timer_aside(on, timer);
    return task;
  }
  on.tables.erase(table::timer, timer);
  next.stage = static_cast<recovery_stage>(static_cast<std::uint8_t>(next.stage) + 1);
  arm_recovery(on, task, next);
  return task;
}

task_id recover_from_timer(context& on, std::string_view timer, task_id at_work) {
  if (kind_of_timer(timer) == timer_kind::recovery) return recover_from_recovery(on, timer);
  const std::string value{on.tables.get(table::timer, timer).value_or("")};
  const task_id task = is_unfinished(on.tables, at_work) ? at_work : owner_of_timer(on.tables, timer, value);
  set_timer_aside(on, timer);
  if (!is_unfinished(on.tables, task)) return {};
  arm_recovery(on, task, {recovery_stage::orderly, timer});
  return task;
}

void recover_in_order(context& on, task_id task, std::string_view failed_row) {
  // A task that was failing already has thrown on its way, so the same attempt would not help.
  const bool is_ending =
      !is_unfinished(on.tables, task) || (!is_failing_internally(on, task) && fail_in_order(on, task));
  if (is_ending) return release_failed_row(on, task, failed_row);
  arm_recovery(on, task, {recovery_stage::alone, failed_row});
}

void recover_container(context& on, task_id task, std::string_view failed_row) {
  if (const task_id container = container_of(on.tables, task); is_unfinished(on.tables, container))
    arm_recovery(on, container, {recovery_stage::alone});
  const auto status = load_status(on, task);
  if (status && !is_final(status->state())) return;  // every stage has thrown
  if (status && status->is_plan_parent()) arm_recovery(on, task, {recovery_stage::steps});
  release_failed_row(on, task, failed_row);
}

void recover_steps(context& on, plan_id id, std::uint32_t first) {
  const auto plan = load_plan(on, id);
  if (!plan || !is_final(plan->status.state())) return;  // it was purged or retried
  for (std::uint32_t index = first; index < plan->spec.step_count(); ++index) {
    if (index > first && is_budget_spent(on)) return arm_recovery(on, id, {recovery_stage::steps, {}, index});
    on.state.undo.count_row();
    const task_id step = step_task(*plan, index);
    if (is_unfinished(on.tables, step)) arm_recovery(on, step, {recovery_stage::alone});
  }
}

}  // namespace

void note_failed_rule(context& on, const v1::Command& command, std::string_view timer, task_id task) {
  const task_id failing = timer.empty() ? recover_from_command(on, command, task) : recover_from_timer(on, timer, task);
  v1::Event event;
  event.mutable_rule()->set_name(std::string{event_text(event_name::rule_failed)});
  if (const auto* kind = v1::Command::descriptor()->FindFieldByNumber(command.body_case()))
    event.mutable_rule()->set_command(kind->name());
  event.mutable_rule()->set_task_id(failing.value);
  emit(on, std::move(event));
  on.state.meta.applied_time = on.now;
}

void arm_failed_timers(context& on) {
  constexpr std::size_t timers_max = 100'000;  // a command is bounded: the rest waits for the level after
  for (const std::string& row : keys_with_prefix(on.tables, table::failed_timer, {}, timers_max)) arm_again(on, row);
}

void on_recovery_timer(context& on, task_id task, std::string_view value) {
  const recovery now = recovery::read(value);
  switch (now.stage) {
    case recovery_stage::orderly:
      return recover_in_order(on, task, now.failed_row);
    case recovery_stage::alone:
      if (const plan_id sub_plan = fail_alone(on, task); sub_plan.is_set()) arm_recovery(on, sub_plan, {});
      return arm_recovery(on, task, {recovery_stage::container, now.failed_row});
    case recovery_stage::bare:
      if (const task_id caller = fail_status_only(on, task); is_unfinished(on.tables, caller))
        arm_recovery(on, caller, {recovery_stage::alone});
      return arm_recovery(on, task, {recovery_stage::container, now.failed_row});
    case recovery_stage::container:
      return recover_container(on, task, now.failed_row);
    case recovery_stage::steps:
      return recover_steps(on, task, now.next_step);
  }
}

}  // namespace hive::core
