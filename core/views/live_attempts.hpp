#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "core/tables/table.hpp"

namespace hive::core {

/// The number of tasks that wait for a retry, by type. O(types).
std::map<std::string, std::uint64_t> count_retrying_tasks(const table_reader& tables);

/// The attempts that run on workers.
struct attempt_starts {
  std::map<std::string, std::vector<std::int64_t>> by_type;  // when they started
  std::set<std::string> with_timeouts;                       // the types whose attempts all have a run or total timeout
};

/// Reads at most `leases_max` tasks, those of the newest workers first.
attempt_starts read_attempt_starts(const table_reader& tables, std::uint64_t leases_max = 5'000);

}  // namespace hive::core
