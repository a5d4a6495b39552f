#pragma once

#include <filesystem>

#include "base/file_io.hpp"

namespace hive::apps {

/// The right to read and change the input lists of a `cwd`. It is a lock on the hidden file `.hive-inputs.lock`, which
/// exists only while the lock is held. It excludes threads as well as processes.
class cwd_lock {
 public:
  /// Tries once, without waiting.
  explicit cwd_lock(const std::filesystem::path& folder);
  ~cwd_lock();
  cwd_lock(const cwd_lock&) = delete;
  cwd_lock& operator=(const cwd_lock&) = delete;

  /// Whether another attempt has the lock. False in a folder that is read-only or has no file locks.
  [[nodiscard]] bool is_busy() const { return is_busy_; }
  [[nodiscard]] const std::filesystem::path& path() const { return path_; }

 private:
  const std::filesystem::path path_;
  unique_fd file_;
  bool is_busy_ = false;
};

}  // namespace hive::apps
