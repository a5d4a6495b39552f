#pragma once

#include <string_view>

#include "core/state/machine_state.hpp"

namespace hive::core {

/// A durable function keeps its cache key between attempts. This takes the key away if the function is paused, or has
/// waited too long for a worker. Otherwise it arms the key's timer for the next check.
void release_stalled_runner(context& on, std::string_view cache_key);

}  // namespace hive::core
