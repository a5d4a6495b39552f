#include "core/durable/drained_entities.hpp"

#include <vector>

#include "core/journal/signals.hpp"
#include "core/records/version_rows.hpp"
#include "core/state/row_budget.hpp"
#include "core/state/task_at_work.hpp"

namespace hive::core {

bool must_hear_of_drain(const open_journal& journal) {
  const v1::RunOptions& run = journal.status.run();
  return run.is_guarded() && !run.knows_of_drain() && is_version_draining(journal.on.tables, run.version()) &&
         is_entity_awaiting_signals(journal);
}

void wake_drained_entities(context& on, task_id from) {
  const key blocked = key{}.u8(v1::TASK_STATE_BLOCKED);
  std::vector<task_id> batch;
  on.tables.scan(table::task_by_state, key{blocked}.u64(from.value), [&](std::string_view at, std::string_view) {
    if (!at.starts_with(blocked.view())) return false;
    batch.push_back(task_id{read_u64(at, 1)});
    return batch.size() < on.state.limits.sweep_steps_max;
  });
  for (const task_id id : batch) {
    const working_on entity{on, id};
    v1::TaskStatus status = load_status(on, id).value();
    if (const open_journal journal{on, id, status}; must_hear_of_drain(journal)) {
      wake(journal);
      store_status(on, id, status);
    }
    if (id == batch.back() || is_budget_spent(on)) return arm_timer(on, on.now, timer_kind::drain_sweep, id.value + 1);
  }
}

}  // namespace hive::core
