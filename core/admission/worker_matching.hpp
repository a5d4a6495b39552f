#pragma once

#include "core/state/machine_state.hpp"

/// Internal to core: which signatures each worker can run.
namespace hive::core {

/// Which signatures a worker fits, anew.
void match_signatures(const machine_state& state, worker_entry& worker);
/// The same for one signature, which may be another one than before under its number.
void match_signature(const machine_state& state, worker_entry& worker, std::uint32_t signature);

}  // namespace hive::core
