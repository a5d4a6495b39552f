#pragma once

#include "core/tables/table.hpp"
#include "core/validation/limits.hpp"
#include "hive/v1/schedule.pb.h"

// The defaults that a schedule's runs take when they are created.
namespace hive::core {

/// Fills in what the task's retry policy and timeouts leave open: from its queue first, and then from the node.
void take_run_defaults(const table_reader& tables, const core_limits& limits, v1::TaskSpec& task);

/// Copies the policies of `run`, which has all its defaults, to the schedule's `run_retry` and `run_timeouts`.
void set_run_policies(const v1::TaskSpec& run, v1::Schedule& schedule);

/// Sets those fields for a stored schedule, if its runs are tasks.
void add_run_policies(const table_reader& tables, const core_limits& limits, v1::Schedule& schedule);

}  // namespace hive::core
