#include "core/scope/ancestor_stops.hpp"

#include <algorithm>

#include "core/records/journal_reader.hpp"
#include "core/records/record_reader.hpp"
#include "core/scope/array_rows.hpp"

// The recursion follows parent links, whose length child_depth_max and sub_plan_depth_max bound.

namespace hive::core {
namespace {

ancestor_stop stop_of_state(const v1::PlanStatus& status) {
  switch (status.state()) {
    case v1::PLAN_STATE_PAUSED:
      return ancestor_stop::pause;
    case v1::PLAN_STATE_FAILING:
      return ancestor_stop::failure;
    case v1::PLAN_STATE_CANCELING:
      return status.is_cut_short() ? ancestor_stop::cancel_all : ancestor_stop::cancel;
    default:
      return ancestor_stop::none;
  }
}

/// What a plan in any state is going to get from above.
ancestor_stop stop_reaching_plan(const table_reader& tables, std::uint64_t plan, const v1::PlanStatus& status) {
  const auto parent = views::read_status(tables, plan);
  const ancestor_stop stop = parent ? stop_above_task(tables, plan, *parent) : ancestor_stop::none;
  if (stop == ancestor_stop::pause) return status.state() == v1::PLAN_STATE_RUNNING ? stop : ancestor_stop::none;
  // Once only `finally` steps are left, nothing but a cancel of those ends the plan.
  return status.is_finishing() && stop != ancestor_stop::cancel_all ? ancestor_stop::none : stop;
}

/// What a task of any kind is going to get from its array, its plan, or further up.
ancestor_stop stop_reaching_task(const table_reader& tables, std::uint64_t id, const v1::TaskStatus& status) {
  if (status.plan_id() == 0) return stop_above_task(tables, id, status);
  const auto plan = views::read_plan(tables, status.plan_id());
  const auto state = views::read_plan_status(tables, status.plan_id());
  if (!plan || !state) return ancestor_stop::none;
  const ancestor_stop stop = std::max(stop_of_state(*state), stop_reaching_plan(tables, status.plan_id(), *state));
  if (!is_item(status)) return stop_for_step(stop, *plan, *state, status);
  const v1::Array array = read_array(tables, status.array_id());
  const auto step = stop != ancestor_stop::none ? views::read_status(tables, array.task_id()) : std::nullopt;
  return std::max(step ? stop_for_step(stop, *plan, *state, *step) : ancestor_stop::none,
                  array.sweep() == v1::Array::SWEEP_CANCEL ? ancestor_stop::cancel : ancestor_stop::none);
}

/// Whether a sweep that cancels the parent's children has yet to reach this one. See core/children/children.cpp.
bool is_ahead_of_sweep(const table_reader& tables, std::uint64_t parent, std::uint64_t child) {
  const auto range = tables.get(table::child, key{}.u64(parent).u64(0));
  return range && read_u64(*range, 0) <= child && child < read_u64(*range, 8);
}

bool is_call_about_to_be_canceled(const table_reader& tables, std::uint64_t child, const v1::ParentLink& link) {
  const std::uint64_t caller = link.task_id();
  if (!tables.get(table::child, key{}.u64(caller).u64(child))) return false;  // detached, or retried by a client
  const auto function = views::read_status(tables, caller);
  if (is_ahead_of_sweep(tables, caller, child))
    return !function || !is_spared_by_cancel(tables, *function, child, link);
  if (!function || views::is_final_state(function->state())) return false;
  if (function->cancel_requested()) return true;
  if (link.is_shielded()) return false;
  if (is_cancel_pending(*function)) return true;
  if (function->journal().has_stop()) return false;  // the function has seen the cancel, so this call is its cleanup
  return stop_reaching_task(tables, caller, *function) >= ancestor_stop::cancel;
}

}  // namespace

ancestor_stop stop_above_plan(const table_reader& tables, std::uint64_t plan, const v1::PlanStatus& status) {
  return status.state() == v1::PLAN_STATE_RUNNING ? stop_reaching_plan(tables, plan, status) : ancestor_stop::none;
}

ancestor_stop stop_for_step(ancestor_stop stop, const v1::PlanSpec& plan, const v1::PlanStatus& status,
                            const v1::TaskStatus& step) {
  if (stop != ancestor_stop::failure && stop != ancestor_stop::cancel) return stop;
  const bool is_finally = step.step_index() >= plan.step_count() - status.finally_steps();
  const bool runs_after_failure = step.trigger() == v1::STEP_TRIGGER_FAILED || step.trigger() == v1::STEP_TRIGGER_ENDED;
  const bool runs =
      is_finally || step.trigger() == v1::STEP_TRIGGER_ALWAYS || (stop == ancestor_stop::failure && runs_after_failure);
  return runs ? ancestor_stop::none : stop;
}

ancestor_stop stop_above_task(const table_reader& tables, std::uint64_t id, const v1::TaskStatus& status) {
  if (is_item(status)) {
    const v1::Array array = read_array(tables, status.array_id());
    if (array.sweep() == v1::Array::SWEEP_CANCEL) return ancestor_stop::cancel;
    const auto head = views::read_status(tables, array.task_id());
    return head ? stop_above_task(tables, array.task_id(), *head) : ancestor_stop::none;
  }
  if (!status.has_parent()) return ancestor_stop::none;
  const std::uint64_t above = status.parent().task_id();
  if (!status.is_sub_plan())
    return is_call_about_to_be_canceled(tables, id, status.parent()) ? ancestor_stop::cancel : ancestor_stop::none;
  const auto step = views::read_status(tables, above);
  if (!step) return ancestor_stop::none;
  const bool is_stopping = step->sub_plan().stop_reason() != v1::REASON_UNSPECIFIED;
  return std::max(stop_reaching_task(tables, above, *step), is_stopping ? ancestor_stop::cancel : ancestor_stop::none);
}

}  // namespace hive::core
