#pragma once

#include "core/state/machine_state.hpp"

/// Internal to core: the options of a durable function's run (TaskStatus.run), and the workers that may continue it.
/// Nothing here stores the status, and nothing has an effect below rules level 21.
namespace hive::core {

/// Call before a record or suspension of a held task is applied. The first one fixes the options that the lease chose,
/// and pins the run to its worker's version.
void fix_run(context& on, v1::TaskStatus& status);

/// The journal of a held task gets something that a worker of release 1.1.0 could misread, so no such worker gets the
/// task again before it restarts.
void require_journal_level(const context& on, v1::TaskStatus& status);

}  // namespace hive::core
