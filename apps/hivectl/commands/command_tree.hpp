#pragma once

#include <string>

#include <CLI/CLI.hpp>

#include "apps/hivectl/session.hpp"

namespace hive::hivectl {

/// Adds hivectl's global options and all its commands to `app`, with their help. Parsing a command line then sets
/// `context.action` without running it.
void add_command_tree(CLI::App& app, session& context, const std::string& version);

}  // namespace hive::hivectl
