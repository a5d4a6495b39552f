#pragma once

#include "core/time/timer_lanes.hpp"

namespace hive::core {

/// Internal to core: does what a due timer is for. Its row is gone already. A retention timer must name a single task.
void fire_timer(context& on, const due_timer& timer);

}  // namespace hive::core
