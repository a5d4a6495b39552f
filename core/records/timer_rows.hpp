#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "core/tables/keys.hpp"
#include "core/tables/table.hpp"

/// Reading timers. A timer is a row of table::timer until it is due. Due timers that one tick
/// cannot fire move to table::timer_backlog, where a lane precedes their key: a timer_class and an owner.
namespace hive::core {

inline constexpr std::size_t timer_row_bytes = 17;
inline constexpr std::size_t timer_lane_bytes = 9;

/// The first byte of a row of table::timer_backlog. Values are stored: never renumber.
enum class timer_class : std::uint8_t {
  deadline = 1,    // somebody waits for that moment: delays, backoffs, sleeps and timeouts
  background = 2,  // continues a large change, or cleans up
  cursor = 255,    // no timer, but the place at which the next tick continues
};

/// This row exists as long as any other one does.
inline key lane_cursors_key() { return key{}.u8(static_cast<std::uint8_t>(timer_class::cursor)); }

inline std::int64_t due_of_timer(std::string_view row) { return static_cast<std::int64_t>(read_u64(row, 0)); }
inline timer_kind kind_of_timer(std::string_view row) { return static_cast<timer_kind>(read_number(row, 8, 1)); }

/// Visits every timer with its key in table::timer: first the backlog, lane by lane, then the others by due time.
void scan_timers(const table_reader& tables, const scan_visitor& visit);

/// When the next tick is needed; nullopt if there is no timer. The time has passed if there is a backlog.
std::optional<std::int64_t> next_timer_due(const table_reader& tables);

}  // namespace hive::core
