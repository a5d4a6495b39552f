#pragma once

#include <cstddef>
#include <map>
#include <string>

#include "apps/hivectl/results/confined_folder.hpp"
#include "base/result.hpp"

namespace hive::hivectl {

/// Within an output folder: the record, the lock, earlier results and unfinished downloads.
inline constexpr const char* output_state_folder = ".hive-outputs";
inline constexpr std::size_t output_paths_max = 2'000'000;

struct written_path {
  std::string content;  // a file's hash, "link TARGET", or "folder" for an empty one
  std::string stamp;    // as in path_state; empty if it is not known
};

/// What hivectl has written to an output folder. Everything else there belongs to the user.
struct output_record {
  std::string plan_name;
  /// During an update, a path can have its old or its new content.
  std::multimap<std::string, written_path> paths;
};

/// Empty if the folder has no record. Fails if the record is damaged.
result<output_record> read_output_record(const confined_folder& folder);
/// Replaces the record atomically.
result<void> write_output_record(const confined_folder& folder, const output_record& record);

}  // namespace hive::hivectl
