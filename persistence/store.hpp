#pragma once

#include <chrono>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <limits>
#include <memory>
#include <optional>
#include <string>

#include "base/result.hpp"
#include "core/tables/table.hpp"

namespace hive::persistence {

struct store_options {
  std::filesystem::path folder;               // created if missing, mode 0700
  std::uint64_t map_bytes_max = 64ULL << 30;  // address space, not disk; at least 16 MiB
  std::uint32_t readers_max = 512;
  /// A commit of large rows goes straight to the data file, which takes longer than the log but spares a second write.
  /// Not for a writer that others wait to hear from.
  bool writes_through = true;
  /// Off for a store that is opened only briefly: it reads its sorted runs, but adds none, merges none and builds no
  /// filters.
  bool maintains_runs = true;
  /// How long rows wait for a checkpoint. Longer means fewer writes of the same page, and slower searches in memory.
  std::chrono::milliseconds checkpoint_interval{5'000};
  /// So many bytes of rows bring the checkpoint forward, or 1/256 of the room if that is less. At least 1 MiB applies.
  /// Commits wait behind a checkpoint on a slow disk, so with more, a member can fall silent for an election timeout.
  std::uint64_t checkpoint_bytes = 8ULL << 20;
  /// Ends the message about a damaged row. By default, the message advises to restore a backup.
  std::string damage_advice = {};
  /// What a read of a damaged row throws. With unavailable, clients ask another member.
  errc damage_code = errc::data_loss;
};

/// How far one pass of store::verify() has come.
struct verification {
  bool is_done = false;
  std::size_t tree = 0;
  std::string next_key;        // empty at the start of a tree
  std::uint64_t rows = 0;      // of this tree so far
  std::uint64_t began_in = 0;  // the LMDB transaction in which this tree was begun
};

struct storage_figures {
  std::uint64_t map_bytes = 0;
  std::uint64_t used_bytes = 0;    // pages in use, and what newer rows will take at most
  std::uint64_t recent_bytes = 0;  // the latter alone: how far the data file is behind
  std::uint64_t file_bytes = 0;    // disk blocks that the file takes
  std::uint64_t free_pages = 0;
  std::uint32_t page_bytes = 0;
  std::uint64_t commits = 0;  // since open; one fsync each
  /// New work is refused once more than this is used: room_bytes without the reserve.
  std::uint64_t limit_bytes = 0;
  /// Of the file system that holds the file, for this process.
  std::uint64_t disk_free_bytes = std::numeric_limits<std::uint64_t>::max();
  std::uint64_t log_bytes = 0;  // the part of used_bytes that the replicated log takes
  /// What used_bytes can reach: the smaller of map_bytes and disk_room_bytes.
  std::uint64_t room_bytes = 0;
  std::uint64_t disk_room_bytes = std::numeric_limits<std::uint64_t>::max();  // the file's blocks and the free ones
  std::uint64_t pinned_bytes = 0;  // free pages that an open copy keeps from being reused
  std::uint64_t copies_ended = 0;  // since open: copies that were ended to make room

  [[nodiscard]] std::uint64_t reserve_bytes() const { return room_bytes - limit_bytes; }
};

/// What there is too little of, so that new work is to be refused. copy: only until a copy has advanced.
enum class shortage : std::uint8_t { none, map, disk, copy };

/// True if the shortage lasts until somebody makes room.
constexpr bool is_lasting(shortage lacking) { return lacking == shortage::map || lacking == shortage::disk; }

/// The field of an error about a file that was deleted or replaced while its store was open.
inline constexpr const char* lost_file_field = "node.data_dir";
/// The store still holds such a file open, so it can still be copied.
inline bool is_lost_file(const std::optional<error>& damage) { return damage && damage->field == lost_file_field; }
/// The field of an error about a data.mdb or lock.mdb that someone else wrote to while its store was open.
inline constexpr const char* overwritten_field = "storage.folder";
/// Such a store can be neither read nor copied.
inline bool is_overwritten(const std::optional<error>& damage) { return damage && damage->field == overwritten_field; }

/// One consistent snapshot. Keep it short: pages that it sees cannot be reused meanwhile.
class read_snapshot : public core::table_reader {};

/// The one write transaction. Aborts when it is destroyed before commit().
/// put, append and erase throw core::table_error.
class write_transaction : public core::table_transaction {
 public:
  /// Durable (fsync) when it returns without a failure: resource_exhausted for a full disk or map, else
  /// data_loss or internal. After a failure nothing of the transaction is there.
  virtual result<void> commit() = 0;
  /// The same, but durable only with the next commit() or checkpoint: for what can be worked out again from what is
  /// durable. Everybody sees it at once. A crash loses the end of such commits, never one between others.
  virtual result<void> commit_later() { return commit(); }
};

/// A consistent, compacted data file that needs no redo log. It is made as it is read. Thread-safe, and may outlive its
/// store.
class store_copy {
 public:
  /// So much before the end of the furthest read can be read again.
  static constexpr std::size_t repeatable_bytes = 8UL << 20;

  store_copy() = default;
  store_copy(const store_copy&) = delete;
  store_copy& operator=(const store_copy&) = delete;
  virtual ~store_copy() = default;

  [[nodiscard]] virtual std::uint64_t bytes() const = 0;
  /// The range must lie within the copy. not_found: it is too far back, or the store was closed. data_loss: the store
  /// is damaged. resource_exhausted: the store needed the room.
  virtual result<std::string> read(std::uint64_t offset, std::size_t size) = 0;
  /// Shows the tables of the copy. Call it before the first read.
  virtual result<void> inspect(const std::function<void(const core::table_reader&)>& visit) = 0;
};

/// The size of a store_copy according to its first two pages; 0 if `head` does not have them.
std::uint64_t bytes_of_copy(std::string_view head);

/// The tables of one shard on disk (docs/internals/storage.md): LMDB, and a redo log for what is newer. Locked against
/// a second process by flock on `<folder>/LOCK`. read() may be called from any thread; write() from one thread at a
/// time, which must also commit.
class store {
 public:
  /// unavailable: another process holds the lock (named by its pid). failed_precondition: format version
  /// newer or older than this program's. data_loss: the file is damaged. invalid_argument: options.
  static result<std::unique_ptr<store>> open(const store_options& options);
  /// The same, but replace() works. Costs an indirection more for each access.
  static result<std::unique_ptr<store>> open_replaceable(const store_options& options);

  store(const store&) = delete;
  store& operator=(const store&) = delete;
  virtual ~store() = default;

  /// Throws core::table_error: resource_exhausted if readers_max snapshots are open, unavailable while it is replaced.
  [[nodiscard]] virtual std::unique_ptr<read_snapshot> read() = 0;
  /// Throws core::table_error: internal if one is open already or the environment broke.
  [[nodiscard]] virtual std::unique_ptr<write_transaction> write() = 0;
  [[nodiscard]] virtual storage_figures figures() const = 0;
  /// What the tables of the state machine take, without the log of a cluster, once what was erased is out of the file.
  /// O(1), any thread; looks at no disk.
  [[nodiscard]] virtual std::uint64_t state_bytes() const { return 0; }
  /// map or disk, whichever sets the room: less than the reserve (1/16 of the room, 4 MiB to 1 GiB) is free. New work
  /// is to be refused; completions and purges still fit. Also disk: a commit met a full disk, until one succeeds or 16
  /// MiB are free. O(1), any thread; may look at the disk, which may hang.
  [[nodiscard]] virtual shortage lacks() const = 0;
  [[nodiscard]] bool is_nearly_full() const { return is_lasting(lacks()); }
  /// Commits come faster than the data file takes them, and the next one will wait for it: whoever can wait with new
  /// work should. O(1), any thread; looks at no disk.
  [[nodiscard]] virtual bool is_behind() const { return false; }
  /// Whether one checkpoint has kept the store behind for 5 s, or has lasted a minute. As cheap as is_behind().
  [[nodiscard]] virtual bool is_stalled() const { return false; }
  /// The same as is_nearly_full() in words, with the remedy; empty while there is room.
  [[nodiscard]] std::string why_full() const;
  /// Why nothing more can be written until the store is opened anew: a write or sync has failed for another reason than
  /// room, so that nobody knows what stands on the disk. Any thread.
  [[nodiscard]] virtual std::optional<error> broken() const { return {}; }
  /// The first damage that a read or verify() has found. From then on, write() throws unavailable. O(1), any thread.
  [[nodiscard]] virtual std::optional<error> damage() const { return {}; }
  /// Checks that the files are in place, and about so many more bytes of rows. data_loss: see damage(). Any thread.
  virtual result<void> verify(verification& position, std::uint64_t /*bytes*/) {
    position.is_done = true;
    return {};
  }
  /// Brings everything that was committed into the data file, which happens by itself after a moment. Any thread.
  virtual result<void> checkpoint() { return {}; }
  /// Ends the work of this store, with everything in the data file, which then stands for itself. Nothing else may be
  /// called afterwards. The destructor does it too, but tells nobody of a failure.
  virtual result<void> close() { return {}; }
  /// A copy of everything that was committed before the call. Waits for a checkpoint. Any thread.
  virtual result<std::shared_ptr<store_copy>> open_copy();
  /// Returns the disk space that the store holds but does not use, so that its replacement fits beside it.
  virtual void release_disk_space() {}
  /// Puts the state in `folder` (a closed store, on the same file system) in the place of this one, which is gone then.
  /// For the writer between two transactions. A crash leaves the one or the other. unavailable: snapshots stayed open
  /// for too long, nothing was changed. After any other failure either state may be in place, as after a crash: each
  /// access opens it again or throws, until that succeeds.
  virtual result<void> replace(const std::filesystem::path& folder);

 protected:
  store() = default;
};

}  // namespace hive::persistence
