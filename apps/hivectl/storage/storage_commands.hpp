#pragma once

#include "apps/hivectl/session.hpp"

namespace hive::hivectl {

/// `storage compact` and `storage repair`, which work on the data folder of a stopped node.
void add_storage_commands(CLI::App& app, session& context);

}  // namespace hive::hivectl
