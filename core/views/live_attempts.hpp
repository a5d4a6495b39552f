#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "core/tables/table.hpp"

namespace hive::core {

/// The number of tasks that wait for a retry, by type. O(types).
std::map<std::string, std::uint64_t> count_retrying_tasks(const table_reader& tables);

/// When the attempts that run on workers started, by type. It reads at most `leases_max` tasks, those of the newest
/// workers first.
std::map<std::string, std::vector<std::int64_t>> read_attempt_starts(const table_reader& tables,
                                                                     std::uint64_t leases_max = 5'000);

}  // namespace hive::core
