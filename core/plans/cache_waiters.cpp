#include <deque>
#include <string>

#include "core/files/trees.hpp"
#include "core/plans/plan_changes.hpp"
#include "core/plans/plan_rules.hpp"
#include "core/state/row_budget.hpp"
#include "core/state/task_at_work.hpp"
#include "core/steps/step_cache.hpp"

namespace hive::core {
namespace {

constexpr std::size_t waiters_a_timer_max = 200;

void resume_waiter(context& on, task_id id) {
  const working_on waiter{on, id};
  v1::TaskStatus status = require_step(on, id);
  auto plan = load_plan(on, plan_id{status.plan_id()});
  if (!plan) throw broken_invariant{"step " + to_string(id) + " has no plan"};
  const v1::PlanStep step = require_plan_step(on, plan->id, status.step_index());
  if (views::is_item(status)) {
    if (consult_cache_for_item(on, id, status, step)) requeue_task(on, id, status, v1::REASON_WAITS_FOR_WORKER);
    return;
  }
  // In a plan that is ending, the step is queued like any that comes back, and its plan then ends it.
  if (!may_still_run(*plan, status)) return requeue_task(on, id, status, v1::REASON_WAITS_FOR_WORKER);
  const cache_answer answer = plan->status.state() == v1::PLAN_STATE_PAUSED
                                  ? cache_answer::miss
                                  : consult_cache(on, id, status, plan->spec, step);
  if (answer == cache_answer::hit) return finish_task(on, id, status, {v1::TASK_STATE_COMPLETED, v1::REASON_CACHED});
  if (answer == cache_answer::waits) return;
  std::deque<ended_step> none;  // the step is parked, or runs
  begin_step(on, *plan, status.step_index(), status, none);
  store_plan(on, *plan);
}

}  // namespace

void wake_cache_waiters(context& on, std::string_view cache_key) {
  const std::string prefix = cache_row_key(cache_row::waiter, cache_key);
  for (std::size_t count = 0; read_cache_runner(on.tables, cache_key) == 0; ++count) {
    const auto first = keys_after(on.tables, table::cache, prefix, 1);
    if (first.empty()) return;
    if (count == waiters_a_timer_max || (count != 0 && is_budget_spent(on)))
      return arm_file_timer(on, on.now, file_timer::cache_waiters, cache_key);
    on.tables.erase(table::cache, prefix + first.front());
    resume_waiter(on, task_id{read_u64(first.front(), 0)});
  }
}

}  // namespace hive::core
