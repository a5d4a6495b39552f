#pragma once

#include <condition_variable>
#include <cstddef>
#include <deque>
#include <functional>
#include <mutex>
#include <thread>
#include <vector>

namespace hive {

/// Threads for jobs that block, started as they are needed. Thread-safe.
class job_pool {
 public:
  /// By default the threads have a low priority, so that they take no core from those that dispatch tasks.
  job_pool(std::size_t threads_max, std::size_t weight_max, int niceness = 10)
      : threads_max_(threads_max), weight_max_(weight_max), niceness_(niceness) {}
  /// Runs the jobs that wait, and waits for all.
  ~job_pool();
  job_pool(const job_pool&) = delete;
  job_pool& operator=(const job_pool&) = delete;

  /// False if the jobs that wait or run would weigh more than the maximum. `job` must not throw.
  [[nodiscard]] bool add(std::size_t weight, std::function<void()> job);

 private:
  struct weighed_job {
    std::size_t weight;
    std::function<void()> run;
  };
  void work();

  const std::size_t threads_max_;
  const std::size_t weight_max_;
  const int niceness_;
  std::mutex mutex_;
  std::condition_variable changed_;
  std::deque<weighed_job> waiting_;
  std::size_t weight_ = 0;
  std::size_t unfinished_ = 0;
  bool is_stopping_ = false;
  std::vector<std::thread> threads_;
};

}  // namespace hive
