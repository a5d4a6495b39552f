#include "apps/hive-worker/background_processes.hpp"

#include <algorithm>

#include "base/worker_features.hpp"

namespace hive::apps {

bool awaits_background(const task_context& task) {
  return std::ranges::count(task.spec().worker_features(), worker_feature::background_wait) != 0;
}

void warn_of_killed_background(task_context& task, const executor::process_outcome& outcome) {
  const bool keeps_work = !task.spec().outputs().empty() || task.spec().has_cache();
  if (!keeps_work || !outcome.has_killed_background || !executor::is_success(outcome)) return;
  const std::string hint = awaits_background(task) ? "" : "; a plan with 'strict: true' waits for them";
  task.log(v1::TaskLogChunk::STREAM_STDERR,
           "[hive: background processes were killed when the command ended, so its outputs may be incomplete" + hint +
               "]\n");
}

void report_wait(task_context& task, const std::string& process) {
  const std::string text = "the command has ended, and the step waits for its background process " + process;
  task.log(v1::TaskLogChunk::STREAM_STDERR, "[hive: " + text + "]\n");
  task.progress(0, text);
}

}  // namespace hive::apps
