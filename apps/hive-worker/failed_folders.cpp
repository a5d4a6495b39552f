#include "apps/hive-worker/failed_folders.hpp"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <cstdlib>
#include <map>
#include <system_error>
#include <utility>

#include "apps/executor/run_folder.hpp"
#include "base/text.hpp"

namespace hive::apps {
namespace {

namespace fs = std::filesystem;

constexpr std::size_t kept_folders_max = 100;
constexpr std::uintmax_t free_disk_percent_min = 5;
/// Other workers add folders, and tasks fill the disk.
constexpr std::chrono::milliseconds sweep_interval_max{60'000};

std::string kept_folder_prefix() { return "hive-failed-" + std::to_string(::geteuid()) + "-"; }

std::chrono::milliseconds time_since_1970() {
  return std::chrono::duration_cast<std::chrono::milliseconds>(std::chrono::system_clock::now().time_since_epoch());
}

bool is_own_directory(const fs::path& path) {
  struct stat facts {};
  return ::lstat(path.c_str(), &facts) == 0 && S_ISDIR(facts.st_mode) && facts.st_uid == ::geteuid();
}

bool is_disk_nearly_full(const fs::path& path) {
  std::error_code failure;
  const fs::space_info space = fs::space(path, failure);
  return !failure && space.available < space.capacity / 100 * free_disk_percent_min;
}

/// By the end of their time.
std::multimap<std::chrono::milliseconds, std::string> list_kept_folders(const fs::path& base) {
  const std::string prefix = kept_folder_prefix();
  std::multimap<std::chrono::milliseconds, std::string> folders;
  std::error_code failure;
  for (fs::directory_iterator at{base, failure}, end; !failure && at != end; at.increment(failure)) {
    const std::string name = at->path().filename().string();
    if (!name.starts_with(prefix) || !is_own_directory(at->path())) continue;
    if (const auto due_ms = parse_number<std::int64_t>(split(name.substr(prefix.size()), '-').front()))
      folders.emplace(std::chrono::milliseconds{*due_ms}, at->path().string());
  }
  return folders;
}

}  // namespace

failed_folders::failed_folders(fs::path base, std::chrono::milliseconds keep_time)
    : base_(std::move(base)),
      keep_time_(keep_time),
      sweeper_([this](const std::stop_token& stop) { sweep_until(stop); }) {}

result<std::string> failed_folders::keep(const fs::path& folder) {
  if (!is_own_directory(folder)) return error{errc::not_found, "the task has removed it", {}};
  const std::string due_ms = std::to_string((time_since_1970() + keep_time_).count());
  std::string kept = (base_ / (kept_folder_prefix() + due_ms + "-" + folder.filename().string() + "-XXXXXX")).string();
  // The folder replaces the empty one that has reserved the name.
  if (::chmod(folder.c_str(), S_IRWXU) != 0 || ::mkdtemp(kept.data()) == nullptr ||
      ::rename(folder.c_str(), kept.c_str()) != 0)
    return error{errc::unavailable, std::generic_category().message(errno), {}};
  const std::lock_guard lock{mutex_};
  has_new_folder_ = true;
  changed_.notify_one();
  return kept;
}

std::chrono::milliseconds failed_folders::sweep(const std::stop_token& stop) const {
  for (auto folders = list_kept_folders(base_); !folders.empty() && !stop.stop_requested();
       folders.erase(folders.begin())) {
    const auto time_left = folders.begin()->first - time_since_1970();
    const bool has_room = folders.size() == 1 || (folders.size() <= kept_folders_max && !is_disk_nearly_full(base_));
    if (time_left.count() > 0 && has_room) return std::min(time_left, sweep_interval_max);
    executor::remove_folder(folders.begin()->second);
  }
  return sweep_interval_max;
}

void failed_folders::sweep_until(const std::stop_token& stop) {
  while (!stop.stop_requested()) {
    const auto pause = sweep(stop);
    std::unique_lock lock{mutex_};
    changed_.wait_for(lock, stop, pause, [this] { return std::exchange(has_new_folder_, false); });
  }
}

}  // namespace hive::apps
