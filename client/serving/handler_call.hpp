#pragma once

#include <string>

#include "client/handlers.hpp"
#include "client/worker.hpp"

namespace hive {

/// Runs an app's handler for one attempt. For a deferred task, a task_output only means that the handler has returned.
task_outcome call_app_handler(const detail::handler_body& handler, task_context& running);

/// A result, with the files that it names.
task_output output_of(std::string json);

}  // namespace hive
