#pragma once

#include "base/ids.hpp"
#include "core/tables/table.hpp"
#include "hive/v1/api.pb.h"

/// What `explain` says about the messages that functions send.
namespace hive::core {

/// Names a cycle of asks and calls that the suspended task waits in or for.
void explain_wait_cycle(const table_reader& tables, task_id id, v1::ExplainTaskResponse& answer);

/// Describes the task of a delayed message. Does nothing for any other.
void explain_delayed_message(const v1::TaskStatus& status, v1::ExplainTaskResponse& answer);

}  // namespace hive::core
