#include "apps/executor/resources/gpus.hpp"

#include <fcntl.h>
#include <poll.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <csignal>
#include <cstdlib>
#include <optional>
#include <sstream>

#include "apps/executor/resources/slurm.hpp"
#include "apps/executor/resources/system_files.hpp"
#include "base/file_io.hpp"
#include "base/mig_slices.hpp"

namespace hive::executor {
namespace {

namespace fs = std::filesystem;
using item_list = std::vector<std::string>;

constexpr int tool_patience_ms = 20'000;
constexpr std::size_t tool_output_bytes_max = 1U << 20U;

/// A container or a batch job sees all GPUs in /proc and /sys, but may open only its own.
bool may_use(const fs::path& device) { return ::access(device.c_str(), R_OK | W_OK) == 0; }

/// The output of `nvidia-smi -L`; empty if the program is missing or hangs. It fails if one GPU is lost, but still
/// lists the others.
std::string list_nvidia_gpus() {
  std::array<int, 2> ends{};
  if (::pipe2(ends.data(), O_CLOEXEC) != 0) return {};
  const unique_fd reading{ends[0]};
  unique_fd writing{ends[1]};
  posix_spawn_file_actions_t actions;
  ::posix_spawn_file_actions_init(&actions);
  ::posix_spawn_file_actions_adddup2(&actions, writing.get(), STDOUT_FILENO);
  ::posix_spawn_file_actions_addopen(&actions, STDERR_FILENO, "/dev/null", O_WRONLY, 0);
  std::string program = "nvidia-smi";
  std::string option = "-L";
  const std::array<char*, 3> arguments{program.data(), option.data(), nullptr};
  pid_t pid = 0;
  const int refused = ::posix_spawnp(&pid, program.c_str(), &actions, nullptr, arguments.data(), environ);
  ::posix_spawn_file_actions_destroy(&actions);
  if (refused != 0) return {};
  writing.reset();
  std::string output;
  std::array<char, 4'096> buffer{};
  pollfd waiting{reading.get(), POLLIN, 0};
  while (output.size() < tool_output_bytes_max && ::poll(&waiting, 1, tool_patience_ms) > 0) {
    const ssize_t count = ::read(reading.get(), buffer.data(), buffer.size());
    if (count <= 0) {
      ::waitpid(pid, nullptr, 0);
      return output;
    }
    output.append(buffer.data(), static_cast<std::size_t>(count));
  }
  ::kill(pid, SIGKILL);  // not waited for: it may be stuck in the driver
  return {};
}

/// Not set if the program gives no answer about the GPUs.
std::optional<gpu_list> nvidia_by_tool() {
  constexpr std::string_view mark = "(UUID: ";
  const std::string listing = list_nvidia_gpus();
  std::istringstream lines{listing};
  gpu_list gpus;
  for (std::string line; std::getline(lines, line);) {
    if (line.find("the device handle for") != std::string::npos) gpus.push_back({std::string{lost_gpu}});
    const std::size_t at = line.find(mark);
    const std::size_t end = line.find(')', at);
    if (end == std::string::npos) continue;
    const std::string uuid = line.substr(at + mark.size(), end - at - mark.size());
    // Integrated GPUs have UUIDs of another form.
    if (line.starts_with("GPU ")) gpus.push_back({uuid.starts_with("GPU-") ? uuid : std::to_string(gpus.size())});
    if (is_mig_slice(uuid) && !gpus.empty()) gpus.back().push_back(uuid);
  }
  return gpus.empty() && !listing.starts_with("No devices") ? std::nullopt : std::optional{gpus};
}

gpu_list nvidia_by_driver(const fs::path& root) {
  gpu_list gpus;
  for (const fs::path& gpu : sorted_entries(root / "proc/driver/nvidia/gpus")) {
    const std::string about = read_whole_file(gpu / "information");
    if (!may_use(root / ("dev/nvidia" + find_system_value(about, "Device Minor:")))) continue;
    if (find_system_value(about, "GPU Excluded:") == "Yes" || find_system_value(about, "Blacklisted:") == "Yes")
      continue;
    const std::string uuid = find_system_value(about, "GPU UUID:");  // question marks until the GPU is first used
    gpus.push_back({!uuid.empty() && uuid.find('?') == std::string::npos ? uuid : std::to_string(gpus.size())});
  }
  return gpus;
}

gpu_list amd_by_driver(const fs::path& root) {
  gpu_list gpus;
  if (!may_use(root / "dev/kfd")) return gpus;
  for (const fs::path& node : sorted_entries(root / "sys/class/kfd/kfd/topology/nodes")) {
    const std::string about = read_whole_file(node / "properties");
    if (leading_number(find_system_value(about, "simd_count ")) != 0 &&
        may_use(root / ("dev/dri/renderD" + find_system_value(about, "drm_render_minor "))))
      gpus.push_back({std::to_string(gpus.size())});
  }
  return gpus;
}

/// Applies a list of indices and UUIDs, as a batch system sets it. The first invalid entry ends the list.
gpu_list narrowed(const gpu_list& gpus, const char* visible) {
  if (visible == nullptr || gpus.empty()) return gpus;
  gpu_list chosen;
  std::istringstream list{visible};
  for (std::string entry; std::getline(list, entry, ',');) {
    std::string word;
    std::istringstream{entry} >> word;
    const bool is_index = !word.empty() && word.find_first_not_of("0123456789") == std::string::npos;
    if (is_index ? leading_number(word) >= gpus.size() : !word.starts_with("GPU-") && !is_mig_slice(word)) break;
    const auto named = std::ranges::find_if(gpus, [&word](const item_list& one) { return one[0].starts_with(word); });
    const item_list gpu = is_index ? gpus[leading_number(word)] : named == gpus.end() ? item_list{word} : *named;
    if (std::ranges::find(chosen, gpu) == chosen.end()) chosen.push_back(gpu);
  }
  return chosen;
}

/// The list that applies to a vendor whose variable is not set; null for all GPUs. Slurm unsets the variables for a job
/// without GPUs, and can be configured to set none.
const char* default_gpu_list(const std::optional<slurm_allocation>& job, bool has_variable, const gpu_list& gpus) {
  if (!job) return nullptr;
  if (has_variable || job->gpus == 0) return "";
  // A cgroup that hides the other GPUs also renumbers the job's.
  return gpus.size() <= job->gpus ? nullptr : job->gpu_indexes.c_str();
}

item_list offered_gpus(const gpu_list& nvidia, const gpu_list& amd) {
  const auto job = find_slurm_allocation();
  const char* for_cuda = std::getenv("CUDA_VISIBLE_DEVICES");
  const char* for_amd = std::getenv("ROCR_VISIBLE_DEVICES");
  const char* for_hip = std::getenv("HIP_VISIBLE_DEVICES");
  if (for_hip == nullptr && nvidia.empty()) for_hip = for_cuda;
  if (for_amd == nullptr) for_amd = for_hip;
  // HIP's list selects from the GPUs that ROCR's has left. But batch systems give both the same list, meant once.
  if (for_hip != nullptr && std::string_view{for_hip} == for_amd) for_hip = nullptr;
  const bool has_variable = for_cuda != nullptr || for_amd != nullptr;
  if (for_cuda == nullptr) for_cuda = default_gpu_list(job, has_variable, nvidia);
  if (for_amd == nullptr) for_amd = default_gpu_list(job, has_variable, amd);
  item_list items;
  for (const item_list& gpu : narrowed(nvidia, for_cuda))
    items.insert(items.end(), gpu.begin() + (gpu.size() > 1 ? 1 : 0), gpu.end());
  std::erase(items, lost_gpu);
  // The node assigns the first free items, and only whole cards work together.
  std::stable_partition(items.begin(), items.end(), [](const std::string& item) { return !is_mig_slice(item); });
  if (job && !items.empty()) return items;  // Slurm's list for AMD names the same GPUs again
  for (const item_list& gpu : narrowed(narrowed(amd, for_amd), for_hip))
    items.push_back(std::string{amd_prefix} + gpu[0]);
  return items;
}

}  // namespace

machine_gpus find_gpus(const fs::path& root) {
  const auto exists = [&root](const char* device) { return ::access((root / device).c_str(), F_OK) == 0; };
  const auto listed = exists("dev/nvidiactl") || exists("dev/dxg") ? nvidia_by_tool() : std::nullopt;
  const gpu_list nvidia = listed ? *listed : nvidia_by_driver(root);
  const gpu_list amd = amd_by_driver(root);
  const bool has_nvidia = !nvidia.empty() || !sorted_entries(root / "proc/driver/nvidia/gpus").empty();
  return {nvidia, has_nvidia, !amd.empty(), offered_gpus(nvidia, amd)};
}

}  // namespace hive::executor
