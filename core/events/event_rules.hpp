#pragma once

#include "core/state/machine_state.hpp"

/// Internal to core: events that clients publish, and the purging of the event log.
namespace hive::core {

v1::Outcome apply_publish_event(context& on, const v1::PublishEvent& command);
/// Purges events that are too old or too many, at most limits.purge_batch_max. `is_extra`: armed because there are too
/// many, beside the hourly timer.
void on_event_retention(context& on, bool is_extra);

/// Erases one batch of the events before `before_seq`, but never the newest event. The outcome counts them.
v1::Outcome apply_purge_events(context& on, const v1::PurgeEvents& command);

/// Purges the events before number `first_kept`.
void purge_events_before(context& on, std::uint64_t first_kept);

}  // namespace hive::core
