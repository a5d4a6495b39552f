#pragma once

#include <cstdint>
#include <functional>

#include "core/tables/table.hpp"
#include "hive/v1/task.pb.h"

namespace hive::core {

/// Is told of `count` tasks or items like `spec`, and returns how many of them count. `status` is empty for a task that
/// a schedule has yet to create.
using due_task_visitor =
    std::function<std::uint64_t(const v1::TaskSpec& spec, const v1::TaskStatus& status, std::uint64_t count)>;

/// Visits the tasks that become ready by `until_unix_ms`: after a delay, a backoff or a durable function's sleep, or as
/// the next run of a schedule. Of a plan, these are the steps that need nothing and have no condition. Returns the sum
/// of the visitor's results. The work is bounded, so later ones may be left out.
std::uint64_t count_due_tasks(const table_reader& tables, std::int64_t until_unix_ms, const due_task_visitor& visit);

}  // namespace hive::core
