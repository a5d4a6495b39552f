#pragma once

#include <string_view>

#include "core/state/machine_state.hpp"

/// Internal to core: what fairness keys and weighted queues have in common.
///
/// The next task is of the one whose turn is lowest: its slot time divided by its weight, plus an advance for each
/// running task. This is start-time fair queuing (Goyal, Vin and Cheng, 1996), with time in the place of bytes.
///
/// The clock remembers the last start. One whose turn was lower than that, and did not start, was passed over: it had
/// no task, no fitting worker or no room, or a lower priority. It catches up with the clock before it starts again. So
/// nobody saves up turns, and nobody who is stuck keeps the clock from advancing.
namespace hive::core {

/// `turn`: of `one` before the start or end that is being recorded.
inline bool is_passed_over(const limited_key& one, std::uint64_t turn, const share_clock& clock) {
  return one.starts != clock.starts && turn < clock.turn && one.use < clock.use;
}

/// Raises the use of `one` to the clock's. That pays for the time that its running tasks have had so far.
void catch_up(const context& on, limited_key& one, const share_clock& clock);
/// Records a start of `one`, whose turn is `turn` without that task.
void note_start(const context& on, limited_key& one, std::uint64_t turn, share_clock& clock);
/// Adds the time of an attempt that ends now to the use of `one`. `turn`: with that attempt's advance.
void note_end(const context& on, limited_key& one, std::uint64_t turn, const share_clock& clock,
              std::int64_t leased_unix_ms, std::uint32_t weight);

/// The rows of table::fair_key.
void store_share(context& on, const limited_key& one);
void store_clock(context& on, std::string_view row, const share_clock& clock);
/// Erases the row, and clears what memory has of it.
void forget_share(context& on, const std::string& row);

}  // namespace hive::core
