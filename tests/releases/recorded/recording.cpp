#include "tests/releases/recorded/recording.hpp"

#include <fstream>
#include <sstream>
#include <stdexcept>

#include "tests/integration/support/process.hpp"

namespace hive::test {

std::vector<recording> listed_releases() {
  std::vector<recording> releases;
  std::ifstream lines{HIVE_SOURCE_FOLDER "/tests/releases/releases.txt"};
  for (std::string line; std::getline(lines, line);) {
    if (line.starts_with('#')) continue;
    std::string version;
    std::string commit;
    std::uint32_t format = 0;
    std::uint32_t level = 0;
    if (!(std::istringstream{line} >> version >> commit >> format >> level))
      throw std::runtime_error{"malformed line in releases.txt: " + line};
    if (level != 0) releases.push_back({version, level});
  }
  if (releases.empty()) throw std::runtime_error{"releases.txt names no release with a rules level"};
  return releases;
}

std::vector<recording> expected_recordings() {
  std::vector<recording> expected;
  for (const recording& newest : listed_releases()) {
    expected.push_back(newest);
    if (newest.level <= level_of_1_4) expected.push_back({newest.release, level_of_new_folders_up_to_1_4});
    if (newest.level == level_of_1_4) expected.push_back({newest.release, newest.level, true});
  }
  return expected;
}

void unpack_recording(const std::string& name, const std::filesystem::path& folder) {
  const std::string archive = HIVE_SOURCE_FOLDER "/tests/releases/recorded/" + name + ".tar.gz";
  const finished unpacked = run({"/bin/tar", "-xzf", archive, "-C", folder.string()});
  if (unpacked.status != 0) throw std::runtime_error{"cannot unpack " + archive + ": " + unpacked.output};
}

std::unique_ptr<persistence::store> open_recorded_store(const std::filesystem::path& folder) {
  persistence::store_options options;
  options.folder = folder;
  auto opened = persistence::store::open(options);
  if (!opened) throw std::runtime_error{to_string(opened.failure())};
  return std::move(*opened);
}

table_rows rows_of(const core::table_reader& tables, core::table where) {
  table_rows rows;
  tables.scan(where, "", [&rows](std::string_view key, std::string_view row) {
    rows.emplace(key, row);
    return true;
  });
  return rows;
}

}  // namespace hive::test
