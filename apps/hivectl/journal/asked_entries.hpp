#pragma once

#include <cstdint>
#include <string>

#include "apps/hivectl/session.hpp"

namespace hive::hivectl {

/// Waits until the task's function asks for an approval or signal of this name, and prints that entry. Returns the exit
/// status. A `limit_ms` of 0 means no limit.
int wait_until_asked(session& context, client& connection, task_id id, const std::string& name, std::int64_t limit_ms);

}  // namespace hive::hivectl
