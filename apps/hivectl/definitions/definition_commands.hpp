#pragma once

#include <CLI/CLI.hpp>

#include "apps/hivectl/session.hpp"

namespace hive::hivectl {

/// Adds `apply`, and the commands for definitions to the group `plan`, which must exist.
void add_definition_commands(CLI::App& app, session& context);

}  // namespace hive::hivectl
