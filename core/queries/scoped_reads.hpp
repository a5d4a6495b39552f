#pragma once

#include <cstdint>
#include <optional>

#include <google/protobuf/message.h>

#include "base/result.hpp"
#include "core/tables/table.hpp"
#include "hive/v1/access.pb.h"
#include "hive/v1/task.pb.h"

/// What a caller with a scope may read.
namespace hive::core {

/// Refuses a request that names a task, plan, schedule, definition, worker or file which the caller may not read. A
/// read of one that does not exist is refused too, since it could be created before the read is answered. Lists, and
/// reads by key, keep to the scope themselves. The rules check changes again.
std::optional<error> check_scoped_request(const table_reader& tables, const v1::Caller& caller,
                                          const google::protobuf::Message& request);

/// permission_denied unless the task is in the caller's scope or, for a worker, held by one of its workers.
std::optional<error> check_task_read(const table_reader& tables, const v1::Caller& caller, std::uint64_t id,
                                     const v1::TaskStatus& status);

/// For a read by unique key, which has led to this task. Does not name it.
std::optional<error> check_read_by_key(const table_reader& tables, const v1::Caller& caller, std::uint64_t task);

}  // namespace hive::core
