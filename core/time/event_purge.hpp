#pragma once

#include "core/machine/machine_state.hpp"

namespace hive::core {

/// Erases one batch of the events before `before_seq`, but never the newest event. The outcome counts them.
v1::Outcome apply_purge_events(context& on, const v1::PurgeEvents& command);

/// Whether the log has more events than the limit allows.
bool has_excess_events(const context& on);

/// Purges the events before number `first_kept`.
void purge_events_before(context& on, std::uint64_t first_kept);

}  // namespace hive::core
