#include <string>
#include <utility>

#include "base/markers.hpp"
#include "core/arrays/arrays.hpp"
#include "core/expr/json.hpp"
#include "core/families/start_gate.hpp"
#include "core/plans/places.hpp"
#include "core/plans/plan_rules.hpp"
#include "core/records/family_rows.hpp"
#include "core/runs/seeds.hpp"
#include "core/scope/earlier_items.hpp"
#include "core/state/plan_record.hpp"
#include "core/state/row_budget.hpp"
#include "core/steps/step_cache.hpp"
#include "core/steps/step_values.hpp"
#include "core/steps/waits.hpp"
#include "core/tasks/task_rows.hpp"

namespace hive::core {
namespace {

constexpr int failures_max = 100;  // in one offer
// In one command, so that others have their turn in between.
constexpr std::uint32_t queued_at_once_max = 200;
constexpr std::uint64_t queueing_work_max = 100'000;  // of expressions
constexpr std::uint64_t wait_work = 500;  // an item that begins to wait counts so much, or a tick had no bound

v1::TaskStatus new_item(context& on, std::uint64_t array, const v1::TaskStatus& head, bool has_rules) {
  v1::TaskStatus status;
  status.set_signature_id(head.signature_id());
  status.set_priority(head.priority());
  status.set_plan_id(head.plan_id());
  status.set_step_index(head.step_index());
  status.set_array_id(array);
  status.set_has_timeouts(head.has_timeouts());
  status.set_has_rules(has_rules);
  status.set_has_limits(head.has_limits());
  if (head.has_lineage()) status.mutable_lineage()->set_is_hermetic(true);
  if (head.lineage().has_inputs()) status.mutable_lineage()->mutable_inputs();
  status.set_created_unix_ms(on.now);
  status.set_queued_unix_ms(head.started_unix_ms());
  status.set_created_seq(on.state.meta.next_event);
  on.state.signatures.count_task(head.signature_id(), 1, on.state.counters);
  return status;
}

/// `spec`: the array's, whose templates get the values that they have for this item.
result<void> fill_item(context& on, const v1::PlanStep& step, task_id id, v1::TaskStatus& status,
                       const item_of_array& item, v1::TaskSpec& spec) {
  auto plan = load_plan(on, plan_id{status.plan_id()});
  if (!plan) throw broken_invariant{"step " + to_string(id) + " has no plan"};
  step_values values{on, *plan, status, id};
  values.name_item(item.value, item.index, status.array_id());
  if (auto decided = values.decide_failure(step, status); !decided) return decided;
  if (auto filled = values.fill(step, spec); !filled) return filled;
  if (item.array.are_items_queued()) {
    if (auto failure = place_task(on, step, status, spec)) return *failure;
  }
  replace_spec(on, id, spec);
  values.note_items_read(status);
  return {};
}

ending bad_item(const error& why) { return {v1::TASK_STATE_FAILED, v1::REASON_BAD_EXPRESSION, hive_text(why)}; }

/// How an item ends without running, if one of its earlier items is missing or has not completed.
std::optional<ending> check_earlier_items(const context& on, const v1::TaskStatus& head, const v1::Array& row,
                                          std::uint32_t index) {
  if (row.items_of().empty()) return std::nullopt;
  const auto unmet = find_unmet_item(on.tables, plan_id{head.plan_id()}, head.array_id(), row, index);
  if (!unmet) return bad_item(unmet.failure());
  const bool runs_anyway = head.trigger() == v1::STEP_TRIGGER_FAILED || head.trigger() == v1::STEP_TRIGGER_ENDED ||
                           head.trigger() == v1::STEP_TRIGGER_ALWAYS;
  if (!*unmet || runs_anyway) return std::nullopt;
  return ending{v1::TASK_STATE_SKIPPED, (*unmet)->reason, hive_text((*unmet)->name + " did not complete")};
}

void begin_item_wait(context& on, item_source& items, started_item& item) {
  transition(on, item.id, item.status, v1::TASK_STATE_BLOCKED, v1::REASON_DEPENDENCIES);
  on.work_done += wait_work;
  const auto kept = items.step().wait().is_approval() ? find_kept_answer(on, item.id, item.status) : std::nullopt;
  if (!kept) return begin_wait(on, item.id, item.status, items.step());
  items.store();
  end_with_answer(on, item.id, item.status, *kept);
  items.reload();
}

v1::TaskSpec require_shared_spec(const context& on, std::uint64_t array) {
  auto shared = views::read_shared_spec(on.tables, array);
  if (!shared) throw broken_invariant{"the array of " + to_string(task_id{array}) + " has no spec"};
  return *std::move(shared);
}

}  // namespace

bool has_item_values(const v1::PlanStep& step) {
  return step.has_templates() || step.has_placement() || !step.failure_condition().empty();
}

void forget_attempts(context& on, task_id id, v1::TaskStatus& status) {
  if (status.has_result()) on.tables.erase(table::task_result, key{}.u64(id.value));
  status.set_has_result(false);
  status.clear_reused_task_id();
  status.set_failures(0);
  status.set_workers_lost(0);
  status.set_returns(0);
  status.set_round(0);
}

item_of_array read_item(const context& on, task_id id, const v1::TaskStatus& status) {
  v1::Array array = read_array(on.tables, status.array_id());
  const auto index = static_cast<std::uint32_t>(id.value - status.array_id());
  expr::value value = item_reader{on.tables, status.array_id(), array}.at(index);
  return {std::move(value), index, std::move(array)};
}

void name_item(const v1::Array& array, const expr::value& item, std::uint32_t index, v1::TaskAssignment& message) {
  message.set_item(expr::write_json(item));
  if (!item.spelling().empty() && item.spelling() != message.item())
    message.set_item_text(std::string{item.spelling()});
  message.set_item_index(index);
  message.set_item_count(array.count());
}

void begin_item_round(context& on, task_id id, v1::TaskStatus& status) {
  const v1::PlanStep step = require_plan_step(on, plan_id{status.plan_id()}, status.step_index());
  if (has_item_values(step)) {
    v1::TaskSpec spec = require_shared_spec(on, status.array_id());
    if (const auto made = fill_item(on, step, id, status, read_item(on, id, status), spec); !made) {
      return finish_task(on, id, status, {v1::TASK_STATE_FAILED, v1::REASON_BAD_EXPRESSION, hive_text(made.failure())});
    }
  }
  requeue_task(on, id, status, v1::REASON_WAITS_FOR_WORKER);
}

item_source::item_source(context& on, const v1::TaskStatus& head)
    : on_(on), head_(head), array_(require_array(on, head.array_id())) {
  *common_.mutable_spec() = require_shared_spec(on, array_.id);
  list_markers(common_.spec().payload(), common_);
  // A nested array that an earlier level stored has no place, but its items count from now on.
  if (head.has_family() || (array_.row.are_items_queued()))
    family_ = find_family_place(on.tables, array_.row.task_id(), head);
  if (head.plan_id() == 0) return;
  step_ = require_plan_step(on, plan_id{head.plan_id()}, head.step_index());
  has_attempt_rules_ = !step_.on_exit().empty() || step_.has_repeat() || !step_.retry_condition().empty() ||
                       step_.has_wait() || step_.retry_time_ms() != 0;
  fill_step_inputs(on, task_id{array_.row.task_id()}, head, common_);
}

item_source::taken item_source::take_next() {
  v1::Array& row = array_.row;
  if (row.set_aside() != 0) {
    const std::uint32_t index = find_item(on_.tables, array_.id, item_kind::set_aside).value();
    on_.tables.erase(table::array_item, item_key(array_.id, item_kind::set_aside, index));
    row.set_set_aside(row.set_aside() - 1);
    return {index, item_kind::set_aside};
  }
  if (row.again_left() != 0) {
    const std::uint32_t index = find_item(on_.tables, array_.id, item_kind::bad, row.again_next()).value();
    on_.tables.erase(table::array_item, item_key(array_.id, item_kind::bad, index));
    row.set_again_left(row.again_left() - 1);
    row.set_again_next(index + 1);
    return {index, item_kind::bad};
  }
  row.set_next(row.next() + 1);
  return {row.next() - 1, std::nullopt};
}

std::optional<started_item> item_source::start_next() {
  for (int failures = 0; failures < failures_max; ++failures) {
    if (startable_items(array_.row) == 0 || !take_item_place(on_, array_, head_)) return std::nullopt;
    const auto [index, was] = take_next();
    const task_id id{array_.id + index};
    array_.row.set_under_way(array_.row.under_way() + 1);
    on_.tables.insert(table::array_item, item_key(array_.id, item_kind::under_way, index), {});

    started_item started{id, was ? require_step(on_, id) : new_item(on_, array_.id, head_, has_attempt_rules_),
                         common_};
    if (!was) set_seed(started.status, item_seed(head_, index));
    if (!was && family_.depth() != 0) *started.status.mutable_family() = family_;
    if (was == item_kind::bad) forget_attempts(on_, id, started.status);
    if (step_.sub_plan() != 0) started.status.mutable_sub_plan();
    const expr::value item = values_.at(index);
    name_item(array_.row, item, index, started.message);
    v1::TaskSpec& spec = *started.message.mutable_spec();
    std::optional<ending> undone;
    // An item that came back keeps its values for all attempts; one that a client retried gets them anew.
    if (was == item_kind::set_aside && started.status.reason() != v1::REASON_RETRIED_BY_CLIENT) {
      spec = require_spec(on_, id);
    } else if (undone = check_earlier_items(on_, head_, array_.row, index); !undone && has_item_values(step_)) {
      const auto made = fill_item(on_, step_, id, started.status, {item, index, array_.row}, spec);
      if (!made) undone = bad_item(made.failure());
    }
    if (!undone) {
      narrow_inputs(on_.tables, array_.id, array_.row, started.message);
      if (spec.payload() != common_.spec().payload()) list_markers(common_.spec().payload(), started.message);
      if (was) enter_ready(on_, id, started.status, v1::REASON_WAITS_FOR_WORKER, {}, nullptr);
      if (!started.status.journal().is_reopening() || array_.row.are_items_queued()) return started;
      emit_task(on_, event_name::task_queued, id, started.status);  // it waits in the queue until its journal is ready
      store_status(on_, id, started.status);
      continue;
    }
    // It ends without an attempt, and the next one has its turn.
    if (step_.sub_plan() == 0) {
      enter_ready(on_, id, started.status, v1::REASON_WAITS_FOR_WORKER, {}, was ? nullptr : &spec);
    } else if (started.status.state() != v1::TASK_STATE_BLOCKED) {
      transition(on_, id, started.status, v1::TASK_STATE_BLOCKED, v1::REASON_DEPENDENCIES);
    }
    store();
    finish_task(on_, id, started.status, *undone);
    array_ = require_array(on_, array_.id);
  }
  return std::nullopt;  // of the others another offer takes care
}

void item_source::store() { store_array(on_, array_); }

void item_source::reload() { array_ = require_array(on_, array_.id); }

void queue_items(context& on, const array_record& array) {
  const v1::TaskStatus head = require_step(on, task_id{array.row.task_id()});
  if (startable_items(array.row) == 0 || !admit_array(on, task_id{array.row.task_id()}, head)) return;
  const std::uint32_t count_max = start_gate{on}.admit_items(task_id{array.row.task_id()}, head, queued_at_once_max);
  if (count_max == 0) return;
  item_source items{on, head};
  const std::uint64_t work_max = on.work_done + queueing_work_max;
  for (std::uint32_t count = 0; count < count_max && on.work_done < work_max; ++count) {
    if (count > 0 && has_copied_enough(on)) break;
    if (!array.row.are_items_queued() && !items.has_waking_next()) break;
    auto item = items.start_next();
    if (!item) break;
    if (items.step().has_wait()) {
      begin_item_wait(on, items, *item);
      continue;
    }
    if (items.step().is_cached() && !is_active_function(item->status)) {
      items.store();
      const bool must_run = consult_cache_for_item(on, item->id, item->status, items.step());
      items.reload();
      if (!must_run) continue;
    }
    if (item->status.state() == v1::TASK_STATE_UNSPECIFIED) {
      enter_ready(on, item->id, item->status, v1::REASON_WAITS_FOR_WORKER, {}, &item->message.spec());
    }
    emit_task(on, item->status.has_sub_plan() ? event_name::task_started : event_name::task_queued, item->id,
              item->status);
    store_status(on, item->id, item->status);
  }
  items.store();
}

}  // namespace hive::core
