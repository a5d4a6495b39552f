#pragma once

#include <string>

#include "base/ids.hpp"
#include "core/tables/table.hpp"
#include "hive/v1/api.pb.h"

/// What `explain` says about the messages that functions send.
namespace hive::core {

/// The task that has the request of this open ask now.
task_id asked_task(const table_reader& tables, const v1::JournalEntry& ask);

/// "A -> B -> A" if the suspended task waits for itself through asks and calls; otherwise empty. Looks at no more than
/// 10,000 entries.
std::string find_wait_cycle(const table_reader& tables, task_id id);

/// Describes the task of a delayed message. Does nothing for any other.
void explain_delayed_message(const v1::TaskStatus& status, v1::ExplainTaskResponse& answer);

}  // namespace hive::core
