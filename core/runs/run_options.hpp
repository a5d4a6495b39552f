#pragma once

#include <string>

#include "core/records/run_kinds.hpp"
#include "core/state/machine_state.hpp"

/// Internal to core: the options of a durable function's run (TaskStatus.run), and the workers that may continue it
/// (docs/internals/runs.md). Nothing here stores the status.
namespace hive::core {

/// The task is about to be leased: chooses its run's options, unless they are fixed, and puts them into the assignment.
void begin_run_attempt(const context& on, task_id id, v1::TaskStatus& status, const v1::WorkerSpec& worker,
                       v1::TaskAssignment& message);

/// Call before a record or suspension of a held task is applied. The first one fixes the options that the lease chose,
/// and pins the run to its worker's version.
void fix_run(context& on, v1::TaskStatus& status);

/// The journal of a held task gets something that a worker below this level could misread, so no such worker gets the
/// task again before it restarts.
void require_journal_level(v1::TaskStatus& status, std::uint32_t level = workflow_journal_level);

/// Call before the task's state changes to `to`.
void note_run_transition(context& on, task_id id, v1::TaskStatus& status, v1::TaskState to);

/// Pins the run to a version, or to none. The caller gives a queued task its new signature.
void pin_run(context& on, v1::TaskStatus& status, const std::string& version);

/// The task gets an empty journal.
void drop_run(context& on, v1::TaskStatus& status);

/// A rerun that copies entries keeps their kind. Its first lease chooses the other options, and it is pinned anew.
void inherit_journal_kind(const v1::TaskStatus& earlier, v1::TaskStatus& status);

/// Keeps machine_state::older_workers right: a live worker with this spec is added (1) or removed (-1).
void count_older_worker(machine_state& state, const v1::WorkerSpec& worker, int delta);

}  // namespace hive::core
