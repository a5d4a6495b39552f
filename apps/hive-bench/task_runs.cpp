#include "apps/hive-bench/task_runs.hpp"

#include <algorithm>
#include <fstream>
#include <stdexcept>
#include <string>

namespace hive::bench {

void task_runs::add(std::uint64_t index, std::int64_t latency_ns, bool is_success) {
  constexpr std::uint32_t latency_us_max = (1U << 28) - 1;
  if (index >= tasks_max) throw std::runtime_error("a run can have at most " + std::to_string(tasks_max) + " tasks");
  if (index >= tasks_.size()) tasks_.resize(index + 1);
  record& task = tasks_[index];
  if (task.has_started == 0) {
    const auto latency_us = std::clamp<std::int64_t>(latency_ns / 1'000, 0, latency_us_max);
    task.latency_us = static_cast<std::uint32_t>(latency_us) & latency_us_max;
    task.has_started = 1;
  }
  if (is_success) {
    task.has_succeeded_again = task.has_succeeded;
    task.has_succeeded = 1;
  } else {
    task.has_failed = 1;
  }
}

std::uint64_t task_runs::retried_count() const {
  return static_cast<std::uint64_t>(
      std::count_if(tasks_.begin(), tasks_.end(), [](const record& task) { return task.has_failed != 0; }));
}

latency_histogram task_runs::latencies(std::uint64_t first, std::uint64_t end) const {
  latency_histogram samples;
  for (auto index = first; index < std::min<std::uint64_t>(end, tasks_.size()); ++index) {
    if (tasks_[index].has_started != 0) samples.add(std::int64_t{tasks_[index].latency_us} * 1'000);
  }
  return samples;
}

void task_runs::check_each_succeeded_once(std::uint64_t count) const {
  const auto which = [&](std::uint64_t index) {
    return "task " + std::to_string(index + 1) + " of " + std::to_string(count);
  };
  if (tasks_.size() > count) throw std::runtime_error("WRONG: " + which(tasks_.size() - 1) + " ran, but was not sent");
  for (std::uint64_t index = 0; index < count; ++index) {
    if (index >= tasks_.size() || tasks_[index].has_succeeded == 0)
      throw std::runtime_error("LOST: " + which(index) + " was acknowledged, but never succeeded");
    if (tasks_[index].has_succeeded_again != 0)
      throw std::runtime_error("DOUBLED: " + which(index) + " succeeded more than once");
  }
}

void task_runs::save(const std::filesystem::path& file) const {
  std::ofstream out{file, std::ios::binary};
  for (const record& task : tasks_) out.write(reinterpret_cast<const char*>(&task), sizeof task);
  if (!out.flush()) throw std::runtime_error("cannot write " + file.string());
}

task_runs task_runs::load(const std::filesystem::path& file) {
  std::ifstream in{file, std::ios::binary};
  if (!in) throw std::runtime_error("cannot read " + file.string());
  task_runs made;
  for (record task; in.read(reinterpret_cast<char*>(&task), sizeof task);) made.tasks_.push_back(task);
  return made;
}

}  // namespace hive::bench
