#pragma once

#include <string>

#include <CLI/CLI.hpp>

namespace hive::hivectl {

/// The "Examples:" section of a command's help, without a final newline. A group that has no examples of its own shows
/// the first example of its first few subcommands.
std::string examples_help(const CLI::App& command);

}  // namespace hive::hivectl
