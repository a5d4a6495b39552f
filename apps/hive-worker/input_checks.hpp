#pragma once

#include <string>

#include "client/worker.hpp"

/// The worker's part in a plan with external inputs.
namespace hive::apps {

/// Runs a task whose payload is a list of inputs. It fails if one cannot be read, or differs from the fingerprint that
/// the list has for it.
task_outcome take_fingerprints(task_context& task);

/// Fails a cached command if one of its inputs has changed. If that is uncertain, marks its result, so that the cache
/// reuses neither it nor the steps after it. An uncached command is only marked: its job may be to move the input.
task_outcome with_checked_inputs(task_context& task, task_outcome outcome);

/// Returns a warning if the command names an existing file that its cache key does not cover; otherwise an empty text.
std::string warn_of_undeclared_file(const task_context& task);

}  // namespace hive::apps
