#pragma once

#include <cstdint>
#include <filesystem>
#include <optional>

#include "actors/context/service_context.hpp"
#include "base/periodic.hpp"

namespace hive::apps {

/// Keeps service_context::last_backup_unix_ms across restarts. A missing or damaged file only means that no backup is
/// known. The context outlives this object.
class last_backup_file {
 public:
  explicit last_backup_file(service_context& context);
  ~last_backup_file();
  last_backup_file(const last_backup_file&) = delete;
  last_backup_file& operator=(const last_backup_file&) = delete;

 private:
  void save();

  const service_context& context_;
  std::filesystem::path path_;
  std::int64_t saved_unix_ms_ = 0;
  std::optional<periodic> saver_;
};

}  // namespace hive::apps
