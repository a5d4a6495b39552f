#include "base/worker_features.hpp"

#include <algorithm>
#include <array>

namespace hive {
namespace {

struct described_feature {
  std::string_view name;
  std::string_view words;
};

constexpr std::array described_features{
    described_feature{worker_feature::background_wait, "waiting for background processes"},
    described_feature{worker_feature::external_inputs, "external inputs"},
    described_feature{worker_feature::folder_parts, "folders of over 10,000 paths or 100 GiB"},
    described_feature{worker_feature::guarded_inputs, "private copies of external inputs, and foreach over them"},
    described_feature{worker_feature::guarded_steps, "the commands of plans"},
    described_feature{worker_feature::memory_limits, "memory limits"},
    described_feature{worker_feature::output_globs, "globs in outputs"},
};

bool reads_folder_parts(const v1::TaskSpec& spec) {
  return std::ranges::any_of(spec.files(), [](const v1::FileRef& file) { return file.has_parts(); }) ||
         std::ranges::any_of(spec.input_files(), [](const v1::FileInput& input) { return input.file().has_parts(); });
}

}  // namespace

std::vector<std::string> needed_worker_features(const v1::TaskSpec& spec) {
  std::vector<std::string> names(spec.worker_features().begin(), spec.worker_features().end());
  if (reads_folder_parts(spec)) names.emplace_back(worker_feature::folder_parts);
  if (std::ranges::any_of(spec.outputs(), [](const v1::OutputSpec& output) { return output.is_glob(); }))
    names.emplace_back(worker_feature::output_globs);
  std::sort(names.begin(), names.end());
  names.erase(std::unique(names.begin(), names.end()), names.end());
  return names;
}

std::vector<std::string> known_worker_features() {
  std::vector<std::string> names;
  names.reserve(described_features.size());
  for (const described_feature& one : described_features) names.emplace_back(one.name);
  return names;
}

bool has_worker_feature(const v1::WorkerSpec& worker, std::string_view name) {
  return std::find(worker.features().begin(), worker.features().end(), name) != worker.features().end();
}

std::string describe_worker_feature(const std::string& name) {
  for (const described_feature& one : described_features) {
    if (one.name == name) return "support for " + std::string{one.words} + " (feature '" + name + "')";
  }
  return "feature '" + name + "'";
}

}  // namespace hive
