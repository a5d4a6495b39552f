#include "persistence/store.hpp"

#include <string>

#include "persistence/folder.hpp"
#include "persistence/lmdb/lmdb_file.hpp"
#include "persistence/offline/file_rewrite.hpp"
#include "persistence/recent/logged_store.hpp"

namespace hive::persistence {

namespace {

constexpr std::uint64_t map_bytes_min = 16ULL << 20;
constexpr std::uint64_t map_bytes_limit = 1ULL << 46;  // address space of a process is 2^47
constexpr std::uint32_t readers_limit = 1U << 16;

result<void> check_options(const store_options& options) {
  if (options.map_bytes_max < map_bytes_min || options.map_bytes_max > map_bytes_limit) {
    return error{errc::invalid_argument,
                 "map_bytes_max is " + std::to_string(options.map_bytes_max) + "; it must be from 16 MiB to 64 TiB",
                 "storage.map_bytes_max"};
  }
  if (options.readers_max < 1 || options.readers_max > readers_limit) {
    return error{errc::invalid_argument,
                 "readers_max is " + std::to_string(options.readers_max) + "; it must be from 1 to 65536",
                 "storage.readers_max"};
  }
  return {};
}

}  // namespace

std::string store::why_full() const {
  const auto now = figures();
  const auto lacking = lacks();
  if (lacking == shortage::map && now.used_bytes <= now.limit_bytes) {
    return "the storage is full: its free pages cannot be reused, usually because another program is still "
           "reading data.mdb. New work is rejected until that reader ends or you raise storage.map_bytes_max";
  }
  if (lacking == shortage::map) {
    return "the storage is full: " + std::to_string(now.used_bytes) + " of " + std::to_string(now.map_bytes) +
           " bytes are used. New work is rejected until you purge tasks or raise storage.map_bytes_max";
  }
  if (lacking == shortage::disk && now.used_bytes > now.limit_bytes) {
    return "the disk of the data folder is full: the database uses " + std::to_string(now.used_bytes) + " of the " +
           std::to_string(now.room_bytes) +
           " bytes that it can get. New work is rejected until you purge tasks or free disk space";
  }
  if (lacking != shortage::disk) return {};
  return "the disk of the data folder is full: " + std::to_string(now.disk_free_bytes) +
         " bytes are free. New work is rejected until you free disk space";
}

result<std::shared_ptr<store_copy>> store::open_copy() {
  return error{errc::failed_precondition, "this store cannot be copied", {}};
}

result<std::unique_ptr<store>> store::open(const store_options& options) {
  if (auto good = check_options(options); !good) return good.failure();
  if (auto made = create_folder(options.folder); !made) return made.failure();
  auto lock = lock_folder(options.folder);
  if (!lock) return lock.failure();
  // Nobody expects a node to depend on the work folder, which may be removed at any time.
  if (is_in_work_folder(options.folder))
    return error{errc::failed_precondition,
                 "a compaction or repair was interrupted, and " + (options.folder / "data.mdb").string() +
                     " is a link into its work folder. Keep that folder, and run: hivectl storage compact --data-dir " +
                     options.folder.string(),
                 {}};
  auto file = lmdb_file::open(options);
  if (!file) return file.failure();
  remove_unfinished_copy(options.folder);
  auto opened = std::make_unique<logged_store>(std::move(*lock), std::move(*file), options);
  if (auto good = opened->start(); !good) return good.failure();
  return result<std::unique_ptr<store>>{std::move(opened)};
}

}  // namespace hive::persistence
