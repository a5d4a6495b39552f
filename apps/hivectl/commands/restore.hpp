#pragma once

#include <cstdint>
#include <filesystem>

#include "base/result.hpp"

namespace hive::hivectl {

struct restored_store {
  std::uint64_t bytes = 0;    // of the state
  bool has_checksum = false;  // the backup has one, which is right
  std::uint64_t tasks = 0;
  std::uint64_t plans = 0;
  std::uint64_t log_entries = 0;  // of the cluster that it was a member of; taken out
  bool was_member = false;
  std::int64_t time_unix_ms = 0;  // of the last change that it holds; 0: none
  std::uint32_t rules_level = 0;
  std::uint64_t applied_index = 0;  // of a member: the last entry of the cluster's log that it holds the effects of
  std::uint64_t applied_term = 0;
};

/// Makes a data folder for a node that stands alone of a backup: the backup is copied into a folder beside, its tables
/// are checked there, it is freed of what made it a member of a cluster (its log, its vote, its identity), and only
/// then renamed to FOLDER/data.mdb, in one step: at no time a node would take a half of it for its data.
///
/// already_exists: the folder has data. not_found: no such file. unavailable: a node uses the folder. data_loss,
/// failed_precondition: the file is damaged, or no store of this version. On a failure nothing is left behind.
result<restored_store> restore_store(const std::filesystem::path& file, const std::filesystem::path& folder);

}  // namespace hive::hivectl
