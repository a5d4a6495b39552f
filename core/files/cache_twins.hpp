#pragma once

#include <cstdint>

#include "core/state/machine_state.hpp"

/// Twins are steps or items with the same cache key. In plans with a lineage, each is queued as a candidate, and the
/// first that is leased becomes the key's runner. None of these functions stores the status that it is given.
namespace hive::core {

/// The longest time for which twins wait for a durable function that cannot go on (core/steps/stalled_runner.hpp).
inline constexpr std::int64_t stalled_runner_ms = 5'000;

/// Whether the rules of this file apply to the task. They do not if release 1.1.0 has looked it up.
inline bool claims_key_at_lease(const v1::TaskStatus& status) { return status.has_cache() && status.has_lineage(); }

/// Whether the task may take the result of a twin.
inline bool accepts_twin(const v1::TaskStatus& status) {
  return !status.cache().is_forced() && !status.cache().has_changed_needs() && !status.journal().is_active() &&
         !status.has_kept_units();
}

/// The task has missed the cache, and takes a twin's result if that comes before its own lease.
void add_candidate(context& on, task_id id, const v1::TaskStatus& status);

/// Call just before a worker gets the task. It becomes the runner, unless the key has one.
void claim_cache_key(context& on, task_id id, v1::TaskStatus& status);

/// Call after a change to a state that is not final. A runner whose attempt has ended gives up its key.
void note_twin_transition(context& on, task_id id, const v1::TaskStatus& status);

/// Call with each report that adds to the result of a task with a cache.
void note_reported_source(context& on, task_id id, v1::TaskStatus& status, const v1::TaskReport& report);

}  // namespace hive::core
