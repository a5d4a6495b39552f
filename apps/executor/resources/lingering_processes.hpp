#pragma once

#include <sys/types.h>

#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "base/file_io.hpp"
#include "hive/v1/resource.pb.h"

namespace hive::executor {

/// Processes that have outlived their task although they were killed, such as one that hangs in a GPU driver. Each
/// keeps the devices and cores of its task until it has exited. Thread-safe.
class lingering_processes {
 public:
  /// Does nothing if the process has exited already, or if the grant has no devices or cores.
  void add(pid_t pid, const v1::ResourceGrant& grant);
  /// Says which process still uses an item of `grant`, if one does.
  [[nodiscard]] std::optional<std::string> find_conflict(const v1::ResourceGrant& grant);

 private:
  struct process {
    pid_t pid = 0;
    unique_fd handle;  // becomes readable when the process has exited
    std::vector<std::string> items;
  };

  std::mutex mutex_;
  std::vector<process> processes_;  // at most one for each task that can hold an item at a time
};

}  // namespace hive::executor
