#pragma once

#include <chrono>
#include <cstddef>

#include <caf/actor_system.hpp>

#include "actors/context/local_messages.hpp"
#include "actors/context/service_context.hpp"

namespace hive {

/// Copies that are open at once; each takes about 11 MiB of memory.
constexpr std::size_t copies_max = 64;
constexpr std::size_t copy_bytes_max = 1 << 20;
constexpr auto copy_idle_max = std::chrono::minutes(5);

/// Hands out copies of the store piece by piece (persistence::store_copy). Every open_copy gets a state that is not
/// older than the request. A copy goes by drop_copy, or when it was not read for copy_idle_max. A former leader waits
/// only seconds for a read. A copy with files also lists the pieces that it names, and keeps them in the file store.
///
/// open_copy: resource_exhausted beyond copies_max, unavailable while the node stops.
/// read_copy: not_found for an id that is gone; at the end `data` is empty.
///
/// `is_threaded`: each copy is read on a thread of its own (tests step them by hand instead).
copy_server_actor spawn_copy_server(caf::actor_system& system, service_context_ptr context, bool is_threaded = true);

}  // namespace hive
