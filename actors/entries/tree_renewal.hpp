#pragma once

#include <cstdint>
#include <vector>

#include "core/tables/table.hpp"
#include "hive/v1/command.pb.h"

namespace hive {

/// For the leader at rules level 20, whose ticks delete files that stored values still name. Returns the commands to
/// execute before `tick`, so that it deletes no tree: each adds a tree again, which renews its hold for `hold_ms`, but
/// for at most an hour. Members of release 1.1.0 apply them like any upload. Lowers the tick's limit if one entry has
/// no room for all of them.
std::vector<v1::Command> renew_due_trees(const core::table_reader& tables, v1::Tick& tick, std::int64_t now_unix_ms,
                                         std::int64_t hold_ms);

}  // namespace hive
