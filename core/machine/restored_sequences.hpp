#pragma once

#include <cstdint>
#include <string>

#include "base/ids.hpp"
#include "core/tables/table.hpp"
#include "hive/v1/command.pb.h"

namespace hive::core {

/// Moves the sequences of task ids, worker ids and event numbers in restored or recovered data past those that
/// outsiders may know from the original node, or from an earlier restore. Call it while no machine has these tables
/// loaded.
///
/// Nothing tells how far those nodes got, so the new values follow from the time of the restore: they grow faster than
/// a node uses numbers on average. Each restore therefore starts beyond all earlier ones, from whichever backup.
void skip_used_sequences(table_transaction& tables, std::int64_t now_unix_ms);

/// The command that takes an attempt back from its worker, without counting it against the task.
v1::Command return_of_lease(worker_id worker, task_id id, const v1::TaskStatus& status, const std::string& why);

}  // namespace hive::core
