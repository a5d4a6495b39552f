#pragma once

#include <string>

#include "apps/executor/process_outcome.hpp"
#include "client/worker.hpp"

namespace hive::apps {

/// Whether the task lasts until the processes that its command leaves running have ended, as a step does.
bool awaits_background(const task_context& task);

/// Names a process that the task waits for in its log and, because the log may be full, in its progress.
void report_wait(task_context& task, const std::string& process);

/// Warns of a successful task with outputs or a cache, if processes that it had left running were killed.
void warn_of_killed_background(task_context& task, const executor::process_outcome& process, task_outcome& success);

}  // namespace hive::apps
