#pragma once

#include <chrono>
#include <condition_variable>
#include <filesystem>
#include <mutex>
#include <stop_token>
#include <string>
#include <thread>

#include "base/result.hpp"

namespace hive::apps {

/// Keeps the folders of failed attempts for a limited time. A kept folder has the end of that time in its name, so it
/// can outlive its worker: every worker of the same user removes those that are due. Thread-safe.
class failed_folders {
 public:
  /// `base` must be on the file system of the attempts' folders. Starts a thread.
  failed_folders(std::filesystem::path base, std::chrono::milliseconds keep_time);

  [[nodiscard]] bool is_enabled() const { return keep_time_.count() > 0; }

  /// Moves the folder into `base`, where only this user can read it, and returns its new path.
  result<std::string> keep(const std::filesystem::path& folder);

 private:
  /// Removes the folders that are due or exceed a limit. Returns the time until the next sweep.
  [[nodiscard]] std::chrono::milliseconds sweep(const std::stop_token& stop) const;
  void sweep_until(const std::stop_token& stop);

  std::filesystem::path base_;
  std::chrono::milliseconds keep_time_;
  std::mutex mutex_;
  std::condition_variable_any changed_;
  bool has_new_folder_ = false;
  std::jthread sweeper_;
};

}  // namespace hive::apps
