#include "apps/hivectl/commands/backup_series.hpp"

#include <fcntl.h>
#include <fnmatch.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <functional>
#include <iostream>
#include <set>
#include <string>
#include <utility>

#include "apps/hivectl/commands/restore.hpp"
#include "apps/hivectl/commands/restore_files.hpp"
#include "apps/hivectl/export/owned_folder.hpp"
#include "base/hex_text.hpp"
#include "base/sha256.hpp"
#include "base/text.hpp"
#include "base/time_text.hpp"
#include "base/wall_clock.hpp"
#include "client/calls/backup_seal.hpp"
#include "persistence/folder.hpp"

namespace hive::hivectl {
namespace {

constexpr milliseconds reconnect_timeout{10'000};

/// The part of a backup's name behind its time.
std::string ending_of(std::uint64_t cluster_id, bool is_partial) {
  return "Z-" + to_hex(cluster_id, 16) + (is_partial ? ".mdb.partial" : ".mdb");
}

std::string backup_name_now(const std::string& ending) {
  std::string time = format_time(wall_clock_ms());
  std::erase_if(time, [](char character) { return character == '-' || character == ':' || character == 'Z'; });
  return "hive-" + time + ending;
}

/// Newest first.
std::set<std::filesystem::path, std::greater<>> list_backups(const std::filesystem::path& folder,
                                                             const std::string& ending) {
  const std::string pattern = "hive-????????T??????.???" + ending;
  std::set<std::filesystem::path, std::greater<>> files;
  for (const auto& entry : std::filesystem::directory_iterator{folder}) {
    if (::fnmatch(pattern.c_str(), entry.path().filename().c_str(), 0) == 0) files.insert(entry.path());
  }
  return files;
}

bool matches_its_checksum(const std::filesystem::path& path) {
  const unique_fd file{::open(path.c_str(), O_RDONLY | O_CLOEXEC)};
  std::error_code failure;
  const std::uint64_t size = std::filesystem::file_size(path, failure);
  if (failure || size < backup_seal_bytes) return false;
  const std::uint64_t end = size - backup_seal_bytes;
  std::string part(backup_seal_bytes, '\0');
  const auto seal = pread_all(file.get(), part, end) ? parse_backup_seal(part) : std::nullopt;
  if (!seal || seal->bytes != end) return false;
  sha256 digest;
  for (std::uint64_t at = 0; at < end; at += part.size()) {
    part.resize(std::min<std::uint64_t>(end - at, 1U << 20U));
    if (!pread_all(file.get(), part, at) || part.empty()) return false;
    digest.add(part);
  }
  return seal->sha256 == to_hex(digest.finish());
}

}  // namespace

backup_series::backup_series(std::filesystem::path folder)
    : folder_(std::move(folder)), work_(folder_ / ".hive-unverified") {}

backup_series::~backup_series() {
  std::error_code ignored;
  if (lock_.is_open()) std::filesystem::remove_all(work_, ignored);
}

result<std::filesystem::path> backup_series::begin() {
  auto lock = take_folder(folder_);
  if (!lock) return lock.failure();
  lock_ = std::move(*lock);
  std::error_code ignored;
  std::filesystem::remove_all(work_, ignored);
  // The folder's owner must be able to delete what a killed run of root has left.
  for (const auto& own : {work_, work_ / "restored"}) {
    if (auto made = persistence::create_folder(own); !made) return made.failure();
    persistence::give_to_owner_of(folder_, own);
  }
  return work_ / "backup";
}

result<void> backup_series::prune(client& connection, std::size_t keep) {
  const auto hello = connection.wait_connected(reconnect_timeout);
  if (!hello) return hello.failure();
  const std::uint64_t id = hello->cluster_id();
  if (id == 0) {
    std::cerr << "warning: --keep deletes nothing, because the node has no cluster id. It gets one with the first "
                 "write after all members run 1.4\n";
    return {};
  }
  std::size_t others = list_backups(folder_, "Z-*.mdb").size() + list_backups(folder_, "Z-*.mdb.partial").size();
  for (const std::string& ending : {ending_of(id, false), ending_of(id, true)}) {
    auto& sound = sound_[ending];
    const std::string now = backup_name_now(ending);
    for (const auto& file : list_backups(folder_, ending)) {
      --others;
      const bool is_future = file.filename() > now;
      if (sound.size() == keep) {
        if (::unlink(file.c_str()) != 0) return folder_failure("delete", file);
      } else if (!is_future && matches_its_checksum(file)) {
        sound.push_back(file);
      } else {
        std::cerr << "warning: " << file.string()
                  << (is_future ? " is dated in the future" : " is damaged or unreadable")
                  << ", so it does not count towards --keep\n";
      }
    }
  }
  if (others != 0)
    std::cerr << "warning: " << folder_.string() << " has " << plural(others, "backup")
              << " without this node's cluster id " << to_hex(id, 16)
              << ", which --keep never deletes: check --endpoint, and whether the node was emptied or restored\n";
  return {};
}

result<std::filesystem::path> backup_series::finish(std::size_t keep, bool is_partial) {
  const auto restored = restore_store(work_ / "backup", {work_ / "restored", {}, false, {}});
  if (!restored) return restored.failure();

  // The backup's own id counts, because another node may have answered since prune().
  const std::string ending = ending_of(restored->cluster_id, is_partial);
  const auto file = folder_ / backup_name_now(ending);
  persistence::give_to_owner_of(folder_, work_ / "backup");
  if (::rename((work_ / "backup").c_str(), file.c_str()) != 0 || !sync_directory(folder_))
    return restore_failure("create", file);
  const auto& earlier = sound_[ending];
  if (earlier.size() == keep && earlier.back() != file && ::unlink(earlier.back().c_str()) != 0 && errno != ENOENT)
    return restore_failure("delete", earlier.back());
  return file;
}

}  // namespace hive::hivectl
