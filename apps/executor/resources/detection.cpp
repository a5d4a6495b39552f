#include "apps/executor/resources/detection.hpp"

#include <fcntl.h>
#include <poll.h>
#include <sched.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <csignal>
#include <cstdint>
#include <cstdlib>
#include <limits>
#include <optional>
#include <sstream>
#include <string_view>

#include "apps/executor/resources/system_files.hpp"
#include "base/file_io.hpp"
#include "base/resources.hpp"
#include "base/text.hpp"

namespace hive::executor {
namespace {

namespace fs = std::filesystem;
using item_list = std::vector<std::string>;
/// Of each GPU its name, followed by those of its MIG devices.
using gpu_list = std::vector<item_list>;

constexpr int tool_patience_ms = 20'000;
constexpr std::size_t tool_output_bytes_max = 1U << 20U;
/// The name of a GPU that has an index, but cannot be used.
constexpr std::string_view lost_gpu = "lost";

std::string list_text(const item_list& items) { return "[" + join(items, ",") + "]"; }

/// A container or a batch job sees all GPUs in /proc and /sys, but may open only its own.
bool may_use(const fs::path& device) { return ::access(device.c_str(), R_OK | W_OK) == 0; }

item_list allowed_cores() {
  std::array<cpu_set_t, 4> mask{};  // as many cores as a pool can have
  ::sched_getaffinity(0, sizeof mask, mask.data());
  item_list cores;
  for (std::size_t core = 0; core < mask.size() * CPU_SETSIZE; ++core) {
    if (CPU_ISSET_S(core, sizeof mask, mask.data())) cores.push_back(std::to_string(core));
  }
  return cores;
}

/// A CPU quota names no cores, so the pool is then a sum and processes are not pinned.
std::string detect_cpus(const fs::path& root) {
  const item_list cores = allowed_cores();
  const std::uint64_t quota = cpu_quota(root);
  return quota < cores.size() * whole_resource ? amount_text(quota) : list_text(cores);
}

std::uint64_t detect_memory(const fs::path& root) {
  std::uint64_t bytes = leading_number(find_system_value(read_whole_file(root / "proc/meminfo"), "MemTotal:")) << 10U;
  for (const fs::path& group : own_cgroups(root, "memory")) {
    for (const char* const name : {"memory.max", "memory.limit_in_bytes"}) {
      if (const auto limit = leading_number(read_whole_file(group / name)); limit != 0) bytes = std::min(bytes, limit);
    }
  }
  return bytes;
}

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
    if (uuid.starts_with("MIG-") && !gpus.empty()) gpus.back().push_back(uuid);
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
    if (is_index ? leading_number(word) >= gpus.size() : !word.starts_with("GPU-") && !word.starts_with("MIG-")) break;
    const auto named = std::ranges::find_if(gpus, [&word](const item_list& one) { return one[0].starts_with(word); });
    const item_list gpu = is_index ? gpus[leading_number(word)] : named == gpus.end() ? item_list{word} : *named;
    if (std::ranges::find(chosen, gpu) == chosen.end()) chosen.push_back(gpu);
  }
  return chosen;
}

item_list detect_gpus(const fs::path& root) {
  const auto exists = [&root](const char* device) { return ::access((root / device).c_str(), F_OK) == 0; };
  const auto listed = exists("dev/nvidiactl") || exists("dev/dxg") ? nvidia_by_tool() : std::nullopt;
  const gpu_list nvidia = listed ? *listed : nvidia_by_driver(root);
  const char* const for_cuda = std::getenv("CUDA_VISIBLE_DEVICES");
  // Batch systems give all these variables the same value, so only the first that is set applies.
  const char* for_amd = std::getenv("ROCR_VISIBLE_DEVICES");
  if (for_amd == nullptr) for_amd = std::getenv("HIP_VISIBLE_DEVICES");
  if (for_amd == nullptr && nvidia.empty()) for_amd = for_cuda;
  item_list items;
  for (const item_list& gpu : narrowed(nvidia, for_cuda))
    items.insert(items.end(), gpu.begin() + (gpu.size() > 1 ? 1 : 0), gpu.end());
  std::erase(items, lost_gpu);
  for (const item_list& gpu : narrowed(amd_by_driver(root), for_amd)) items.push_back("amd:" + gpu[0]);
  return items;
}

}  // namespace

std::uint32_t count_allowed_cores() { return static_cast<std::uint32_t>(allowed_cores().size()); }

std::uint64_t cpu_quota(const fs::path& root) {
  std::uint64_t allowed = std::numeric_limits<std::uint64_t>::max();
  for (const fs::path& group : own_cgroups(root, "cpu")) {
    std::istringstream words{read_whole_file(group / "cpu.max") + " " + read_whole_file(group / "cpu.cfs_quota_us") +
                             " " + read_whole_file(group / "cpu.cfs_period_us")};
    std::string quota;
    std::string period;
    words >> quota >> period;
    const std::uint64_t quota_us = leading_number(quota);
    const std::uint64_t period_us = leading_number(period);
    if (quota_us != 0 && period_us != 0) allowed = std::min(allowed, quota_us * whole_resource / period_us);
  }
  return allowed;
}

result<std::map<std::string, std::string>> detect_resources(const fs::path& root,
                                                            const std::vector<std::string>& overrides) {
  std::map<std::string, std::string> pools{{"cpus", detect_cpus(root)}};
  if (const std::uint64_t bytes = detect_memory(root); bytes != 0) pools["memory"] = std::to_string(bytes);
  if (const item_list gpus = detect_gpus(root); !gpus.empty()) pools["gpus"] = list_text(gpus);
  for (const std::string& text : overrides) {
    const std::size_t equals = text.find('=');
    if (equals == std::string::npos)
      return error{errc::invalid_argument, "a resource is NAME=AMOUNT or NAME=[ITEMS], not '" + text + "'", {}};
    pools[text.substr(0, equals)] = text.substr(equals + 1);
  }
  label_pairs offered;
  for (const auto& [name, pool] : pools) {
    v1::Label& one = *offered.Add();
    one.set_key(name);
    one.set_value(pool);
  }
  const auto parsed = parse_pools(offered);
  if (!parsed) {
    const error& failure = parsed.failure();
    return error{failure.code, (failure.field.empty() ? "" : failure.field + " ") + failure.message, {}};
  }
  std::erase_if(pools, [&parsed](const auto& pool) { return !parsed->contains(pool.first); });
  return pools;
}

}  // namespace hive::executor
