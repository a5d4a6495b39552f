#pragma once

#include "core/state/machine_state.hpp"

/// Internal to core: changes of all tasks that a filter finds, a bounded part with each tick.
namespace hive::core {

v1::Outcome apply_start_bulk_change(context& on, const v1::StartBulkChange& command);
v1::Outcome apply_stop_bulk_change(context& on, const v1::StopBulkChange& command);

/// Timer bulk_change.
void on_bulk_timer(context& on, std::uint64_t id);

}  // namespace hive::core
