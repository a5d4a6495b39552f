#include "persistence/store.hpp"

#include <string>

#include "persistence/folder.hpp"
#include "persistence/lmdb/lmdb_file.hpp"
#include "persistence/recent/logged_store.hpp"

namespace hive::persistence {

namespace {

constexpr std::uint64_t map_bytes_min = 16ULL << 20;
constexpr std::uint64_t map_bytes_limit = 1ULL << 46;  // address space of a process is 2^47
constexpr std::uint32_t readers_limit = 1U << 16;
/// With less the file cannot grow.
constexpr std::uint64_t disk_bytes_min = 64ULL << 10;
/// With so much free inside, it need not grow. It never shrinks, so that a purge frees nothing of the disk.
constexpr std::uint64_t reusable_bytes_min = 4ULL << 20;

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
    return "the storage is full: its free pages cannot be reused, usually because a backup or another program is still "
           "reading data.mdb. New work is rejected until that reader ends or you raise storage.map_bytes_max";
  }
  if (lacking == shortage::map) {
    return "the storage is full: " + std::to_string(now.used_bytes) + " of " + std::to_string(now.map_bytes) +
           " bytes are used. New work is rejected until you purge tasks or raise storage.map_bytes_max";
  }
  const bool has_room = now.disk_free_bytes >= disk_bytes_min || now.free_pages * now.page_bytes >= reusable_bytes_min;
  if (lacking == shortage::none && has_room) return {};
  return "the disk of the data folder is full: " + std::to_string(now.disk_free_bytes) +
         " bytes are free. New work is rejected until you free disk space";
}

result<std::unique_ptr<store>> store::open(const store_options& options) {
  if (auto good = check_options(options); !good) return good.failure();
  if (auto made = create_folder(options.folder); !made) return made.failure();
  auto lock = lock_folder(options.folder);
  if (!lock) return lock.failure();
  auto file = lmdb_file::open(options);
  if (!file) return file.failure();
  auto opened = std::make_unique<logged_store>(std::move(*lock), std::move(*file), options);
  if (auto good = opened->start(); !good) return good.failure();
  return result<std::unique_ptr<store>>{std::move(opened)};
}

}  // namespace hive::persistence
