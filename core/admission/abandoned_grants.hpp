#pragma once

#include <cstdint>
#include <vector>

#include "base/resources.hpp"
#include "core/state/machine_state.hpp"

/// Internal to core: the resources of attempts that the node has ended without their worker.
///
/// Such an attempt is abandoned: its task moves on and may even be purged, but its process may still run. So it keeps
/// its grant until the worker no longer has it. Unlike the units of a lingering attempt, a grant belongs to one worker,
/// which could not use it earlier anyway. It therefore outlasts the grace period.
///
/// A lost worker's grants stay in the tables, and count again if the same process returns and still lists them.
namespace hive::core {

/// Call when `worker` loses the lease of `status`. Does nothing if the attempt has no grant or is already abandoned.
void abandon_grant(context& on, task_id id, const v1::TaskStatus& status, worker_id worker);

/// The worker no longer runs this attempt.
void release_abandoned(context& on, worker_id worker, task_id id, std::uint32_t attempt_number);
/// The worker runs no attempt other than those in `running`.
void release_abandoned(context& on, worker_id worker,
                       const google::protobuf::RepeatedPtrField<v1::TaskAttempt>& running);
/// Releases the grants that have been abandoned for a day, in case their worker never tells of their end.
void release_overdue_abandoned(context& on, worker_id worker);

/// Books the grants of a worker that has just become live.
void count_abandoned(machine_state& state, const table_reader& tables, worker_id worker);
bool has_abandoned(const context& on, worker_id worker);
/// Whether the grants that were abandoned a minute ago or earlier leave no room for any of the variants.
bool is_kept_out_by_stuck(const context& on, const v1::Worker& worker, const std::vector<resource_request>& variants);

}  // namespace hive::core
