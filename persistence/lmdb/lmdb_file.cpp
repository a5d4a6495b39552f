#include "persistence/lmdb/lmdb_file.hpp"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstring>
#include <string>

#include "core/tables/keys.hpp"
#include "persistence/folder.hpp"
#include "persistence/lmdb/file_check.hpp"
#include "persistence/lmdb/lmdb_failure.hpp"
#include "persistence/lmdb/row_verification.hpp"

namespace hive::persistence {

namespace {

constexpr const char* version_table_name = "hive";
constexpr const char* run_table_name = "sorted_run";
constexpr std::string_view creator_row = "created_by";
constexpr const char* data_file_name = "data.mdb";
constexpr const char* lmdb_lock_file_name = "lock.mdb";
constexpr const char* staging_folder_name = "creating";
/// Also on ARM kernels with larger pages: the estimates of a row's size assume it (file_bytes_of), and a snapshot
/// brings the page size of its file to every other member.
constexpr std::uint32_t new_page_bytes = 4096;
/// The store's own: the pages' counter, and what a writer reads.
constexpr std::uint32_t own_readers = 2;
/// Tables from here on came later than the format: a file that lacks them gets them, empty, when it is opened. A
/// program that does not know them leaves them alone.
constexpr auto first_added_table = static_cast<std::size_t>(core::table::log);
/// Leaf pages that are read at open, to bound the time that it takes (64 MiB).
constexpr std::uint64_t checked_leaf_pages_max = 16384;
/// What must be free to make a store or its lock file: LMDB maps that, and a page of it without room ends the process.
constexpr std::uint64_t creation_bytes_min = 128ULL << 10;
/// And to convert one, after which the former program does not run any more: this one must have room for its redo log.
constexpr std::uint64_t conversion_bytes_min = 4ULL << 20;

/// LMDB calls it on an inconsistency, then aborts: the process must not write on a damaged file.
void report_broken_invariant(MDB_env* env, const char* message) {
  const char* path = "";
  ::mdb_env_get_path(env, &path);
  std::fprintf(stderr, "hive: the storage in %s is damaged and this process stops before it writes: %s\n", path,
               message);
}

struct env_closer {
  void operator()(MDB_env* env) const { lmdb::env_close(env); }
};
using env_handle = std::unique_ptr<MDB_env, env_closer>;

/// MDB_NOTLS: a snapshot may be used and ended by any thread. Nothing that weakens durability.
env_handle open_env(const std::filesystem::path& place, std::uint64_t map_bytes, std::uint32_t readers,
                    unsigned flags = 0) {
  MDB_env* raw = nullptr;
  lmdb::env_create(&raw);
  env_handle env{raw};
  ::mdb_env_set_assert(raw, &report_broken_invariant);
  lmdb::env_set_mapsize(raw, map_bytes);
  lmdb::env_set_max_readers(raw, readers + own_readers);
  lmdb::env_set_max_dbs(raw, static_cast<MDB_dbi>(2 * tree_count + 3));
  lmdb::env_open(raw, place.c_str(), MDB_NOTLS | flags, 0600);
  return env;
}

/// A transaction that is aborted unless it was committed.
class scoped_transaction {
 public:
  scoped_transaction(MDB_env* env, unsigned flags) { lmdb::txn_begin(env, nullptr, flags, &transaction_); }
  ~scoped_transaction() {
    if (transaction_ != nullptr) lmdb::txn_abort(transaction_);
  }
  scoped_transaction(const scoped_transaction&) = delete;
  scoped_transaction& operator=(const scoped_transaction&) = delete;
  [[nodiscard]] MDB_txn* get() const { return transaction_; }
  void commit() { lmdb::txn_commit(std::exchange(transaction_, nullptr)); }

 private:
  MDB_txn* transaction_ = nullptr;
};

/// Opens all databases but the version table. With MDB_CREATE, it adds those that came after the first format. Returns
/// the name of one that is missing, or nothing.
std::string open_trees(lmdb_context& context, MDB_txn* transaction, unsigned flags) {
  std::string name;
  try {
    for (std::size_t i = 0; i < tree_count; ++i) {
      row_tree& tree = context.trees[i];
      tree.name = i < core::table_count ? core::table_names[i] : run_table_name;
      tree.parts = &context.value_parts;
      tree.damage = &context.damage;
      tree.plain.open(transaction, name = tree.name, i < first_added_table ? 0 : flags);
      tree.checked.open(transaction, name += ".checked", flags);
    }
    context.tree(core::table::log).parts = &context.log_parts;
    context.run_tree().parts = nullptr;
    context.value_parts.open(transaction, name = "value_part", flags);
    context.log_parts.open(transaction, name = "log_part", flags);
  } catch (const lmdb::not_found_error&) {
    return name;
  }
  return {};
}

/// Makes a complete data file in a staging folder and moves it into place: a file under its final name
/// always has its tables and its version, wherever a crash hits.
result<void> create_file(const store_options& options) {
  const auto staging = options.folder / staging_folder_name;
  const auto file = options.folder / data_file_name;
  std::error_code ignored;
  std::filesystem::remove_all(staging, ignored);
  if (disk_bytes_available(options.folder) < creation_bytes_min)
    return to_failure(ENOSPC, "cannot create the storage", file);
  if (auto made = create_folder(staging); !made) return made;
  try {
    open_env(staging, options.map_bytes_max, options.readers_max).reset();
    if (auto sized = set_page_size(staging / data_file_name, new_page_bytes); !sized) {
      std::filesystem::remove_all(staging, ignored);
      return sized;
    }
    const env_handle env = open_env(staging, options.map_bytes_max, options.readers_max);
    scoped_transaction transaction{env.get(), 0};
    MDB_dbi handle = 0;
    for (const std::string_view name : core::table_names) {
      lmdb::dbi_open(transaction.get(), std::string{name}.c_str(), MDB_CREATE, &handle);
    }
    lmdb_context unused;
    open_trees(unused, transaction.get(), MDB_CREATE);
    lmdb::dbi_open(transaction.get(), version_table_name, MDB_CREATE, &handle);
    put_row(transaction.get(), handle, creator_row, HIVE_VERSION);
    write_redo(transaction.get(), handle, {});
    transaction.commit();
  } catch (const lmdb::error& failure) {
    auto reason = to_failure(failure.code(), "cannot create the storage", staging / data_file_name);
    std::filesystem::remove_all(staging, ignored);
    return reason;
  }
  if (std::rename((staging / data_file_name).c_str(), file.c_str()) != 0) {
    return error{errc::internal, "cannot create " + file.string() + ": " + std::strerror(errno), {}};
  }
  std::filesystem::remove_all(staging, ignored);
  return sync_folder(options.folder);
}

/// The format, if this program reads it.
result<std::uint32_t> check_version(MDB_txn* transaction, MDB_dbi& handle, const std::filesystem::path& file) {
  try {
    lmdb::dbi_open(transaction, version_table_name, 0, &handle);
  } catch (const lmdb::not_found_error&) {
    return error{errc::failed_precondition, file.string() + " is not a hive database: it has no table \"hive\"", {}};
  }
  const std::string_view row = get_row(transaction, handle, format_row);
  if (row.size() != 4) return error{errc::data_loss, file.string() + " has no format version" + restore_advice, {}};
  const std::uint32_t found = core::read_u32(row, 0);
  if (found >= former_format_version && found <= format_version_with_checksums) return found;
  return error{errc::failed_precondition,
               file.string() + " has storage format " + std::to_string(found) + " (created by hive " +
                   std::string{get_row(transaction, handle, creator_row)} + "); hive " HIVE_VERSION " reads formats " +
                   std::to_string(former_format_version) + " to " + std::to_string(format_version_with_checksums) +
                   (found > format_version ? ": use a newer hive" : ": use the hive version that wrote it"),
               {}};
}

result<void> check_before_start(const std::filesystem::path& file, const store_options& options, bool was_damaged) {
  const std::uint64_t leaf_pages_max = was_damaged ? UINT64_MAX : checked_leaf_pages_max;
  auto good = check_file(file, leaf_pages_max);
  if (good || options.damage_advice.empty() || !check_file(file, leaf_pages_max, row_order::ignored)) return good;
  return error{errc::data_loss, file.string() + " is damaged: a row is out of order. " + options.damage_advice, {}};
}

result<void> check_conversion_room(const std::filesystem::path& file) {
  if (disk_bytes_available(file) >= conversion_bytes_min) return {};
  return to_failure(ENOSPC, "cannot convert the storage without 4 MiB of free space", file);
}

}  // namespace

void lmdb_file::env_closer::operator()(MDB_env* env) const { lmdb::env_close(env); }

lmdb_file::lmdb_file(MDB_env* env, const std::filesystem::path& file) : env_(env) {
  context_.env = env;
  context_.file = file;
}

lmdb_file::~lmdb_file() {
  if (context_.usage_reader != nullptr) lmdb::txn_abort(context_.usage_reader);
}

result<std::unique_ptr<lmdb_file>> lmdb_file::open(const store_options& options) {
  const auto file = options.folder / data_file_name;
  std::error_code failure;
  const bool is_new = !std::filesystem::exists(std::filesystem::symlink_status(file, failure));
  const bool was_damaged = std::filesystem::exists(options.folder / damage_file_name, failure);
  // LMDB makes its lock file beside data.mdb, and nobody takes it away.
  if (is_new && (was_damaged || std::filesystem::exists(options.folder / lmdb_lock_file_name, failure)))
    return error{errc::data_loss,
                 "the folder " + options.folder.string() +
                     " has been used before, but its data.mdb is missing: put it back, restore a backup, or empty the "
                     "whole folder to start over",
                 "storage.folder"};
  if (is_new) {
    if (auto made = create_file(options); !made) return made.failure();
  }
  if (auto good = check_before_start(file, options, was_damaged); !good) return good.failure();
  struct stat lock {};
  const bool has_lock = ::stat((options.folder / lmdb_lock_file_name).c_str(), &lock) == 0 && lock.st_blocks > 0;
  if (!has_lock && disk_bytes_available(file) < creation_bytes_min)
    return to_failure(ENOSPC, "cannot open the storage", file);
  try {
    env_handle env = open_env(options.folder, options.map_bytes_max, options.readers_max);
    std::unique_ptr<lmdb_file> opened{new lmdb_file(env.release(), file)};
    if (auto good = opened->start(options); !good) return good.failure();
    if (verification all; was_damaged) {
      if (auto intact = verify_rows(opened->context_, lmdb_snapshot{opened->context_}, all, UINT64_MAX); !intact)
        return intact.failure();
    }
    return opened;
  } catch (const lmdb::error& problem) {
    return to_failure(problem.code(), "cannot open the storage", file);
  } catch (const core::table_error& problem) {
    return error{problem.code(), problem.what(), {}};
  }
}

result<std::unique_ptr<lmdb_file>> lmdb_file::open_stopped(const std::filesystem::path& file, unsigned flags) {
  // The map size in the file may be damaged. LMDB raises this one to what the pages need.
  env_handle env = open_env(file, new_page_bytes, 0, flags | MDB_NOSUBDIR | MDB_NOLOCK);
  std::unique_ptr<lmdb_file> opened{new lmdb_file(env.release(), file)};
  lmdb_context& context = opened->context_;
  context.damage.configure(file, {});
  scoped_transaction transaction{context.env, MDB_RDONLY};
  const auto format = check_version(transaction.get(), context.version_table, file);
  if (!format) return format.failure();
  if (*format >= format_version_with_checksums) {
    if (const std::string missing = open_trees(context, transaction.get(), 0); !missing.empty())
      return error{errc::data_loss, file.string() + " is missing the table " + missing, {}};
  }
  transaction.commit();  // keeps the handles
  MDB_stat figures{};
  lmdb::env_stat(context.env, &figures);
  opened->page_bytes_ = figures.ms_psize;
  return opened;
}

void lmdb_file::add_tables() {
  if (open_trees(context_, scoped_transaction{context_.env, MDB_RDONLY}.get(), 0).empty()) return;
  scoped_transaction transaction{context_.env, 0};
  if (open_trees(context_, transaction.get(), MDB_CREATE).empty()) transaction.commit();
}

result<void> lmdb_file::start(const store_options& options) {
  ::mdb_reader_check(context_.env, nullptr);  // of a process that was killed
  const auto format =
      check_version(scoped_transaction{context_.env, MDB_RDONLY}.get(), context_.version_table, context_.file);
  if (!format) return format.failure();
  if (*format == former_format_version) {
    if (auto room = check_conversion_room(context_.file); !room) return room;
  }
  // Format 4 has had all of its tables from the start, so a missing one has a damaged name and must not begin anew.
  static_assert(core::table_names.back() == "purged_stream", "files of format 4 lack the new table: add it to them");
  if (*format < format_version_with_checksums) add_tables();
  context_.damage.configure(context_.file, options);
  scoped_transaction transaction{context_.env, MDB_RDONLY};
  if (auto good = check_version(transaction.get(), context_.version_table, context_.file); !good) return good.failure();
  if (const std::string missing = open_trees(context_, transaction.get(), 0); !missing.empty())
    return error{errc::data_loss, context_.file.string() + " is missing the table " + missing, {}};
  redo_ = read_redo(transaction.get(), context_.version_table);
  transaction.commit();  // keeps the handles
  lmdb::txn_begin(context_.env, nullptr, MDB_RDONLY, &context_.usage_reader);
  lmdb::txn_reset(context_.usage_reader);
  MDB_envinfo info{};
  MDB_stat figures{};
  lmdb::env_info(context_.env, &info);
  lmdb::env_stat(context_.env, &figures);
  context_.last_commit = info.me_last_txnid;
  map_bytes_ = info.me_mapsize;
  page_bytes_ = figures.ms_psize;
  context_.refresh_pages();
  // Behind its last page a backup says what it was when it was made: that holds until it is used.
  std::error_code failure;
  const std::uint64_t end = (info.me_last_pgno + 1) * page_bytes_;
  if (std::filesystem::file_size(context_.file, failure) > end && !failure)
    std::filesystem::resize_file(context_.file, end, failure);
  if (failure) return to_failure(failure.value(), "cannot open the storage", context_.file);
  return {};
}

result<void> lmdb_file::write_redo(const redo_point& point) {
  try {
    lmdb_write_transaction transaction{context_};
    transaction.write_redo(point);
    if (auto written = transaction.commit(); !written) return written;
  } catch (const core::table_error& problem) {
    return error{problem.code(), problem.what(), {}};
  }
  redo_ = point;
  return {};
}

}  // namespace hive::persistence
