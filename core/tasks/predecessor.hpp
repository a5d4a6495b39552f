#pragma once

#include "core/state/machine_state.hpp"
#include "core/state/task_state.hpp"

namespace hive::core {

/// Whether `before`, which is the `after_task_id` of task `id`, is unfinished and still has `id` next in line.
inline bool is_predecessor(const context& on, task_id before, task_id id) {
  const auto status = before.is_set() ? load_status(on, before) : std::nullopt;
  if (!status || is_final(status->state())) return false;
  return status->successor_task_id() == id.value;
}

}  // namespace hive::core
