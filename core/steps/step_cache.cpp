#include "core/steps/step_cache.hpp"

#include <algorithm>
#include <string>

#include "base/file_tree.hpp"
#include "core/files/cache_entries.hpp"
#include "core/files/cache_key.hpp"
#include "core/files/cache_twins.hpp"
#include "core/files/lineage.hpp"
#include "core/files/result_files.hpp"
#include "core/files/trees.hpp"
#include "core/state/plan_record.hpp"
#include "core/state/row_budget.hpp"
#include "core/steps/stalled_runner.hpp"
#include "core/tasks/task_rows.hpp"
#include "core/tasks/task_transitions.hpp"

namespace hive::core {
namespace {

/// An item that has just been made has no status in the tables yet, by which its spec could be found.
v1::TaskSpec spec_to_look_up(const context& on, task_id id, const v1::TaskStatus& status) {
  auto spec = views::read_spec(on.tables, id.value);
  if (!spec && views::is_item(status)) spec = views::read_shared_spec(on.tables, status.array_id());
  if (!spec) throw broken_invariant{to_string(id) + " has no spec"};
  return *std::move(spec);
}

v1::CacheStatus key_to_look_up(context& on, task_id id, const v1::TaskStatus& status, const v1::TaskSpec& spec,
                               const v1::PlanStep& step) {
  v1::CacheStatus made = cache_key_of(on.tables, id, status, spec, step);
  // A retried function keeps the steps that the other source has recorded.
  made.set_has_other_source(status.cache().has_other_source() && status.journal().entries() != 0);
  made.set_has_changed_needs(status.has_rerun() && have_needs_changed(on.tables, id, status));
  return made;
}

void take_cached_result(context& on, task_id id, v1::TaskStatus& status, const v1::CacheEntry& entry) {
  put_result(on, id, status, entry.result().payload(), entry.result().content_type());
  put_result_files(on, id, status, entry.result().files());
  status.mutable_cache()->set_source_task_id(entry.task_id());
  status.mutable_cache()->set_warning(entry.warning());
  change_file_totals(on, [](v1::FileStoreStatus& totals) { totals.set_cache_hits(totals.cache_hits() + 1); });
}

void note_changed_parts(const context& on, const std::string& name, v1::CacheStatus& cache) {
  const auto last_key = on.tables.get(table::cache, cache_row_key(cache_row::by_name, sha256_hex(name)));
  const auto last = last_key ? read_cache_entry(on.tables, *last_key) : std::nullopt;
  if (!last) return;
  for (std::string& part : differing_parts(cache.key_parts(), last->key_parts())) cache.add_changed(std::move(part));
  if (!cache.changed().empty()) cache.set_compared_task_id(last->task_id());
}

}  // namespace

void wait_for_twin(context& on, task_id id, v1::TaskStatus& status, std::uint64_t runner) {
  status.mutable_cache()->set_source_task_id(runner);
  if (status.state() == v1::TASK_STATE_BLOCKED) {
    status.set_reason(v1::REASON_SAME_KEY_RUNNING);
  } else {
    transition(on, id, status, v1::TASK_STATE_BLOCKED, v1::REASON_SAME_KEY_RUNNING);
  }
  on.tables.put(table::cache, waiter_row(status.cache().key(), id), {});
  store_status(on, id, status);
  emit_task(on, event_name::task_blocked, id, status);
  if (!claims_key_at_lease(status)) return;
  on.tables.erase(table::cache, candidate_row(status.cache().key(), id));
  release_stalled_runner(on, status.cache().key());
}

cache_answer consult_cache(context& on, task_id id, v1::TaskStatus& status, const v1::PlanSpec& plan,
                           const v1::PlanStep& step) {
  // The keys of a plan from before release 2.0 cover less than its steps can see.
  if (!plan.has_guarded_inputs() || !status.has_lineage()) {
    leave_key(on, id, status.cache().key());
    status.clear_cache();
    return cache_answer::miss;
  }
  // A step that has waited for its place was looked up before, and a function that has begun must finish.
  if (claims_key_at_lease(status) && (status.reason() == v1::REASON_PLAN_PARALLEL || is_active_function(status)))
    return cache_answer::miss;
  const v1::TaskSpec spec = spec_to_look_up(on, id, status);
  v1::CacheStatus made = key_to_look_up(on, id, status, spec, step);
  const std::string cache_key = made.key();
  const std::uint64_t runner = read_cache_runner(on.tables, cache_key);
  if (runner == id.value) return cache_answer::miss;  // it comes back from a pause
  leave_key(on, id, status.cache().key());
  made.set_is_forced(std::any_of(plan.no_cache().begin(), plan.no_cache().end(),
                                 [&](const std::string& name) { return name == "*" || name == step.name(); }));
  *status.mutable_cache() = std::move(made);
  if (accepts_twin(status)) {
    if (const auto entry = find_fresh_entry(on, cache_key, spec)) {
      if (entry->result().payload().size() > small_result_bytes && must_postpone_copy(on)) {
        wait_for_twin(on, id, status, entry->task_id());
        arm_file_timer(on, postponed_until(on), file_timer::cache_waiters, cache_key);
        return cache_answer::waits;
      }
      take_cached_result(on, id, status, *entry);
      return cache_answer::hit;
    }
    if (runner != 0) {
      wait_for_twin(on, id, status, runner);
      return cache_answer::waits;
    }
  }
  note_changed_parts(on, cached_step_name(on, id, status, step), *status.mutable_cache());
  add_candidate(on, id, status);
  return cache_answer::miss;
}

bool consult_cache_for_item(context& on, task_id id, v1::TaskStatus& status, const v1::PlanStep& step) {
  const v1::PlanSpec plan = views::read_plan(on.tables, status.plan_id()).value_or(v1::PlanSpec{});
  const cache_answer answer = consult_cache(on, id, status, plan, step);
  if (answer != cache_answer::hit) return answer == cache_answer::miss;
  if (status.state() != v1::TASK_STATE_BLOCKED)
    transition(on, id, status, v1::TASK_STATE_BLOCKED, v1::REASON_DEPENDENCIES);
  finish_task(on, id, status, {v1::TASK_STATE_COMPLETED, v1::REASON_CACHED});
  return false;
}

}  // namespace hive::core
