#include "apps/hive-worker/background_processes.hpp"

#include <algorithm>

#include "apps/hive-worker/step_warning.hpp"
#include "base/worker_features.hpp"

namespace hive::apps {

bool awaits_background(const task_context& task) {
  return std::ranges::count(task.spec().worker_features(), worker_feature::background_wait) != 0;
}

void warn_of_killed_background(task_context& task, const executor::process_outcome& process, task_outcome& success) {
  const bool keeps_work = !task.spec().outputs().empty() || task.spec().has_cache();
  if (!keeps_work || !process.has_killed_background) return;
  warn_of(task, success, "background processes were killed when the command ended, so its outputs may be incomplete");
}

void report_wait(task_context& task, const std::string& process) {
  const std::string text = "the command has ended, and the step waits for its background process " + process;
  task.log(v1::TaskLogChunk::STREAM_STDERR, "[hive: " + text + "]\n");
  task.progress(0, text);
}

}  // namespace hive::apps
