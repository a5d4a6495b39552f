// The command ReuseSteps. A rerun copies all results while it is staged, so it never depends on the earlier plan.
#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "core/admission/task_index.hpp"
#include "core/files/outcomes.hpp"
#include "core/plans/plan_changes.hpp"
#include "core/records/revision.hpp"
#include "core/runs/seeds.hpp"
#include "core/state/row_budget.hpp"
#include "core/sub_plans/sub_plans.hpp"
#include "core/tasks/array_task.hpp"
#include "core/tasks/task_creation.hpp"
#include "core/tasks/task_rows.hpp"

namespace hive::core {
namespace {

constexpr std::uint64_t copied_bytes_max = 4U << 20U;  // of the results in one command

/// Counts what one command has copied.
class copy_budget {
 public:
  explicit copy_budget(const context& on)
      : on_(on), left_(std::max<std::uint32_t>(1, on.state.limits.sweep_steps_max)) {}

  void spend(task_id source) {
    --left_;
    bytes_ += on_.tables.get(table::task_result, key{}.u64(source.value)).value_or("").size();
    is_spent_ = left_ == 0 || bytes_ >= copied_bytes_max || is_budget_spent(on_);
  }
  [[nodiscard]] bool is_spent() const { return is_spent_; }

 private:
  const context& on_;
  std::uint32_t left_;
  std::uint64_t bytes_ = 0;
  bool is_spent_ = false;
};

/// Gives the step an array with the items of `source`, none of which has started.
void copy_item_values(context& on, task_id id, v1::TaskStatus& status, std::uint64_t source) {
  const v1::Array row = read_array(on.tables, source);
  array_policy policy;
  policy.queues_items = row.are_items_queued();
  put_array(on, id, status, require_spec(on, id), {row.count(), std::nullopt, {}, row.range_digits()}, policy);
  array_record array = require_array(on, status.array_id());
  if (row.has_range_first()) array.row.set_range_first(row.range_first());
  array.row.set_has_names(row.has_names());  // their rows are copied with the values
  array.row.set_max_parallel(row.max_parallel());
  array.row.set_failures_max(row.failures_max());
  array.row.set_goes_on(row.goes_on());
  array.row.set_takes_places(row.takes_places() && load_plan(on, plan_id{status.plan_id()})->spec.max_parallel() != 0);
  store_array(on, array);
  std::vector<std::pair<std::uint32_t, std::string>> values;
  on.tables.scan(table::array_value, array_key(source), [&](std::string_view at, std::string_view value) {
    if (read_u64(at, 0) != source || read_u32(at, 8) == views::shared_spec_index) return false;
    values.emplace_back(read_u32(at, 8), value);
    return true;
  });
  for (const auto& [first, json] : values) {
    on.tables.put(table::array_value, key{}.u64(array.id).u32(first), json);
  }
}

void count_copied_item(context& on, array_record& array, const v1::TaskStatus& item) {
  v1::Array& row = array.row;
  const v1::TaskState state = item.state();
  if (state == v1::TASK_STATE_COMPLETED) row.set_completed(row.completed() + 1);
  if (state == v1::TASK_STATE_SKIPPED) row.set_skipped(row.skipped() + 1);
  if (state == v1::TASK_STATE_CANCELED) row.set_canceled(row.canceled() + 1);
  if (state == v1::TASK_STATE_FAILED) row.set_failed(row.failed() + 1);
  if (state == v1::TASK_STATE_FAILED && item.allows_failure()) row.set_failures_allowed(row.failures_allowed() + 1);
  if (state == v1::TASK_STATE_FAILED || state == v1::TASK_STATE_CANCELED)
    on.tables.put(table::array_item, item_key(array.id, item_kind::bad, row.next()), {});
  row.set_next(row.next() + 1);
}

void copy_item(context& on, const v1::TaskStatus& head, array_record& array, const v1::TaskSpec& shared, task_id from) {
  const v1::TaskStatus source = require_step(on, from);
  const task_id id{array.id + array.row.next()};
  const bool has_own_spec = on.tables.get(table::task_spec, key{}.u64(from.value)).has_value();
  v1::TaskSpec own = has_own_spec ? require_spec(on, from) : v1::TaskSpec{};
  own.set_plan_id(shared.plan_id());
  own.set_step_index(shared.step_index());
  v1::TaskStatus status = new_status(on, has_own_spec ? own : shared);
  set_seed(status, item_seed(head, array.row.next()));
  status.set_array_id(array.id);
  status.set_state(source.state());
  status.set_reason(source.state() == v1::TASK_STATE_COMPLETED ? v1::REASON_REUSED : source.reason());
  set_reason_text(status, reason_text_of(source));
  status.set_attempt(source.attempt());
  status.set_allows_failure(source.allows_failure());
  status.set_has_rules(source.has_rules());
  if (source.has_sub_plan()) status.mutable_sub_plan();
  status.set_reused_task_id(from.value);
  status.set_finished_unix_ms(on.now);
  if (has_own_spec) insert_spec(on, id, own);
  copy_result(on, from, id, status);
  if (head.has_lineage()) copy_outcome(on, source, id, status);
  insert_status(on, id, status);
  put_index(on, id, status);
  count_task(on, status, 1);
  count_copied_item(on, array, status);
}

/// Returns true if all items have been copied.
bool copy_items(context& on, task_id id, v1::TaskStatus& status, std::uint64_t source, copy_budget& budget) {
  if (status.array_id() == 0) copy_item_values(on, id, status, source);
  array_record array = require_array(on, status.array_id());
  const v1::TaskSpec shared = views::read_shared_spec(on.tables, array.id).value();
  const std::uint32_t started = read_array(on.tables, source).next();
  while (array.row.next() < started && !budget.is_spent()) {
    const task_id from{source + array.row.next()};
    copy_item(on, status, array, shared, from);
    budget.spend(from);
  }
  store_array(on, array);
  return array.row.next() == started;
}

/// Returns true if the step is done with.
bool copy_step(context& on, const plan_record& plan, std::uint32_t index, copy_budget& budget) {
  const task_id from{require_plan_step(on, plan.id, index).reuse().task_id()};
  const auto source = load_status(on, from);
  if (source && source->plan_id() == plan.spec.rerun_of_plan_id()) {
    const task_id id = step_task(plan, index);
    v1::TaskStatus status = require_step(on, id);
    if (plan.status.tracks_lineage()) copy_outcome(on, *source, id, status);
    const bool has_items = status.is_array() && source->is_array() && source->array_id() != 0;
    const bool is_whole = !has_items || copy_items(on, id, status, source->array_id(), budget);
    if (is_whole) copy_result(on, from, id, status);
    store_status(on, id, status);
    if (!is_whole) return false;
  }
  if (!budget.is_spent()) budget.spend(from);
  return true;
}

}  // namespace

v1::Outcome apply_reuse_steps(context& on, const v1::ReuseSteps& command) {
  auto plan = load_plan(on, plan_id{command.plan_id()});
  if (!plan || plan->status.state() != v1::PLAN_STATE_STAGED || plan->spec.rerun_of_plan_id() == 0 ||
      plan->status.sweep() != v1::PlanStatus::SWEEP_UNSPECIFIED)
    return refuse(no_such_plan(plan_id{command.plan_id()}));
  const auto source = load_plan(on, plan_id{plan->spec.rerun_of_plan_id()});
  if (!source || is_hidden(*source) || !is_final(source->status.state()) ||
      revision_of(on.tables, table::plan_status, plan_key(source->id)) != command.source_revision()) {
    return refuse(errc::failed_precondition, "the plan was retried or purged while its results were being copied",
                  "plan_id");
  }
  copy_budget budget{on};
  v1::PlanStatus& status = plan->status;
  while (status.reuse_next() < status.steps_arrived() && !budget.is_spent() &&
         copy_step(on, *plan, status.reuse_next(), budget))
    status.set_reuse_next(status.reuse_next() + 1);
  store_plan(on, *plan);
  v1::Outcome outcome = accept_plan(*plan);
  outcome.set_count(status.steps_arrived() - status.reuse_next());
  return outcome;
}

}  // namespace hive::core
