#pragma once

#include <cstdint>
#include <deque>
#include <filesystem>

#include "apps/hive-bench/latency_histogram.hpp"

namespace hive::bench {

/// What a worker saw of each task of a run, by the task's index: when it first started, and how often it failed and
/// succeeded. Takes four bytes per task. Failures are std::runtime_error. Not thread-safe.
class task_runs {
 public:
  static constexpr std::uint64_t tasks_max = 250'000'000;

  /// Notes one attempt. Only the latency of a task's first attempt is kept, in whole microseconds and up to 268 s.
  void add(std::uint64_t index, std::int64_t latency_ns, bool is_success);

  [[nodiscard]] bool is_empty() const { return tasks_.empty(); }
  /// The number of tasks that have failed at least once.
  [[nodiscard]] std::uint64_t retried_count() const;
  /// The latencies of the tasks from `first` up to, but not including, `end`.
  [[nodiscard]] latency_histogram latencies(std::uint64_t first, std::uint64_t end) const;
  /// Throws unless the tasks 0 to `count` - 1 have each succeeded exactly once, and no other task has run.
  void check_each_succeeded_once(std::uint64_t count) const;

  /// For handing over between the processes of one run: same program, same machine.
  void save(const std::filesystem::path& file) const;
  static task_runs load(const std::filesystem::path& file);

 private:
  struct record {
    std::uint32_t latency_us : 28 = 0;
    std::uint32_t has_started : 1 = 0;
    std::uint32_t has_failed : 1 = 0;
    std::uint32_t has_succeeded : 1 = 0;
    std::uint32_t has_succeeded_again : 1 = 0;
  };

  std::deque<record> tasks_;  // a vector would pause the worker whenever it grows
};

}  // namespace hive::bench
