#pragma once

#include <CLI/CLI.hpp>

#include "apps/hivectl/session.hpp"

namespace hive::hivectl {

void add_apply_command(CLI::App& app, session& context);

}  // namespace hive::hivectl
