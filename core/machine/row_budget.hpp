#pragma once

#include "core/machine/entry_budget.hpp"
#include "core/machine/machine_state.hpp"

namespace hive::core {

/// Internal to core: whether the command has written as many rows as it may. A loop over steps, items or timers asks
/// after each of them, so it always makes progress, and leaves the rest to a timer. Never true below level 20.
inline bool is_budget_spent(const context& on) {
  return on.has_level_20() && on.state.undo.rows() >= (on.has_small_budget ? small_budget_rows : command_budget_rows);
}

}  // namespace hive::core
