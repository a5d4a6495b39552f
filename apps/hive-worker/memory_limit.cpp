#include "apps/hive-worker/memory_limit.hpp"

#include <atomic>
#include <csignal>
#include <utility>

#include <spdlog/logger.h>

#include "config/logging.hpp"

namespace hive::apps {

std::unique_ptr<executor::memory_group> limit_memory(task_context& task, executor::memory_groups* groups,
                                                     std::uint64_t bytes) {
  if (bytes == 0) return nullptr;
  std::string why = "the worker has no cgroup of its own; see hive-worker --cgroup";
  if (groups != nullptr) {
    auto group = groups->create(bytes);
    if (group) return std::move(*group);
    why = group.failure().message;
  }
  task.log(v1::TaskLogChunk::STREAM_STDERR, "[hive: warning: the memory request is not enforced: " + why + "]\n");
  static std::atomic<bool> has_warned{false};
  if (!has_warned.exchange(true)) config::logger("worker")->warn("memory requests are not enforced: {}", why);
  return nullptr;
}

task_failure out_of_memory(executor::process_outcome outcome, std::string message) {
  // Cgroup v2 kills all processes of a task, but v1 only the largest. The others then exit with a code that means
  // nothing, and that an exit rule must not act on. Only a shell's code for a killed child is true.
  constexpr int child_was_killed = 128 + SIGKILL;
  if (outcome.exit_code >= 0 && outcome.exit_code != child_was_killed) {
    outcome.exit_code = -1;
    outcome.signal = SIGKILL;
  }
  return {std::move(message), true, executor::to_json(outcome), executor::process_result_type};
}

}  // namespace hive::apps
