#include "apps/executor/resources/gpu_assignment.hpp"

#include <algorithm>
#include <cstdint>
#include <string_view>

#include "base/mig_slices.hpp"
#include "base/text.hpp"

namespace hive::executor {
namespace {

bool is_number(std::string_view item) { return item.find_first_not_of("0123456789") == std::string_view::npos; }

/// A number, or a UUID as ROCm writes it.
bool is_rocm_name(std::string_view item) {
  constexpr std::string_view uuid_prefix = "GPU-";
  constexpr std::size_t uuid_digits = 16;
  if (!item.starts_with(uuid_prefix)) return is_number(item);
  item.remove_prefix(uuid_prefix.size());
  return item.size() == uuid_digits && parse_number<std::uint64_t>(item, 16).has_value();
}

/// With CUDA_DEVICE_ORDER=PCI_BUS_ID, CUDA numbers the GPUs that a process can open in the order of `gpus`. That does
/// not hold beside MIG slices, which each driver version counts differently, or beside a lost GPU.
result<std::string> cuda_index_of(const gpu_list& gpus, const std::string& item) {
  const auto refusal = [&item](const std::string& why) {
    return error{
        errc::invalid_argument, (is_number(item) ? "GPU " : "") + item + " has no reliable index, because " + why, {}};
  };
  if (gpus.size() == 1 && gpus[0].size() == 2 && (item == "0" || gpus[0][1].starts_with(item))) return std::string{"0"};
  std::vector<std::size_t> matches;
  for (std::size_t index = 0; index < gpus.size(); ++index) {
    if (gpus[index].size() > 1) return refusal("a GPU is in MIG mode; omit this option");
    if (gpus[index][0] == lost_gpu) return refusal("a GPU does not respond; reset it, or omit this option");
    if (gpus[index][0].starts_with(item)) matches.push_back(index);
  }
  if (is_number(item)) return item;
  if (matches.size() != 1) return refusal("it does not name one of the GPUs that nvidia-smi -L lists");
  return std::to_string(matches[0]);
}

}  // namespace

result<gpu_assignment> gpu_assignment::create(const machine_gpus& machine, const std::string& pool,
                                              gpu_options options) {
  gpu_assignment made;
  made.has_nvidia_ = machine.has_nvidia;
  made.is_amd_implied_ = machine.has_amd && !machine.has_nvidia && pool.find(amd_prefix) == std::string::npos;
  const bool is_list = pool.find('[') != std::string::npos;  // otherwise a number is an amount
  for (const std::string_view word : split_words(pool, "[], ")) {
    const std::string item{word};
    if (is_mig_slice(item) && !options.combines_mig_slices) made.has_lone_slices_ = true;
    const bool is_device = item.starts_with("GPU-") || is_mig_slice(item) || (is_number(item) && is_list);
    if (!options.uses_cuda_indexes || !is_device || made.amd_device_of(item)) continue;
    const auto index = cuda_index_of(machine.nvidia, item);
    if (!index) return index.failure();
    made.indexes_[item] = *index;
  }
  return made;
}

std::optional<std::string> gpu_assignment::amd_device_of(const std::string& item) const {
  if (item.starts_with(amd_prefix)) return item.substr(amd_prefix.size());
  return is_amd_implied_ && is_rocm_name(item) ? std::optional{item} : std::nullopt;
}

std::vector<std::pair<std::string, std::string>> gpu_assignment::variables(const v1::ResourceShare& share) const {
  std::vector<std::string> nvidia;
  std::vector<std::string> amd;
  std::vector<std::string> ordinals;
  for (const std::string& item : share.items()) {
    if (const auto device = amd_device_of(item)) {
      ordinals.push_back(std::to_string(amd.size()));
      amd.push_back(*device);
    } else {
      const auto index = indexes_.find(item);
      nvidia.push_back(index == indexes_.end() ? item : index->second);
    }
  }
  // AMD's runtimes apply the other variables to what ROCR_VISIBLE_DEVICES has left. CUDA would take those numbers for
  // its own GPUs.
  std::vector<std::pair<std::string, std::string>> made{
      {"ROCR_VISIBLE_DEVICES", join(amd, ",")},
      {"CUDA_VISIBLE_DEVICES", join(nvidia.empty() && !has_nvidia_ ? ordinals : nvidia, ",")}};
  if (!amd.empty()) {
    made.emplace_back("HIP_VISIBLE_DEVICES", join(ordinals, ","));
    made.emplace_back("GPU_DEVICE_ORDINAL", join(ordinals, ","));
  }
  if (!nvidia.empty()) made.emplace_back("CUDA_DEVICE_ORDER", "PCI_BUS_ID");
  return made;
}

}  // namespace hive::executor
