#include <string>

#include "core/arrays/arrays.hpp"
#include "core/files/array_outputs.hpp"
#include "core/files/cache_warnings.hpp"
#include "core/plans/item_places.hpp"
#include "core/plans/places.hpp"
#include "core/plans/plan_rules.hpp"
#include "core/scope/item_names.hpp"
#include "core/state/plan_record.hpp"
#include "core/state/row_budget.hpp"
#include "core/tasks/array_task.hpp"
#include "core/tasks/task_transitions.hpp"

namespace hive::core {
namespace {

bool has_lost_too_many(const v1::Array& row) {
  return row.failed() - row.failures_allowed() + row.canceled() > row.failures_max();
}

/// One of its items has just ended the plan (ExitRule), and the plan does not know yet.
bool has_ended_plan(const context& on, const v1::TaskStatus& item) {
  if (item.reason() != v1::REASON_EXIT_RULE || item.plan_id() == 0) return false;
  const auto plan = load_plan(on, plan_id{item.plan_id()});
  // A plan that only reruns items has kept the early end of its first run.
  return plan && plan->status.reason() != v1::REASON_PLAN_ENDED_EARLY &&
         plan->status.early_end() != v1::PLAN_END_UNSPECIFIED && plan->status.state() != v1::PLAN_STATE_CANCELING &&
         !plan->status.is_finishing();
}

void count_ended(v1::Array& row, v1::TaskState state) {
  switch (state) {
    case v1::TASK_STATE_COMPLETED:
      return row.set_completed(row.completed() + 1);
    case v1::TASK_STATE_FAILED:
      return row.set_failed(row.failed() + 1);
    case v1::TASK_STATE_SKIPPED:
      return row.set_skipped(row.skipped() + 1);
    default:
      return row.set_canceled(row.canceled() + 1);
  }
}

/// It was to end otherwise, but that has changed nothing: what was under way has ended, and nothing was left to start.
bool has_run_all(const v1::Array& row) {
  if (row.ending().reason() == v1::REASON_EXIT_RULE || row.ending().reason() == v1::REASON_INTERNAL_ERROR) return false;
  return is_done(row) ||
         (row.ending().reason() == v1::REASON_PLAN_FAILED && waiting_items(row) == 0 && row.canceled() == 0);
}

/// The text of such an ending has the counts of the moment at which it was decided.
bool tells_losses(v1::Reason reason) {
  return reason == v1::REASON_ITEMS_FAILED || reason == v1::REASON_PLAN_FAILED || reason == v1::REASON_PLAN_CANCELED ||
         reason == v1::REASON_PLAN_DEADLINE || reason == v1::REASON_PLAN_ENDED_EARLY;
}

/// " (a, b)": the first items of a step that failed or were canceled, if they have names and all have started.
std::string name_bad_items(const context& on, const v1::TaskStatus& status, const v1::Array& row) {
  constexpr int names_max = 10;
  if (!row.has_names() || row.failed() + row.canceled() == 0 || waiting_items(row) != 0) return {};
  if (!views::read_plan(on.tables, status.plan_id())) return {};
  std::string names;
  int count = 0;
  scan_items(on.tables, status.array_id(), item_kind::bad, 0, [&](std::uint32_t index) {
    names += count == 0 ? "" : ", ";
    names += count == names_max ? "..." : item_label(on.tables, status.array_id(), index);
    return count++ < names_max;
  });
  return " (" + names + ")";
}

/// The counts of items that did not complete. The cause follows if it would otherwise be hard to find.
stored_text describe_end(const context& on, const v1::TaskStatus& status, const v1::Array& row,
                         const std::optional<error>& missing_output) {
  const stored_text counts = hive_text(describe_losses(row) + name_bad_items(on, status, row));
  if (missing_output) {
    const stored_text cause = hive_text(*missing_output);
    return row.completed() + row.skipped() == row.count() ? cause : counts.followed_by("; ", cause);
  }
  const auto index = find_item(on.tables, status.array_id(), item_kind::bad);
  const auto item = index ? load_status(on, task_id{status.array_id() + *index}) : std::nullopt;
  if (!item || (item->reason() != v1::REASON_SUB_PLAN_FAILED && item->reason() != v1::REASON_INTERNAL_ERROR))
    return counts;
  return counts.followed_by("; item " + item_label(on.tables, status.array_id(), *index) + ": ", reason_text_of(*item));
}

void finish_array(context& on, const v1::Array& row, v1::TaskStatus& status) {
  const task_id id{row.task_id()};
  const std::optional<error> missing_output = find_missing_output(on, status);
  const stored_text text = describe_end(on, status, row, missing_output);
  const bool is_stopped = row.has_ending() && !has_run_all(row);
  const v1::Array::Ending& how = row.ending();
  // What somebody has canceled is no failure that could be allowed.
  const bool is_by_items = !is_stopped || how.reason() == v1::REASON_ITEMS_FAILED;
  if (is_by_items && status.allows_failure() && row.canceled() > 0)
    return finish_task(on, id, status, {v1::TASK_STATE_CANCELED, v1::REASON_CANCELED_BY_CLIENT, text});
  if (is_stopped && tells_losses(how.reason())) return finish_task(on, id, status, {how.state(), how.reason(), text});
  if (is_stopped) return finish_task(on, id, status, {how.state(), how.reason(), text_of(how)});
  const bool is_unanswered = row.are_items_queued() && row.skipped() == row.count() &&
                             require_plan_step(on, plan_id{status.plan_id()}, status.step_index()).has_wait();
  if (is_unanswered && !require_plan_step(on, plan_id{status.plan_id()}, status.step_index()).wait().signal().empty())
    return finish_task(on, id, status,
                       {v1::TASK_STATE_SKIPPED, v1::REASON_NO_SIGNAL, hive_text("the signal did not arrive in time")});
  if (is_unanswered)
    return finish_task(on, id, status,
                       {v1::TASK_STATE_SKIPPED, v1::REASON_NOT_APPROVED, hive_text("the approval timed out")});
  const bool has_failed = has_lost_too_many(row) || missing_output.has_value();
  finish_task(on, id, status,
              {has_failed ? v1::TASK_STATE_FAILED : v1::TASK_STATE_COMPLETED,
               has_failed ? v1::REASON_ITEMS_FAILED : v1::REASON_UNSPECIFIED, text});
}

/// All that it started has ended, and it starts nothing more. Returns false if it ends later, after its gather.
bool end_array(context& on, const v1::Array& row) {
  v1::TaskStatus status = require_step(on, task_id{row.task_id()});
  if (is_final(status.state())) return true;
  if (!has_read_outputs(on, status, row)) return false;
  finish_array(on, row, status);
  return true;
}

}  // namespace

void on_item_ended(context& on, task_id id, const v1::TaskStatus& status) {
  array_record array = require_array(on, status.array_id());
  v1::Array& row = array.row;
  const auto index = static_cast<std::uint32_t>(id.value - array.id);
  const bool was_aside =
      row.set_aside() != 0 && on.tables.erase(table::array_item, item_key(array.id, item_kind::set_aside, index));
  if (was_aside) row.set_set_aside(row.set_aside() - 1);
  const bool had_place = !was_aside && leave_under_way(on, array, id);
  count_ended(row, status.state());
  if (status.reason() == v1::REASON_CACHED && status.has_lineage()) row.set_cached(row.cached() + 1);
  collect_cache_warnings(on, id, status, *row.mutable_cache_warnings());
  if (status.state() == v1::TASK_STATE_FAILED && status.allows_failure())
    row.set_failures_allowed(row.failures_allowed() + 1);
  const bool is_bad = status.state() == v1::TASK_STATE_FAILED || status.state() == v1::TASK_STATE_CANCELED;
  if (is_bad) on.tables.put(table::array_item, item_key(array.id, item_kind::bad, index), {});
  const bool ends_plan = has_ended_plan(on, status);
  if (ends_plan) {
    set_ending(on, row, status, {status.state(), v1::REASON_EXIT_RULE, reason_text_of(status)});
    if (has_items_left(row)) start_array_sweep(on, array, v1::Array::SWEEP_CANCEL);
  } else if (!row.has_ending() && !row.goes_on() && has_lost_too_many(row)) {
    const stored_text text = hive_text(describe_losses(row));
    set_ending(on, row, status, {v1::TASK_STATE_FAILED, v1::REASON_ITEMS_FAILED, text});
    if (has_items_left(row)) start_array_sweep(on, array, v1::Array::SWEEP_STOP);
  }
  store_array(on, array);
  if (had_place) leave_item_place(on, row, plan_id{status.plan_id()});  // which may let this array go on
  if (!has_items_left(row) && (row.has_ending() || waiting_items(row) == 0)) {
    forget_item_outputs(on, array.id);  // the item may have been retried during a gather
    if (end_array(on, row)) return;
  }
  if (ends_plan) on_plan_ended_by_item(on, status);
}

void on_gather_timer(context& on, std::uint64_t array) {
  if (!on.tables.get(table::array_item, gather_key(array))) return;
  const v1::Array row = read_array(on.tables, array);
  if (on.is_space_short && !row.has_ending())
    return arm_timer(on, postponed_until(on), timer_kind::array_gather, array);
  if (!has_items_left(row)) end_array(on, row);
}

}  // namespace hive::core
