#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <vector>

#include "persistence/lmdb/lmdb_copy.hpp"
#include "persistence/lmdb/lmdb_file.hpp"

namespace hive::persistence {

/// The copies that are reading a data file. While one does, the pages that commits free are **pinned**: they cannot be
/// reused, so each write takes room. Thread-safe.
class open_copies {
 public:
  explicit open_copies(lmdb_file& file) : file_(file) {}

  /// Nobody may write to the file meanwhile. Returns null if a checkpoint is half done.
  result<std::shared_ptr<store_copy>> open();

  [[nodiscard]] bool is_empty() const { return pinning().empty(); }
  [[nodiscard]] std::uint64_t pinned_bytes() const;
  /// Whether new work must wait for a copy. Work may take half of the room that was left when the copy began, and the
  /// other half in step with the copy's progress. `taken_bytes` includes the pinned ones.
  [[nodiscard]] bool is_outpaced(std::uint64_t taken_bytes, std::uint64_t limit_bytes) const;

  enum class choice : std::uint8_t { stalled, all };
  /// Ends copies to free their pinned pages.
  void end_for_room(choice which);
  [[nodiscard]] std::uint64_t ended_for_room() const { return ended_for_room_; }
  void end_all(const error& why) const;

 private:
  struct entry {
    std::shared_ptr<lmdb_copy> copy;
    // When it began.
    std::uint64_t freed_pages = 0;
    std::uint64_t taken_bytes = 0;
  };

  /// The oldest first.
  [[nodiscard]] std::vector<entry> pinning() const;

  lmdb_file& file_;
  mutable std::mutex mutex_;
  mutable std::vector<entry> entries_;
  mutable std::atomic<bool> has_entries_ = false;  // spares each commit the mutex
  std::atomic<std::uint64_t> ended_for_room_ = 0;
};

}  // namespace hive::persistence
