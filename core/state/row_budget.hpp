#pragma once

#include <cstdint>

#include "core/state/machine_state.hpp"

namespace hive::core {

// Both are part of the rules: changing one needs a new rules level.
/// Rows that a command writes or erases before it leaves the rest of a large change to later ticks.
inline constexpr std::uint64_t command_budget_rows = 10'000;
/// The same for a command with Command.has_small_budget. It covers the end of a task and a few dependents.
inline constexpr std::uint64_t small_budget_rows = 32;

/// Internal to core: whether the command has written as many rows as it may. A loop over steps, items or timers asks
/// after each of them, so it always makes progress, and leaves the rest to a timer. Never true below level 20.
inline bool is_budget_spent(const context& on) {
  return on.has_level_20() && on.state.undo.rows() >= (on.has_small_budget ? small_budget_rows : command_budget_rows);
}

}  // namespace hive::core
