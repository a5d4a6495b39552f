#include "core/steps/stalled_runner.hpp"

#include "core/admission/holds.hpp"
#include "core/files/cache_entries.hpp"
#include "core/files/cache_twins.hpp"
#include "core/files/trees.hpp"

namespace hive::core {
namespace {

bool is_runner_paused(const context& on, task_id id, const v1::TaskStatus& runner) {
  const auto plan = views::read_plan_status(on.tables, runner.plan_id());
  if (plan && plan->state() == v1::PLAN_STATE_PAUSED) return true;
  const v1::TaskSpec spec = require_spec_without_payload(on, id);
  const v1::Queue* const queue =
      on.state.signatures.limits().queue(spec.queue().empty() ? default_queue : std::string_view{spec.queue()});
  return (queue != nullptr && queue->is_paused()) || find_hold(on, id, spec.type()) != nullptr;
}

}  // namespace

void release_stalled_runner(context& on, std::string_view cache_key) {
  const task_id id{read_cache_runner(on.tables, cache_key)};
  const auto runner = id.is_set() ? load_status(on, id) : std::nullopt;
  if (!runner || !claims_key_at_lease(*runner) || is_held(runner->state())) return;
  // A pause does not visit suspended tasks, so the check repeats. Rounding gives all waiters of a key the same timer.
  const std::int64_t since = is_suspended(*runner) ? on.now - on.now % stalled_runner_ms : runner->queued_unix_ms();
  const std::int64_t due = since + stalled_runner_ms;
  if (due <= on.now || is_runner_paused(on, id, *runner)) return leave_key(on, id, runner->cache().key());
  if (has_key_with(on.tables, table::cache, cache_row_key(cache_row::waiter, cache_key)))
    arm_file_timer(on, due, file_timer::cache_waiters, cache_key);
}

}  // namespace hive::core
