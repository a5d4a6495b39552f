#pragma once

#include <cstdint>
#include <filesystem>

#include "base/result.hpp"

/// A node whose disk fails in a write ends and is started anew. On a dying disk it would do so for ever, and win
/// elections in between.
namespace hive::apps {

/// Keeps the time in the data folder, as far as the disk still takes it.
void note_disk_failure(const std::filesystem::path& data_dir, std::int64_t now_unix_ms);

/// failed_precondition if the last three were within ten minutes, until a person removes their file.
result<void> check_disk_failures(const std::filesystem::path& data_dir);

}  // namespace hive::apps
