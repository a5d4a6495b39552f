#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/records/timer_rows.hpp"
#include "core/state/machine_state.hpp"

/// Internal to core: the lanes in which due timers take turns (core/records/timer_rows.hpp).
///
/// A lane has the timers of one class and one owner, oldest first. The owner is the task's family, or the signature of
/// a task that has none; other timers share a lane by their kind. Retention timers never move, because queries read
/// them in table::timer.
namespace hive::core {

struct due_timer {
  std::string row;  // its key in table::timer
  std::string value;
  std::string lane = {};  // empty if it is still in table::timer
};

/// Whether an earlier tick has left due timers behind, so that ticks go through the lanes.
bool has_timer_backlog(const context& on);

/// Where the next tick continues. It has a row while there is a backlog.
struct lane_cursors {
  std::uint64_t deadline_owner = 0;
  std::uint64_t background_owner = 0;
  std::string sorted_to;  // a key of table::timer
};
lane_cursors load_lane_cursors(const context& on);
/// Erases the row instead if no timer is due any more.
void store_lane_cursors(context& on, const lane_cursors& cursors);

/// Moves a bounded number of due timers to their lanes: the newest, so that a timer that has just become due never
/// waits behind a backlog, and the oldest from the cursor on.
void sort_due_timers(context& on, lane_cursors& cursors);

/// The oldest timers of the first lane of this class whose owner is at least `owner_from`.
std::vector<due_timer> read_lane(const context& on, timer_class of, std::uint64_t owner_from, std::size_t count_max);
inline std::uint64_t owner_of_lane(std::string_view lane) { return read_u64(lane, 1); }

/// Removes a timer that is about to fire, and notes it as machine_state::timer_at_work. False if it is gone already.
bool take_timer(context& on, const due_timer& timer);

/// After a tick was undone: moves the timer at which it failed back to table::timer, and returns its key there.
std::string_view restore_timer(context& on, std::string_view timer_at_work);

}  // namespace hive::core
