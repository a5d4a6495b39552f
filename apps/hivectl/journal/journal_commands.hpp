#pragma once

#include "apps/hivectl/session.hpp"

namespace hive::hivectl {

/// Adds journal, signal, approve and rerun to the `task` command.
void add_journal_commands(CLI::App& tasks, session& context);

}  // namespace hive::hivectl
