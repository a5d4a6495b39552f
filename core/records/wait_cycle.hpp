#pragma once

#include <cstdint>
#include <vector>

#include "base/ids.hpp"
#include "core/records/journal_reader.hpp"

namespace hive::core {

/// A suspended task awaits another through this ask or call.
struct task_wait {
  task_id waiter;
  task_id awaited;
  v1::JournalEntry entry;
};

enum class cycle_kind : std::uint8_t {
  any,
  deadlock,  // no task on the way awaits anything else, or has a timeout
};

/// A cycle that this task waits in or for. Empty if there is none within 1,000 open entries.
std::vector<task_wait> find_wait_cycle(const table_reader& tables, task_id id, cycle_kind kind);

}  // namespace hive::core
