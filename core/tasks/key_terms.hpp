#pragma once

#include <string>

#include "core/state/machine_state.hpp"

/// Internal to core: remembers which tasks have held a unique key, so that their published state and streams can be
/// read by that key (core/records/key_holder_rows.hpp).
namespace hive::core {

/// Whether the task has received a signal with a start, published or emitted. Only such a task has terms.
inline bool has_readers(const v1::TaskStatus& status) {
  return status.has_keyed() || status.has_published() || status.has_stream();
}

/// Call before has_readers() becomes true. Does nothing if it is true already, or if the task has no unique key.
void begin_first_term(context& on, task_id id, const v1::TaskStatus& status);
/// A task that had ended takes its key again.
void resume_term(context& on, task_id id, const v1::TaskStatus& status, const std::string& unique_key);
/// The task is being erased, and still has its spec.
void erase_terms(context& on, task_id id, const v1::TaskStatus& status);
/// Timer purged_stream. The row stays for a week after the last purge of items, and while the key has terms.
void expire_purged_stream(context& on, const std::string& unique_key);

}  // namespace hive::core
