#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "apps/executor/process_outcome.hpp"
#include "apps/executor/resources/memory_groups.hpp"
#include "client/worker.hpp"

namespace hive::apps {

/// The cgroup that limits the task to `bytes`. Null if `bytes` is 0, or if there can be no limit: the task's log then
/// gets a warning, and so does the worker's log the first time. `groups` is null if the worker has no cgroup.
std::unique_ptr<executor::memory_group> limit_memory(task_context& task, executor::memory_groups* groups,
                                                     std::uint64_t bytes);

/// The failure of an attempt of which any process was killed for memory, whatever its exit code.
task_failure out_of_memory(executor::process_outcome outcome, std::string message);

}  // namespace hive::apps
