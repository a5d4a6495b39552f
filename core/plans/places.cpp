#include "core/plans/places.hpp"

#include <algorithm>

#include "core/plans/plan_changes.hpp"
#include "core/state/row_budget.hpp"
#include "core/tasks/array_task.hpp"

namespace hive::core {
namespace {

void give_place(plan_record& plan, v1::TaskStatus& status) {
  plan.status.set_steps_under_way(plan.status.steps_under_way() + 1);
  status.set_has_place(true);
}

}  // namespace

bool take_place(context& on, plan_record& plan, std::uint32_t index, v1::TaskStatus& status) {
  const std::uint32_t places = plan.spec.max_parallel();
  if (places == 0 || status.has_place()) return true;
  // Whoever waits already goes first, if its index is lower: fill_places sees to it.
  if (plan.status.steps_under_way() < places && read_held_back(on, plan, table::plan_waiting, 1).empty()) {
    give_place(plan, status);
    return true;
  }
  hold_back(on, plan, index, status, v1::REASON_PLAN_PARALLEL, table::plan_waiting);
  return false;
}

void leave_place(plan_record& plan, v1::TaskStatus& status) {
  if (!status.has_place()) return;
  status.set_has_place(false);
  plan.status.set_steps_under_way(one_less(plan.status.steps_under_way()));
}

bool take_item_place(context& on, array_record& array, const v1::TaskStatus& status) {
  if (!array.row.takes_places()) return true;
  auto plan = load_plan(on, plan_id{status.plan_id()});
  if (!plan) throw broken_invariant{"an array of " + to_string(plan_id{status.plan_id()}) + " has no plan"};
  if (plan->status.steps_under_way() < plan->spec.max_parallel()) {
    plan->status.set_steps_under_way(plan->status.steps_under_way() + 1);
    store_plan(on, *plan);
    return true;
  }
  array.row.set_is_held_up(true);
  store_array(on, array);
  on.tables.put(table::plan_waiting, step_key(plan->id, status.step_index()), {});
  return false;
}

void leave_item_place(context& on, const v1::Array& row, plan_id id) {
  if (!row.takes_places()) return;
  auto plan = load_plan(on, id);
  if (!plan) throw broken_invariant{"an array of " + to_string(id) + " has no plan"};
  plan->status.set_steps_under_way(one_less(plan->status.steps_under_way()));
  fill_places(on, *plan);
  store_plan(on, *plan);
}

void fill_places(context& on, plan_record& plan) {
  const std::uint32_t places = plan.spec.max_parallel();
  const bool may_fill = places != 0 && plan.status.state() != v1::PLAN_STATE_PAUSED && !is_final(plan.status.state());
  if (!may_fill || plan.status.steps_under_way() >= places) return;
  const std::uint32_t at_once = std::max<std::uint32_t>(1, on.state.limits.release_steps_max);
  const std::uint32_t free = std::min(places - plan.status.steps_under_way(), at_once);
  std::deque<ended_step> ended;
  for (const std::uint32_t index : read_held_back(on, plan, table::plan_waiting, free)) {
    on.tables.erase(table::plan_waiting, step_key(plan.id, index));
    v1::TaskStatus status = require_step(on, step_task(plan, index));
    if (status.is_array() && is_held(status.state())) {  // its items take them
      release_array(on, status);
      continue;
    }
    give_place(plan, status);
    begin_step(on, plan, index, status, ended);
    if (is_budget_spent(on)) break;
  }
  const bool has_more = (free == at_once || is_budget_spent(on)) && plan.status.steps_under_way() < places &&
                        !read_held_back(on, plan, table::plan_waiting, 1).empty();
  if (has_more) arm_timer(on, on.now, timer_kind::plan_sweep, plan.id.value);
}

}  // namespace hive::core
