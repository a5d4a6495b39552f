#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "core/state/machine_state.hpp"

namespace hive::core {

/// How long a finished task is kept: the retention of its queue, or else the node's.
inline std::int64_t retention_of(const context& on, const v1::TaskStatus& status) {
  const std::string& name = on.state.signatures.at(status.signature_id()).record.queue();
  const v1::Queue* const queue =
      on.state.signatures.limits().queue(name.empty() ? default_queue : std::string_view{name});
  return queue != nullptr && queue->retention_ms() != 0 ? queue->retention_ms() : on.state.limits.retention_ms;
}

/// What arm_timer() does for timer_kind::retention from level 20 on: see core/records/retention_rows.hpp.
void arm_retention(context& on, std::int64_t due_unix_ms, task_id id);
/// Removes what arm_retention() or an earlier level has armed for this task and time, if anything.
void disarm_retention(context& on, std::int64_t due_unix_ms, task_id id);

}  // namespace hive::core
