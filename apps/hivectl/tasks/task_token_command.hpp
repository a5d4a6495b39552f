#pragma once

#include "apps/hivectl/session.hpp"

namespace hive::hivectl {

/// Adds `task token`.
void add_task_token_command(CLI::App& tasks, session& context);

}  // namespace hive::hivectl
