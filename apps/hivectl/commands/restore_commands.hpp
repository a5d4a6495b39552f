#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "apps/hivectl/commands/restore.hpp"
#include "core/tables/table.hpp"
#include "hive/v1/command.pb.h"

namespace hive::hivectl {

/// The commands that a restore applies to the backup in `tables`, with the time of the restore. They give the file
/// store its `mark` (if that is not empty), pause the data if asked, and take back the attempts that cannot continue.
///
/// The last are reports. One may be refused, because the end of one task can end another.
std::vector<v1::Command> restore_commands(const core::table_reader& tables, const restored_store& facts,
                                          const std::string& mark, bool is_paused, std::int64_t now_unix_ms);

}  // namespace hive::hivectl
