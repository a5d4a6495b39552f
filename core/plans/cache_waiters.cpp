#include "core/plans/cache_waiters.hpp"

#include <deque>
#include <string>

#include "core/files/cache_entries.hpp"
#include "core/files/cache_twins.hpp"
#include "core/files/trees.hpp"
#include "core/plans/places.hpp"
#include "core/plans/plan_changes.hpp"
#include "core/plans/plan_rules.hpp"
#include "core/state/row_budget.hpp"
#include "core/state/task_at_work.hpp"
#include "core/steps/stalled_runner.hpp"
#include "core/steps/step_cache.hpp"

namespace hive::core {
namespace {

constexpr std::size_t waiters_a_timer_max = 200;
// If a runner leaves no result, its twins return to their queues a few at a time, until a worker takes one. Otherwise
// each failure would queue all of them, and block them again.
constexpr std::size_t requeued_twins_max = 32;
constexpr std::int64_t requeue_pause_ms = 10;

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

/// The task whose result the cache has for this one; 0 if there is none.
std::uint64_t find_completed_twin(const context& on, task_id id, const v1::TaskStatus& status) {
  if (!on.tables.get(table::cache, cache_row_key(cache_row::entry, status.cache().key()))) return 0;
  const auto entry = find_fresh_entry(on, status.cache().key(), require_spec_without_payload(on, id));
  return entry ? entry->task_id() : 0;
}

/// [stores] A step gives up its place in the plan's max_parallel while it waits.
void turn_into_waiter(context& on, task_id id, v1::TaskStatus& status, std::uint64_t twin) {
  const plan_id owner{status.plan_id()};
  if (status.reason() == v1::REASON_PLAN_PARALLEL)
    on.tables.erase(table::plan_waiting, step_key(owner, status.step_index()));
  if (auto plan = status.has_place() ? load_plan(on, owner) : std::nullopt) {
    leave_place(*plan, status);
    store_plan(on, *plan);
    arm_timer(on, on.now, timer_kind::plan_sweep, owner.value);
  }
  wait_for_twin(on, id, status, twin);
}

/// A candidate that is held up in another way is looked up when it goes on.
void offer_result_to_candidate(context& on, task_id id) {
  const working_on candidate{on, id};
  v1::TaskStatus status = require_step(on, id);
  const v1::Reason reason = status.reason();
  const bool is_delayed = status.state() == v1::TASK_STATE_SCHEDULED &&
                          (reason == v1::REASON_NOT_BEFORE || reason == v1::REASON_RETRY_BACKOFF);
  const bool lacks_place = reason == v1::REASON_PLAN_PARALLEL && !views::is_item(status);
  if (status.has_journal() || (status.state() != v1::TASK_STATE_QUEUED && !is_delayed && !lacks_place)) return;
  if (const std::uint64_t twin = find_completed_twin(on, id, status); twin != 0) turn_into_waiter(on, id, status, twin);
}

/// The first task that has a row of this kind for the key. Not set if there is none.
task_id first_twin(const context& on, cache_row kind, std::string_view cache_key) {
  const auto first = keys_after(on.tables, table::cache, cache_row_key(kind, cache_key), 1);
  return first.empty() ? task_id{} : task_id{read_u64(first.front(), 0)};
}

}  // namespace

bool admit_twin(context& on, task_id id, v1::TaskStatus& status) {
  if (!claims_key_at_lease(status) || !accepts_twin(status)) return true;
  const std::uint64_t runner = read_cache_runner(on.tables, status.cache().key());
  const std::uint64_t twin = runner != 0 ? runner : find_completed_twin(on, id, status);
  if (twin == 0 || runner == id.value) return true;
  turn_into_waiter(on, id, status, twin);
  if (runner == 0) arm_file_timer(on, on.now, file_timer::cache_waiters, status.cache().key());
  return false;
}

void wake_cache_waiters(context& on, std::string_view cache_key) {
  release_stalled_runner(on, cache_key);
  const bool has_entry = on.tables.get(table::cache, cache_row_key(cache_row::entry, cache_key)).has_value();
  if (has_entry && on.is_space_short && first_twin(on, cache_row::waiter, cache_key).is_set())
    return arm_file_timer(on, postponed_until(on), file_timer::cache_waiters, cache_key);
  std::size_t requeued = 0;
  for (std::size_t count = 0; read_cache_runner(on.tables, cache_key) == 0; ++count) {
    const task_id waiter = first_twin(on, cache_row::waiter, cache_key);
    const task_id candidate =
        has_entry && !waiter.is_set() ? first_twin(on, cache_row::candidate, cache_key) : task_id{};
    if (!waiter.is_set() && !candidate.is_set()) return;
    if (requeued == requeued_twins_max)
      return arm_file_timer(on, on.now + requeue_pause_ms, file_timer::cache_waiters, cache_key);
    if (count == waiters_a_timer_max || (count != 0 && is_budget_spent(on)))
      return arm_file_timer(on, on.now, file_timer::cache_waiters, cache_key);
    if (candidate.is_set()) {
      on.tables.erase(table::cache, candidate_row(cache_key, candidate));
      offer_result_to_candidate(on, candidate);
      continue;
    }
    on.tables.erase(table::cache, waiter_row(cache_key, waiter));
    resume_waiter(on, waiter);
    if (on.tables.get(table::cache, candidate_row(cache_key, waiter))) ++requeued;
  }
}

}  // namespace hive::core
