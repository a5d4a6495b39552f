#pragma once

#include "core/tables/table.hpp"
#include "hive/v1/api.pb.h"

/// The versions of the workers' code. O(workers + tasks that workers with a version hold).
namespace hive::core {

v1::ListWorkerVersionsResponse list_worker_versions(const table_reader& tables);

/// Sets `workers` and `held_tasks`.
void count_version_workers(const table_reader& tables, v1::WorkerVersion& version);

}  // namespace hive::core
