#pragma once

#include <atomic>
#include <cstdint>

#include "persistence/lmdb/lmdb_file.hpp"

namespace hive::persistence {

/// The size that a data file's content can reach: the smaller of what its map and its disk allow. Thread-safe.
class file_room {
 public:
  struct disk_figures {
    std::uint64_t file_bytes = 0;  // without the reserve behind its end
    std::uint64_t free_bytes = 0;
    std::uint64_t room_bytes = 0;
  };

  explicit file_room(lmdb_file& file) : file_(file) { measure(); }

  /// Looks at the disk, which may hang. The other figures are as of the last call.
  disk_figures measure();
  [[nodiscard]] std::uint64_t bytes() const;
  [[nodiscard]] bool is_set_by_disk() const { return bytes() < file_.map_bytes(); }
  /// New work is refused above this size. The rest is the reserve, for completions and purges.
  [[nodiscard]] std::uint64_t limit_bytes() const;
  /// No commit may exceed this size, because a checkpoint writes pages anew before it frees the old ones.
  [[nodiscard]] std::uint64_t commit_limit_bytes() const;
  /// Whether so much of the room lies in free pages that a large value should not make the file grow.
  [[nodiscard]] bool is_fragmented() const;

  // Nobody may write to the file during these two. They do nothing on a file system that lacks fallocate.
  /// Allocates disk space behind the file's end, so that a reserve remains if other files fill the disk.
  void claim_reserve();
  /// Returns that space and the free pages to the file system.
  void release_unused();

 private:
  lmdb_file& file_;
  std::atomic<std::uint64_t> disk_room_ = 0;
};

}  // namespace hive::persistence
