#pragma once

#include <cstdint>
#include <filesystem>
#include <functional>
#include <string_view>

#include "base/result.hpp"

/// Replaces the data file of a stopped node with a compacted copy (docs/internals/storage.md#compaction-and-repair).
/// At every moment, data.mdb is a complete file or a link to one. The caller must hold the folder's lock.
namespace hive::persistence {

/// `total_bytes` is 0 if the stage's length is unknown.
using stage_progress = std::function<void(std::string_view stage, std::uint64_t done_bytes, std::uint64_t total_bytes)>;

struct rewrite_options {
  std::filesystem::path folder;
  std::filesystem::path work_folder;  // empty: the copy is made beside the original
  stage_progress on_progress;
  /// If set, changes the copy, which is a data folder with its own redo log. It must leave that store closed.
  std::function<result<void>(const std::filesystem::path& copy)> edit = {};
};

/// Whether a rewrite was interrupted while the data was in its work folder.
bool is_in_work_folder(const std::filesystem::path& folder);

/// Brings the data back from there, and removes whatever else an interrupted rewrite has left.
result<void> finish_rewrite(const rewrite_options& options);

/// Call finish_rewrite() first. resource_exhausted: a disk lacks room. data_loss: the file or its copy is damaged.
result<void> rewrite_data_file(const rewrite_options& options);

/// The disk space that a file takes, or 0 if it is missing.
std::uint64_t allocated_bytes(const std::filesystem::path& file);

/// Removes the copy that a killed rewrite has left beside the data file, where it takes the room of history.
void remove_unfinished_copy(const std::filesystem::path& folder);

}  // namespace hive::persistence
