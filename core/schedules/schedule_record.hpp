#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "core/state/machine_state.hpp"

/// Internal to core/schedules: a schedule's record, and the rows that follow from it.
namespace hive::core {

std::optional<v1::Schedule> load_schedule(const context& on, std::uint64_t id);
std::optional<v1::Schedule> find_schedule(const context& on, std::string_view name);
void store_schedule(context& on, const v1::Schedule& schedule);

/// When it fires next, and when that starts; 0: never. Does not store.
void set_next(context& on, v1::Schedule& schedule, std::int64_t fire_unix_ms, std::int64_t start_unix_ms);

/// The first task or plan that it made and that has not ended; not set if there is none. Backfilled runs that wait
/// for their turn do not count.
task_id first_run(const context& on, std::uint64_t schedule);

/// An event about it, with the fields that all have.
v1::ScheduleEvent& begin_event(v1::Event& event, event_name name, const v1::Schedule& schedule);
void emit_schedule(context& on, event_name name, const v1::Schedule& schedule, const stored_text& message = {});

/// `count` times, from this one on, start nothing: told in one event, and counted. Does not store.
void skip_times(context& on, v1::Schedule& schedule, v1::ScheduleFiring first, std::uint64_t count,
                const stored_text& why);
/// What waits for the end of an earlier one starts no more. Does not store.
void drop_waiting(context& on, v1::Schedule& schedule, const stored_text& why);
/// Keeps what became of a time, among the last ones.
void remember(v1::Schedule& schedule, v1::ScheduleFiring&& firing);

}  // namespace hive::core
