#pragma once

#include <CLI/CLI.hpp>

#include "apps/hivectl/session.hpp"

namespace hive::hivectl {

/// All pages of the list of definitions.
result<v1::ListDefinitionsResponse> read_all_definitions(client& connection);

/// Adds `apply`, and the commands for definitions to the group `plan`, which must exist.
void add_definition_commands(CLI::App& app, session& context);

}  // namespace hive::hivectl
