#pragma once

#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "apps/executor/resources/gpus.hpp"
#include "base/result.hpp"
#include "hive/v1/task.pb.h"

namespace hive::executor {

struct gpu_options {
  bool uses_cuda_indexes = false;
  bool combines_mig_slices = false;
};

/// Turns the items of a worker's pool `gpus` into devices for its tasks. Thread-safe.
/// python/src/hive_orchestration/resources/gpu_assignment.py does the same.
class gpu_assignment {
 public:
  /// `pool` is as the worker offers it. Fails if the options ask for indexes, and a GPU has no reliable one.
  static result<gpu_assignment> create(const machine_gpus& machine, const std::string& pool, gpu_options options);

  /// The environment variables that show a process these items, and hide all other GPUs.
  [[nodiscard]] std::vector<std::pair<std::string, std::string>> variables(const v1::ResourceShare& share) const;
  /// Whether the worker declares worker_feature::lone_mig_slices.
  [[nodiscard]] bool has_lone_slices() const { return has_lone_slices_; }

 private:
  [[nodiscard]] std::optional<std::string> amd_device_of(const std::string& item) const;

  std::map<std::string, std::string> indexes_;  // by UUID
  bool has_lone_slices_ = false;                // it has MIG slices that a task can only get alone
  bool has_nvidia_ = false;
  bool is_amd_implied_ = false;  // items without the prefix are AMD's too
};

}  // namespace hive::executor
