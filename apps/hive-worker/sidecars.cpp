#include "apps/hive-worker/sidecars.hpp"

#include <cstdint>
#include <filesystem>
#include <map>
#include <set>
#include <system_error>
#include <utility>

#include "apps/hive-worker/path_state.hpp"

namespace hive::apps {
namespace {

struct sidecar_group {
  bool is_by_content = false;
  std::string hash;
};
using sidecar_groups = std::map<std::string, sidecar_group>;

/// The input files in one folder.
struct input_folder {
  sidecar_groups by_name;
  sidecar_groups by_stem;
};

/// The groups whose key, followed by a dot, begins the name.
std::vector<sidecar_group*> groups_extended_by(const std::string& name, sidecar_groups& groups) {
  std::vector<sidecar_group*> found;
  for (std::size_t dot = name.find('.'); dot != std::string::npos; dot = name.find('.', dot + 1)) {
    if (const auto group = groups.find(name.substr(0, dot)); group != groups.end()) found.push_back(&group->second);
  }
  return found;
}

void add_sidecar(const std::filesystem::path& path, sidecar_group& group, const std::stop_token& stop) {
  // A step that writes the same small index each time must not make every later run miss the cache.
  constexpr std::uintmax_t hashed_bytes_max = 1U << 20U;
  std::error_code no_file;
  const std::uintmax_t bytes = std::filesystem::file_size(path, no_file);
  if (no_file) return;
  const bool is_by_content = group.is_by_content || bytes <= hashed_bytes_max;
  const auto state = read_path_state(path.string(), is_by_content, stop);
  if (!state) return;  // no step can read it either
  group.hash = sha256_bytes(group.hash + path.filename().string() + (is_by_content ? state->content : state->metadata));
}

void add_sidecars_in(const std::filesystem::path& path, input_folder& folder, const std::stop_token& stop) {
  std::map<std::string, std::vector<sidecar_group*>> sorted;
  std::error_code failure;
  for (std::filesystem::directory_iterator at{path, failure}, end; !failure && at != end && !stop.stop_requested();
       at.increment(failure)) {
    const std::string name = at->path().filename().string();
    auto groups = groups_extended_by(name, folder.by_name);
    if (groups.empty() && !folder.by_name.contains(name)) groups = groups_extended_by(name, folder.by_stem);
    if (!groups.empty()) sorted[name] = std::move(groups);
  }
  for (const auto& [name, groups] : sorted) {
    for (sidecar_group* const group : groups) add_sidecar(path / name, *group, stop);
  }
}

}  // namespace

std::filesystem::path sidecar_stem(std::filesystem::path file) {
  // The shape of a name cannot replace this list: `scan.hdr.gz` belongs to `scan.img.gz`, but `data.2025.csv` does not
  // belong to `data.2024.csv`.
  static const std::set<std::string> compressed{".bgz", ".bz2", ".gz", ".lz4", ".xz", ".zst"};
  if (compressed.contains(file.extension().string())) file.replace_extension();
  return file.replace_extension();
}

std::vector<std::string> read_sidecars(const std::vector<external_input>& inputs, const std::stop_token& stop) {
  std::map<std::string, input_folder> folders;
  std::vector<std::vector<sidecar_group*>> groups(inputs.size());
  for (std::size_t i = 0; i < inputs.size() && !stop.stop_requested(); ++i) {
    const std::filesystem::path path = inputs[i].location;
    std::error_code unknown;
    if (!path.is_absolute() || !std::filesystem::is_regular_file(path, unknown)) continue;
    input_folder& folder = folders[path.parent_path().string()];
    groups[i] = {&folder.by_name[path.filename().string()], &folder.by_stem[sidecar_stem(path).filename().string()]};
    for (sidecar_group* const group : groups[i]) group->is_by_content |= inputs[i].is_by_content;
  }
  for (auto& [path, folder] : folders) add_sidecars_in(path, folder, stop);
  std::vector<std::string> texts(inputs.size());
  for (std::size_t i = 0; i < inputs.size(); ++i) {
    for (const sidecar_group* const group : groups[i]) texts[i] += group->hash;
  }
  return texts;
}

}  // namespace hive::apps
