#pragma once

#include <filesystem>
#include <string>
#include <string_view>
#include <vector>

namespace hive::executor {

/// Of each GPU its name, followed by those of its MIG devices.
using gpu_list = std::vector<std::vector<std::string>>;

/// The name of a GPU that has an index, but cannot be used.
constexpr std::string_view lost_gpu = "lost";
/// Marks the items of a pool that are AMD's GPUs.
constexpr std::string_view amd_prefix = "amd:";

struct machine_gpus {
  gpu_list nvidia;          // those that this process can open, in the order of their PCI addresses
  bool has_nvidia = false;  // also if it can open none yet
  bool has_amd = false;
  std::vector<std::string> offered;  // what the environment leaves to this process: the items of the pool `gpus`
};

/// Reads /proc, /sys and /dev below `root`, and runs nvidia-smi if there is an NVIDIA driver.
/// python/src/hive_orchestration/resources/gpus.py does the same.
machine_gpus find_gpus(const std::filesystem::path& root);

}  // namespace hive::executor
