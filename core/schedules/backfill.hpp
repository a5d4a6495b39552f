#pragma once

#include <optional>

#include "core/state/machine_state.hpp"

/// Internal to core/schedules: backfilled runs of a schedule that does not allow overlap.
///
/// They are created at once, so that the client gets their ids, and are blocked until no other run is active. A regular
/// run that comes due behind a backfilled one waits and goes next. So do the regular runs that this delays in turn, up
/// to a limit that keeps the backfill from starving.
namespace hive::core {

/// The oldest backfilled run that waits for its turn; not set if there is none.
task_id first_waiting_run(const context& on, std::uint64_t schedule);

/// Starts the next backfilled run if it is its turn, and returns whether it did. `schedule` is empty if it was deleted.
bool start_backfilled_run(context& on, std::uint64_t schedule_id, std::optional<v1::Schedule>& schedule);

/// The policy for a regular run that comes due while another run is active.
v1::OverlapPolicy effective_overlap(const v1::Schedule& schedule);

}  // namespace hive::core
