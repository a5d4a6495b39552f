#pragma once

#include <cstdint>
#include <filesystem>
#include <string>

#include "apps/hivectl/results/confined_folder.hpp"

namespace hive::hivectl {

/// Keeps the results that one update removes from an output folder. The node may have purged the plan that made a
/// result, so this can be its only copy. The results gather in a numbered folder within the output folder, which then
/// moves beside it, where a search of the output folder does not find them. The caller holds the folder's lock.
class result_archive {
 public:
  explicit result_archive(const confined_folder& folder) : folder_(folder) {}

  /// Moves any file or link at `path` into the archive.
  result<void> add(const std::string& path);

  /// Moves this archive beside the output folder, and also those that earlier updates have left inside. Gives their new
  /// places as advice. Warns on stderr if this archive has to stay inside.
  void finish() const;

  [[nodiscard]] bool is_empty() const { return count_ == 0; }

 private:
  /// Returns the new place of the archive at `path`.
  [[nodiscard]] result<std::filesystem::path> move_out(const std::string& path) const;

  const confined_folder& folder_;
  std::string path_;  // within the output folder; empty until it is needed
  std::uint64_t count_ = 0;
  std::uint64_t bytes_ = 0;
};

}  // namespace hive::hivectl
