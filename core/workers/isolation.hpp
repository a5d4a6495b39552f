#pragma once

#include "core/state/machine_state.hpp"

/// Internal to core: a task that is suspected of crashing workers runs alone before it fails as poison.
///
/// When a suspect comes up for a worker that holds other tasks, that worker is reserved for it and gets no new tasks.
/// Only one worker is reserved for a suspect, so the others go on working. Any empty worker can take the suspect.
///
/// A task that has blocked a worker's process runs alone too, or each of its retries would end the same other tasks.
/// It waits for an empty worker without reserving one, because a bad task must not delay good ones.
namespace hive::core {

/// Whether the task has lost as many workers in a row as a poison task does.
bool is_suspect(const context& on, const v1::TaskStatus& status);

/// Makes the next attempts of a task run alone, because its hung handler has blocked the process of this worker. Does
/// nothing if the task has ended, or if the worker has not had it recently.
void isolate_blocker(context& on, task_id id, worker_id worker);

/// Whether the worker is reserved for a suspect, or runs one.
inline bool is_isolated(const worker_entry& worker) { return worker.record.isolated_task_id() != 0; }

/// Whether an offer may lease tasks to the worker. Ends an isolation that is no longer needed.
bool takes_tasks(context& on, worker_entry& worker);

/// Whether this queued task may be leased to the worker now; always true unless it must run alone. If false, the task
/// was put off for a few seconds and stored. In both cases the worker may be isolated afterwards.
bool admit_suspect(context& on, worker_entry& worker, task_id id, v1::TaskStatus& status);

}  // namespace hive::core
