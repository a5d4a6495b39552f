#pragma once

#include "core/checker/check_run.hpp"

namespace hive::core::views {

/// Checks a task that runs a sub-plan or waits for a signal; any other passes.
void check_sub_plan_task(check_run& run, std::uint64_t id, const v1::TaskStatus& status);

}  // namespace hive::core::views
