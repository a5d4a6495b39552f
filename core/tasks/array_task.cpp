#include "core/tasks/array_task.hpp"

#include <algorithm>

#include "core/admission/admission.hpp"
#include "core/files/array_outputs.hpp"
#include "core/scope/item_names.hpp"
#include "core/state/plan_record.hpp"
#include "core/tasks/item_values.hpp"
#include "core/tasks/label_index.hpp"
#include "core/tasks/task_creation.hpp"

namespace hive::core {
namespace {

constexpr std::uint32_t percent = 100;

std::uint32_t failures_allowed(const v1::FanOut& fan_out, std::uint32_t count, const array_policy& policy) {
  if (policy.tolerates_all) return count;
  if (!fan_out.has_max_failures_percent()) return fan_out.max_failures();
  return static_cast<std::uint32_t>(std::uint64_t{count} * fan_out.max_failures_percent() / percent);
}

}  // namespace

bool has_read_outputs(context& on, const v1::TaskStatus& status, const v1::Array& row) {
  return row.ending().reason() == v1::REASON_INTERNAL_ERROR || read_item_outputs(on, status);
}

void set_ending(context& on, v1::Array& row, const v1::TaskStatus& one, const ending& how) {
  if (row.takes_places()) on.tables.erase(table::plan_waiting, step_key(plan_id{one.plan_id()}, one.step_index()));
  v1::Array::Ending& kept = *row.mutable_ending();
  kept.set_state(how.state);
  kept.set_reason(how.reason);
  set_text(kept, how.text);
}

void start_array_sweep(context& on, array_record& array, v1::Array::Sweep sweep) {
  array.row.set_sweep(sweep);
  array.row.set_sweep_next(0);
  arm_timer(on, on.now, timer_kind::array_sweep, array.id);
}

void put_array(context& on, task_id id, v1::TaskStatus& status, const v1::TaskSpec& spec, const item_values& items,
               const array_policy& policy) {
  const v1::FanOut& fan_out = spec.fan_out();
  array_record array;
  array.read_at = on.state.undo.mark();
  array.id = take_task_ids(on, std::max<std::uint32_t>(1, items.count)).value;
  v1::Array& row = array.row;
  row.set_task_id(id.value);
  row.set_count(items.count);
  if (items.range_first) row.set_range_first(*items.range_first);
  row.set_range_digits(fan_out.range_digits());
  if (!fan_out.items_of().empty()) row.set_range_digits(items.range_digits);
  *row.mutable_items_of() = fan_out.items_of();
  row.set_has_names(!items.names.empty());
  put_item_names(on.tables, array.id, items.names);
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
  if (!spec.labels().empty()) index_item_labels(on, array.id, row);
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
  // An exit code that ends the plan, or an internal error, has canceled the other items already.
  const bool has_canceled =
      row.ending().reason() == v1::REASON_EXIT_RULE || row.ending().reason() == v1::REASON_INTERNAL_ERROR;
  const bool is_more = stop.is_canceling && row.sweep() != v1::Array::SWEEP_CANCEL && !has_canceled;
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
  const bool is_gathering = on.tables.get(table::array_item, gather_key(array.id)).has_value();
  return (!is_gathering || row.ending().reason() == v1::REASON_INTERNAL_ERROR) && has_read_outputs(on, status, row);
}

void cancel_array(context& on, task_id id, v1::TaskStatus& status, const array_stop& stop) {
  if (stop_array(on, status, stop)) return finish_task(on, id, status, stop.how);
  set_reason_text(status, stop.how.text.cut(on.state.limits.reason_text_bytes_max));
  store_status(on, id, status);
  emit_task(on, event_name::task_cancel_requested, id, status, {.message = reason_text_of(status)});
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

bool was_stopped(const v1::Array& row) {
  return waiting_items(row) != 0 || row.ending().reason() == v1::REASON_EXIT_RULE;
}

bool has_completed_with_failures(const context& on, const v1::TaskStatus& status) {
  if (!status.is_array() || status.state() != v1::TASK_STATE_COMPLETED || status.array_id() == 0) return false;
  const v1::Array row = read_array(on.tables, status.array_id());
  return row.failed() + row.canceled() != 0 && !was_stopped(row);
}

void mark_reopened(context& on, const v1::TaskStatus& step) {
  array_record array = require_array(on, step.array_id());
  array.row.set_is_reopened(true);
  store_array(on, array);
}

bool is_reopened(const context& on, const v1::TaskStatus& step) {
  return step.is_array() && step.array_id() != 0 && read_array(on.tables, step.array_id()).is_reopened();
}

void set_has_place(context& on, array_record& array, task_id id, bool has_place) {
  const key row = item_row(array, item_kind::without_place, id);
  if (has_place) {
    on.tables.erase(table::array_item, row);
  } else {
    on.tables.put(table::array_item, row, {});
  }
  array.row.set_without_place(has_place ? one_less(array.row.without_place()) : array.row.without_place() + 1);
}

key item_row(const array_record& array, item_kind kind, task_id id) {
  return item_key(array.id, kind, static_cast<std::uint32_t>(id.value - array.id));
}

void resume_item_without_place(context& on, task_id id, const v1::TaskStatus& status) {
  array_record array = require_array(on, status.array_id());
  if (!on.tables.erase(table::array_item, item_row(array, item_kind::set_aside, id))) return;
  array.row.set_set_aside(one_less(array.row.set_aside()));
  on.tables.put(table::array_item, item_row(array, item_kind::under_way, id), {});
  array.row.set_under_way(array.row.under_way() + 1);
  set_has_place(on, array, id, false);
  store_array(on, array);
}

}  // namespace hive::core
