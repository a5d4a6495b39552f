#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/result.hpp"
#include "core/tables/table.hpp"
#include "persistence/offline/row_repair.hpp"

namespace hive::hivectl {

/// What had to go with the damaged rows.
struct repair_losses {
  std::vector<std::string> tasks;  // ids of tasks, arrays and plans
  std::vector<std::string> schedules;
  std::vector<std::string> definitions;
  std::vector<std::string> rows;        // those that belonged to none of these
  std::uint64_t events_before_seq = 0;  // 0: no event was purged
};

/// Those of the erased `rows` that the redo log has not written again. data_loss if the node cannot do without one.
result<std::vector<persistence::damaged_row>> find_lost_rows(const core::table_reader& tables,
                                                             std::vector<persistence::damaged_row> rows);

/// Makes a single node's tables consistent after `rows` were erased from them, by removing what those belonged to.
/// data_loss: no safe way was found, and the transaction must be given up. Throws core::table_error.
result<repair_losses> remove_owners(core::table_transaction& tables, std::vector<persistence::damaged_row> rows);

/// Runs the checker. data_loss lists the first violations.
result<void> require_consistent(const core::table_reader& tables);

}  // namespace hive::hivectl
