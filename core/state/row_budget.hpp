#pragma once

#include <cstdint>

#include "core/state/machine_state.hpp"

namespace hive::core {

// These are part of the rules: changing one needs a new rules level.
/// Rows that a command writes or erases before it leaves the rest of a large change to later ticks. This also stands
/// for 1.28 MB: see undo_log::bytes_per_row.
inline constexpr std::uint64_t command_budget_rows = 10'000;
/// The same for a command with Command.has_small_budget. It covers the end of a task and a few dependents.
inline constexpr std::uint64_t small_budget_rows = 32;
/// Postponing the copy of a result of this size would write as much as the copy.
inline constexpr std::uint64_t small_result_bytes = 512;

/// Internal to core: whether the command has written as many rows as it may. A loop over steps, items or timers asks
/// after each of them, so it always makes progress, and leaves the rest to a timer.
inline bool is_budget_spent(const context& on) {
  return on.state.undo.rows() >= (on.has_small_budget ? small_budget_rows : command_budget_rows);
}

/// A stop for loops that is_budget_spent() does not bound, because they write few rows, which may be large.
inline bool has_copied_enough(const context& on) { return on.state.undo.rows() >= command_budget_rows; }

/// Whether a rule must leave a copy of stored data, such as a template's value, to a timer at postponed_until().
/// Each nested loop makes some progress after the budget is spent, so only this check bounds their sum. Its threshold
/// is higher than theirs, so that the timer that a tick fires last can still make its copy.
inline bool must_postpone_copy(const context& on) {
  return on.is_space_short || on.has_small_budget || on.state.undo.rows() >= 2 * command_budget_rows;
}

/// When postponed work is tried again: in the next tick, or at the next full second while disk space is short. Timers
/// for the same work then have the same key, and do not pile up.
inline std::int64_t postponed_until(const context& on) {
  constexpr std::int64_t second_ms = 1'000;
  return on.is_space_short ? due_after(on.now, second_ms - on.now % second_ms) : on.now;
}

}  // namespace hive::core
