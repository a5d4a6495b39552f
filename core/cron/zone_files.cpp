#include "core/cron/zone_files.hpp"

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <system_error>

namespace hive::cron {
namespace {

namespace fs = std::filesystem;

constexpr std::size_t listed_files_max = 10'000;

std::vector<fs::path> zone_folders() {
  std::vector<fs::path> folders;
  std::error_code failure;
  const char* const chosen =
      std::getenv("TZDIR");  // NOLINT(concurrency-mt-unsafe): hive does not change its environment
  if (chosen != nullptr && *chosen != '\0') folders.push_back(fs::absolute(chosen, failure));
  folders.insert(folders.end(),
                 {"/usr/share/zoneinfo", "/usr/lib/zoneinfo", "/usr/share/lib/zoneinfo", "/etc/zoneinfo"});
  const fs::path program = fs::read_symlink("/proc/self/exe", failure);
  if (!failure) folders.push_back(program.parent_path().parent_path() / "share/zoneinfo");
  return folders;
}

/// Zone names have no dots, unlike `..` and `zone.tab`.
bool is_zone_name(std::string_view name) {
  const auto is_allowed = [](char letter) {
    return (letter >= 'a' && letter <= 'z') || (letter >= 'A' && letter <= 'Z') || (letter >= '0' && letter <= '9') ||
           std::string_view{"/_+-"}.find(letter) != std::string_view::npos;
  };
  return !name.empty() && name.front() != '/' && name.find("//") == std::string_view::npos &&
         std::all_of(name.begin(), name.end(), is_allowed);
}

}  // namespace

std::optional<std::string> find_zone_file(std::string_view name) {
  if (!is_zone_name(name)) return std::nullopt;
  for (const fs::path& folder : zone_folders()) {
    std::error_code failure;
    if (fs::is_regular_file(folder / name, failure)) return (folder / name).string();
  }
  return std::nullopt;
}

std::vector<std::string> zone_names() {
  std::vector<std::string> names;
  for (const fs::path& folder : zone_folders()) {
    std::error_code failure;
    fs::recursive_directory_iterator entry{folder, failure};
    for (std::size_t seen = 0; !failure && entry != fs::end(entry) && seen < listed_files_max;
         entry.increment(failure), ++seen) {
      const std::string name = entry->path().lexically_relative(folder).string();
      std::error_code unreadable;
      if (name.front() < 'A' || name.front() > 'Z') {
        entry.disable_recursion_pending();  // posix/ and right/ repeat all zones
      } else if (is_zone_name(name) && entry->is_regular_file(unreadable)) {
        names.push_back(name);
      }
    }
    if (!names.empty()) break;
  }
  std::sort(names.begin(), names.end());
  return names;
}

}  // namespace hive::cron
