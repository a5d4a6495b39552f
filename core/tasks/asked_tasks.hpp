#pragma once

#include "core/records/ask_rows.hpp"
#include "core/state/machine_state.hpp"
#include "core/tables/scans.hpp"

namespace hive::core {

/// Internal to core: the task may no longer be able to reply. A timer tells the functions that still wait for it.
inline void check_asks_later(context& on, task_id id) {
  if (!keys_with_prefix(on.tables, table::ask, waiting_asks_prefix(id.value), 1).empty())
    arm_timer(on, on.now, timer_kind::ask_check, id.value);
}

}  // namespace hive::core
