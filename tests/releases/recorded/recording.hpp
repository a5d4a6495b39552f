#pragma once

#include <cstdint>
#include <filesystem>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "persistence/store.hpp"

namespace hive::test {

constexpr std::uint32_t level_of_1_4 = 23;
constexpr std::uint32_t level_of_new_folders_up_to_1_4 = 5;

/// A log and a data folder that a release has written. record.cpp describes the contents.
struct recording {
  std::string release;
  std::uint32_t level = 0;
  bool has_only_edition_2028 = false;

  [[nodiscard]] std::string name() const {
    return release + "-level-" + std::to_string(level) + (has_only_edition_2028 ? "-edition-2028" : "");
  }
};

/// The releases of tests/releases/releases.txt that have a rules level, each with its highest one.
std::vector<recording> listed_releases();

/// The recordings that must exist according to tests/releases/releases.txt.
std::vector<recording> expected_recordings();

/// Unpacks tests/releases/recorded/NAME.tar.gz into an existing folder.
void unpack_recording(const std::string& name, const std::filesystem::path& folder);

/// Throws std::runtime_error if the folder does not open.
std::unique_ptr<persistence::store> open_recorded_store(const std::filesystem::path& folder);

using table_rows = std::map<std::string, std::string>;
table_rows rows_of(const core::table_reader& tables, core::table where);

}  // namespace hive::test
