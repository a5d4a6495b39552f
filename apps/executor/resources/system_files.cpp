#include "apps/executor/resources/system_files.hpp"

#include <algorithm>
#include <cstdlib>
#include <sstream>
#include <utility>

#include "base/file_io.hpp"

namespace hive::executor {

std::string find_system_value(const std::string& text, const std::string& name) {
  std::istringstream lines{text};
  std::string word;
  for (std::string line; word.empty() && std::getline(lines, line);) {
    if (line.starts_with(name)) std::istringstream{line.substr(name.size())} >> word;
  }
  return word;
}

std::uint64_t leading_number(const std::string& text) {
  return text.starts_with('-') ? 0 : std::strtoull(text.c_str(), nullptr, 10);
}

std::vector<std::filesystem::path> sorted_entries(const std::filesystem::path& folder) {
  std::vector<std::filesystem::path> entries;
  std::error_code failure;
  for (std::filesystem::directory_iterator entry{folder, failure}, end; !failure && entry != end;
       entry.increment(failure))
    entries.push_back(entry->path());
  std::ranges::sort(entries, {}, [](const auto& one) { return std::pair{one.native().size(), one.native()}; });
  return entries;
}

std::vector<std::filesystem::path> own_cgroups(const std::filesystem::path& root, const std::string& controller) {
  std::filesystem::path mount = root / "sys/fs/cgroup";
  std::filesystem::path own;
  std::istringstream lines{read_whole_file(root / "proc/self/cgroup")};
  for (std::string line; std::getline(lines, line);) {  // ID:CONTROLLERS:PATH
    const std::size_t first = line.find(':');
    const std::size_t second = line.find(':', first + 1);
    if (second == std::string::npos) continue;
    const std::string controllers = "," + line.substr(first + 1, second - first - 1) + ",";
    const bool has_controller = controllers.find("," + controller + ",") != std::string::npos;
    if (has_controller || controllers == ",,") own = std::filesystem::path{line.substr(second + 1)}.relative_path();
    if (!has_controller) continue;
    mount /= controller;
    break;
  }
  std::vector<std::filesystem::path> groups;
  for (; !own.empty(); own = own.parent_path()) groups.push_back(mount / own);
  groups.push_back(mount);
  return groups;
}

}  // namespace hive::executor
