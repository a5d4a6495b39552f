#pragma once

#include <cstdint>
#include <optional>

#include "core/records/journal_keys.hpp"
#include "core/scope/array_rows.hpp"
#include "core/state/machine_state.hpp"
#include "core/tables/scans.hpp"
#include "core/tasks/task_rows.hpp"

/// Internal to core: an undo begins when the children of its block have ended, so it would overtake one that the node
/// has ended without its worker.
namespace hive::core {

/// The least grace period of a task below such a run. A step that has timed out gets as long.
inline constexpr std::int64_t grace_before_undo_ms = 60'000;

/// The task that ends only after this one: its caller, array or plan. 0 if there is none.
inline std::uint64_t awaiting_task_of(const context& on, const v1::TaskStatus& status) {
  if (status.has_parent()) return status.parent().is_detached() ? 0 : status.parent().task_id();
  return is_item(status) ? read_array(on.tables, status.array_id()).task_id() : status.plan_id();
}

/// The nearest unfinished run above the task that has recorded an undo block.
inline task_id find_run_with_undo(const context& on, const v1::TaskStatus& status) {
  for (task_id id{awaiting_task_of(on, status)}; id.is_set();) {
    const auto run = load_status(on, id);
    if (!run || is_final(run->state())) break;
    const key blocks = journal_prefix(journal_of(id.value, *run)).u8(v1::JournalKey::KIND_STEP).bytes("ctx.undo:");
    if (run->has_journal() && !keys_with_prefix(on.tables, table::journal, blocks, 1).empty()) return id;
    id = task_id{awaiting_task_of(on, *run)};
  }
  return {};
}

}  // namespace hive::core
