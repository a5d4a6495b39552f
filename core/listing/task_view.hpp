#pragma once

#include <cstdint>

#include "core/tables/table.hpp"
#include "hive/v1/task.pb.h"

/// A task as clients see it.
namespace hive::core::views {

/// Sets what the task's plan or array says of it: its step name, its item, or the counts of its items.
void describe_part(const table_reader& tables, std::uint64_t id, const v1::TaskStatus& status, v1::Task& task);

/// The task with this spec and status, its revision, and its result if `with_result`.
v1::Task make_task_view(const table_reader& tables, std::uint64_t id, v1::TaskSpec spec, v1::TaskStatus status,
                        bool with_result);

}  // namespace hive::core::views
