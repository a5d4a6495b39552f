#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "core/tables/table.hpp"

namespace hive::core {

struct retrying_tasks {
  std::map<std::string, std::uint64_t> by_type;
  bool is_partial = false;  // there were more scheduled tasks than the count looks at
};

/// Counts the tasks that wait for a retry on a worker, among the newest `scheduled_max` scheduled tasks.
retrying_tasks count_retrying_tasks(const table_reader& tables, std::uint64_t scheduled_max = 20'000);

}  // namespace hive::core
