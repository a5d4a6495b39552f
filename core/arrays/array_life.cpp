#include <algorithm>
#include <string>
#include <utility>

#include "base/wording.hpp"
#include "core/admission/admission.hpp"
#include "core/arrays/arrays.hpp"
#include "core/arrays/item_places.hpp"
#include "core/files/array_outputs.hpp"
#include "core/plans/plan_record.hpp"
#include "core/plans/plan_rules.hpp"
#include "core/steps/places.hpp"

namespace hive::core {
namespace {

constexpr std::uint32_t percent = 100;

std::uint32_t failures_allowed(const v1::FanOut& fan_out, std::uint32_t count, const array_policy& policy) {
  if (policy.tolerates_all) return count;
  if (!fan_out.has_max_failures_percent()) return fan_out.max_failures();
  return static_cast<std::uint32_t>(std::uint64_t{count} * fan_out.max_failures_percent() / percent);
}

void start_array_sweep(context& on, array_record& array, v1::Array::Sweep sweep) {
  array.row.set_sweep(sweep);
  array.row.set_sweep_next(0);
  arm_timer(on, on.now, timer_kind::array_sweep, array.id);
}

/// Nothing more starts, so that the array waits for no place of its plan either.
void set_ending(context& on, v1::Array& row, const v1::TaskStatus& one, const ending& how) {
  if (row.takes_places()) on.tables.erase(table::plan_waiting, step_key(plan_id{one.plan_id()}, one.step_index()));
  v1::Array::Ending& kept = *row.mutable_ending();
  kept.set_state(how.state);
  kept.set_reason(how.reason);
  set_text(kept, how.text);
}

bool has_lost_too_many(const v1::Array& row) {
  return row.failed() - row.failures_allowed() + row.canceled() > row.failures_max();
}

bool has_items_left(const v1::Array& row) { return row.under_way() != 0 || row.set_aside() != 0; }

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

/// Whether the array has read the outputs of its items, or goes without them. If not, a timer continues and ends it.
bool has_read_outputs(context& on, const v1::TaskStatus& status, const v1::Array& row) {
  return row.ending().reason() == v1::REASON_INTERNAL_ERROR || read_item_outputs(on, status);
}

/// The counts of items that did not complete. The cause follows if it would otherwise be hard to find.
stored_text describe_end(const context& on, const v1::TaskStatus& status, const v1::Array& row,
                         const std::optional<error>& missing_output) {
  const stored_text counts = hive_text(on, describe_losses(row));
  if (missing_output) {
    const stored_text cause = hive_text(on, *missing_output);
    return row.completed() + row.skipped() == row.count() ? cause : counts.followed_by("; ", cause);
  }
  const auto index = on.has_level_21() ? find_item(on.tables, status.array_id(), item_kind::bad) : std::nullopt;
  const auto item = index ? load_status(on, task_id{status.array_id() + *index}) : std::nullopt;
  if (!item || (item->reason() != v1::REASON_SUB_PLAN_FAILED && item->reason() != v1::REASON_INTERNAL_ERROR))
    return counts;
  return counts.followed_by("; item " + std::to_string(*index) + ": ", reason_text_of(*item));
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
    return finish_task(
        on, id, status,
        {v1::TASK_STATE_SKIPPED, v1::REASON_NO_SIGNAL, hive_text(on, "the signal did not arrive in time")});
  if (is_unanswered)
    return finish_task(on, id, status,
                       {v1::TASK_STATE_SKIPPED, v1::REASON_NOT_APPROVED,
                        hive_text(on, reworded("the approval timed out", "nobody answered in time"))});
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

void put_array(context& on, task_id id, v1::TaskStatus& status, const v1::TaskSpec& spec, const item_values& items,
               const array_policy& policy) {
  const v1::FanOut& fan_out = spec.fan_out();
  array_record array;
  array.id = take_task_ids(on, std::max<std::uint32_t>(1, items.count)).value;
  v1::Array& row = array.row;
  row.set_task_id(id.value);
  row.set_count(items.count);
  if (items.range_first) row.set_range_first(*items.range_first);
  if (on.has_level_20()) row.set_range_digits(fan_out.range_digits());
  row.set_max_parallel(fan_out.max_parallel());
  row.set_failures_max(failures_allowed(fan_out, items.count, policy));
  row.set_goes_on(policy.goes_on && !fan_out.has_max_failures() && !fan_out.has_max_failures_percent());
  row.set_signature_id(status.signature_id());
  row.set_priority(status.priority());
  row.set_is_held_up(true);
  row.set_takes_places(policy.takes_places);
  row.set_are_items_queued(policy.queues_items);
  if (status.has_family()) *row.mutable_family() = status.family();
  put_items(on.tables, array.id, spec, items);
  store_array(on, array);
  status.set_array_id(array.id);
}

void open_array(context& on, task_id id, v1::TaskStatus& status) {
  array_record array = require_array(on, status.array_id());
  v1::Array& row = array.row;
  if (row.set_aside() == 0) {
    row.set_again_left(row.again_left() + row.failed() + row.canceled());
    row.set_again_next(0);
    row.set_failed(0);
    row.set_failures_allowed(0);
    row.set_canceled(0);
  }
  row.clear_ending();
  row.set_sweep(v1::Array::SWEEP_UNSPECIFIED);
  row.set_is_held_up(false);
  row.set_signature_id(status.signature_id());
  row.set_priority(line_priority(status));
  store_array(on, array);
  transition(on, id, status, v1::TASK_STATE_RUNNING, v1::REASON_ITEMS);
  status.set_attempt(status.attempt() + 1);
  status.set_queued_unix_ms(on.now);
  status.set_leased_unix_ms(on.now);
  status.set_started_unix_ms(on.now);
  status.clear_ran_ms();
}

void follow_array(context& on, v1::TaskStatus& status) {
  const v1::Array row = read_array(on.tables, status.array_id());
  if (row.are_items_queued()) return;
  const v1::TaskStatus head = require_step(on, task_id{row.task_id()});
  signature_table& signatures = on.state.signatures;
  const v1::Signature& asked = signatures.at(head.signature_id()).record;
  status.set_priority(head.priority());
  if (signatures.at(status.signature_id()).record.queue() == asked.queue()) return;
  forget_limits(on, status);
  signatures.count_task(status.signature_id(), -1, on.state.counters);
  status.set_signature_id(asked.worker_signature_id() != 0 ? asked.worker_signature_id() : asked.id());
  signatures.count_task(status.signature_id(), 1, on.state.counters);
}

bool stop_array(context& on, const v1::TaskStatus& status, const array_stop& stop) {
  array_record array = require_array(on, status.array_id());
  v1::Array& row = array.row;
  const bool is_first = !row.has_ending();
  // Who has ended the plan by an exit code has canceled its other items already.
  const bool is_more =
      stop.is_canceling && row.sweep() != v1::Array::SWEEP_CANCEL && row.ending().reason() != v1::REASON_EXIT_RULE;
  if (is_first || is_more || stop.how.reason == v1::REASON_INTERNAL_ERROR) {
    set_ending(on, row, status, stop.how);
    row.set_cancel_grace_ms(stop.grace_ms);
    if (has_items_left(row)) {
      start_array_sweep(on, array, stop.is_canceling ? v1::Array::SWEEP_CANCEL : v1::Array::SWEEP_STOP);
    }
    store_array(on, array);
  }
  if (has_items_left(row)) return false;
  // An array that is gathering has run its items, and ends as if it had not been stopped so late.
  const bool is_gathering = on.has_level_21() && on.tables.get(table::array_item, gather_key(array.id));
  return (!is_gathering || row.ending().reason() == v1::REASON_INTERNAL_ERROR) && has_read_outputs(on, status, row);
}

void cancel_array(context& on, task_id id, v1::TaskStatus& status, const array_stop& stop) {
  if (stop_array(on, status, stop)) return finish_task(on, id, status, stop.how);
  set_reason_text(status, stop.how.text.cut(on.state.limits.reason_text_bytes_max));
  store_status(on, id, status);
  emit_task(on, "task.cancel_requested", id, status, {.message = reason_text_of(status)});
}

void release_array(context& on, const v1::TaskStatus& status) {
  array_record array = require_array(on, status.array_id());
  array.row.set_is_held_up(false);
  store_array(on, array);
}

void drop_array(context& on, v1::TaskStatus& status) {
  if (!status.is_array() || status.array_id() == 0) return;
  array_record array = require_array(on, status.array_id());
  start_array_sweep(on, array, v1::Array::SWEEP_PURGE);
  store_array(on, array);
  status.set_array_id(0);
}

void on_item_ended(context& on, task_id id, const v1::TaskStatus& status) {
  array_record array = require_array(on, status.array_id());
  v1::Array& row = array.row;
  const auto index = static_cast<std::uint32_t>(id.value - array.id);
  const bool was_aside =
      row.set_aside() != 0 && on.tables.erase(table::array_item, item_key(array.id, item_kind::set_aside, index));
  if (was_aside) row.set_set_aside(row.set_aside() - 1);
  const bool had_place = !was_aside && leave_under_way(on, array, id);
  count_ended(row, status.state());
  if (status.state() == v1::TASK_STATE_FAILED && status.allows_failure())
    row.set_failures_allowed(row.failures_allowed() + 1);
  const bool is_bad = status.state() == v1::TASK_STATE_FAILED || status.state() == v1::TASK_STATE_CANCELED;
  if (is_bad) on.tables.put(table::array_item, item_key(array.id, item_kind::bad, index), {});
  const bool ends_plan = has_ended_plan(on, status);
  if (ends_plan) {
    set_ending(on, row, status, {status.state(), v1::REASON_EXIT_RULE, reason_text_of(status)});
    if (has_items_left(row)) start_array_sweep(on, array, v1::Array::SWEEP_CANCEL);
  } else if (!row.has_ending() && !row.goes_on() && has_lost_too_many(row)) {
    const stored_text text = hive_text(on, describe_losses(row));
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
  if (!has_items_left(row)) end_array(on, row);
}

}  // namespace hive::core
