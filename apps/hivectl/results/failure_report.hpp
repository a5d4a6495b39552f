#pragma once

#include "client/client.hpp"

namespace hive::hivectl {

/// For a plan or an array that has failed, prints the step or item that failed first, at any depth, and the commands
/// to use next. Prints to stderr, and nothing for any other task.
void report_first_failure(client& connection, task_id id);

/// Warns on stderr of the failed items of a finished plan and its sub-plans, because its outputs lack their results.
void report_failed_items(client& connection, const v1::Plan& plan);

}  // namespace hive::hivectl
