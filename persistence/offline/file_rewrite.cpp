#include "persistence/offline/file_rewrite.hpp"

#include <fcntl.h>
#include <linux/magic.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <cstring>
#include <future>
#include <string>
#include <system_error>

#include "base/random.hpp"
#include "persistence/folder.hpp"
#include "persistence/lmdb/file_check.hpp"
#include "persistence/lmdb/lmdb_failure.hpp"
#include "persistence/lmdb/lmdb_file.hpp"
#include "persistence/lmdb/row_verification.hpp"

namespace hive::persistence {
namespace {

namespace fs = std::filesystem;

constexpr std::string_view work_prefix = "hive-compaction-";
constexpr std::uint64_t mebibyte = 1ULL << 20U;
/// For folders, links and the file system's own records.
constexpr std::uint64_t bookkeeping_bytes = mebibyte / 4;
/// For the redo log and the changed pages of an edit.
constexpr std::uint64_t edit_bytes = 8 * mebibyte;

bool leads_to_work_copy(const fs::path& link) {
  std::error_code no_link;
  return fs::read_symlink(link, no_link).parent_path().filename().string().starts_with(work_prefix);
}

/// Follows the links with which an operator has put the data file on another disk.
fs::path home_of_data(const fs::path& folder) {
  constexpr int links_max = 40;
  std::error_code unknown;
  fs::path file = folder / "data.mdb";
  for (int i = 0; i < links_max && fs::is_symlink(file, unknown) && !leads_to_work_copy(file); ++i)
    file = file.parent_path() / fs::read_symlink(file, unknown);
  return file;
}

fs::path copy_folder_of(const fs::path& home) { return home.string() + ".compacting"; }

bool is_in_memory(const fs::path& folder) {
  struct statfs disk {};
  return ::statfs(folder.c_str(), &disk) == 0 && (disk.f_type == TMPFS_MAGIC || disk.f_type == RAMFS_MAGIC);
}

result<void> require_room(const fs::path& folder, std::uint64_t needed, std::uint64_t freed, const char* advice) {
  needed += bookkeeping_bytes;
  const std::uint64_t available = disk_bytes_available(folder);
  if (needed <= freed || needed - freed <= available) return {};
  return error{errc::resource_exhausted,
               "the new data file needs " + std::to_string((needed + mebibyte - 1) / mebibyte) + " MiB, but " +
                   folder.string() + " has room for " + std::to_string((available + freed) / mebibyte) +
                   " MiB: " + advice,
               {}};
}

/// The size of a file without its free pages.
result<std::uint64_t> compacted_bytes(const fs::path& path) {
  const auto file = lmdb_file::open_stopped(path, MDB_RDONLY);
  if (!file) return file.failure();
  const lmdb_snapshot rows{(*file)->context()};
  MDB_envinfo info{};
  lmdb::env_info((*file)->context().env, &info);
  std::uint64_t pages = info.me_last_pgno + 1;
  auto cursor = lmdb::cursor::open(rows.transaction(), free_list_handle);
  for (MDB_val freed_by{}, list{}; cursor.get(&freed_by, &list, MDB_NEXT);) {
    std::uint64_t count = 0;
    std::memcpy(&count, list.mv_data, sizeof count);
    pages -= count;
  }
  return pages * (*file)->page_bytes();
}

/// Throws the errors of std::filesystem and LMDB.
class file_rewrite {
 public:
  explicit file_rewrite(const rewrite_options& options) : options_(options), home_(home_of_data(options.folder)) {}

  /// Ends with the copy, or a link to it, in the place of the original.
  result<void> replace_original() const {
    const auto bytes = measure_original();
    if (!bytes) return bytes.failure();
    if (auto room = check_room(*bytes); !room) return room;
    const bool is_local = options_.work_folder.empty();
    const fs::path copy = is_local ? local_copy() : name_work_copy();
    auto done = sync_folder(home_.parent_path());
    if (done) done = write_copy(copy, *bytes);
    if (done && options_.edit) done = edit(copy.parent_path());
    if (done) done = verify_copy(copy);
    if (done && !is_local) done = check_room_at_home(fs::file_size(copy));
    if (!done) return done;
    if (!is_local) fs::create_hard_link(work_record(), new_link());
    return publish(is_local ? copy : new_link());
  }

  result<void> bring_home() const {
    fs::remove_all(local_copy().parent_path());
    if (!leads_to_work_copy(home_)) return {};
    // An older node may have run on the work copy since, so it is treated like any other data file.
    const auto bytes = measure_original();
    if (!bytes) return bytes.failure();
    auto done = write_copy(local_copy(), *bytes);
    if (done) done = verify_copy(local_copy());
    return done ? publish(local_copy()) : done;
  }

  result<void> remove_leftovers() const {
    // The rename of a killed process must be durable before the file that it replaced goes.
    if (auto synced = sync_folder(home_.parent_path()); !synced) return synced;
    fs::remove_all(local_copy().parent_path());
    fs::remove(new_link());
    if (leads_to_work_copy(home_) || !leads_to_work_copy(work_record())) return {};
    fs::remove_all(fs::read_symlink(work_record()).parent_path());
    fs::remove(work_record());
    return {};
  }

 private:
  [[nodiscard]] fs::path local_copy() const { return copy_folder_of(home_) / "data.mdb"; }
  /// A link that exists for as long as the work copy may, so that a later run finds it.
  [[nodiscard]] fs::path work_record() const { return home_.string() + ".work"; }
  [[nodiscard]] fs::path new_link() const { return home_.string() + ".link"; }

  result<std::uint64_t> measure_original() const {
    options_.on_progress("checking pages", 0, 0);
    if (auto sound = check_file(home_, UINT64_MAX, row_order::ignored); !sound) return sound.failure();
    return compacted_bytes(home_);
  }

  result<void> check_room_at_home(std::uint64_t bytes) const {
    const std::uint64_t freed = fs::hard_link_count(home_) == 1 ? allocated_bytes(home_) : 0;
    return require_room(home_.parent_path(), bytes, freed,
                        "it would not fit even in place of the old one, so purge tasks or free disk space first");
  }

  result<void> check_room(std::uint64_t bytes) const {
    std::uint64_t needed = bytes;
    if (options_.edit) {
      needed += edit_bytes;
      for (const char* name : redo_file_names) needed += 2 * allocated_bytes(options_.folder / name);
    }
    const fs::path& work = options_.work_folder;
    if (work.empty())
      return require_room(home_.parent_path(), needed, 0, "add --work-dir with a folder on another disk");
    if (!fs::is_directory(work)) return error{errc::not_found, "there is no folder " + work.string(), "--work-dir"};
    if (is_in_memory(work) && !is_in_memory(home_))
      return error{errc::invalid_argument,
                   work.string() + " is in memory, where a power cut would destroy the only copy of the data",
                   "--work-dir"};
    if (auto room = require_room(work, needed, 0, "choose a --work-dir on a larger disk"); !room) return room;
    return check_room_at_home(bytes);
  }

  /// The name is random, because several nodes may share a work folder.
  [[nodiscard]] fs::path name_work_copy() const {
    fs::path copy =
        fs::canonical(options_.work_folder) / (std::string{work_prefix} + std::to_string(system_random())) / "data.mdb";
    // A long link needs a block. On a full disk it comes from a file that a node fills anew at each start.
    for (const char* spare : {"LOCK", "lock.mdb"}) {
      if (::symlink(copy.c_str(), work_record().c_str()) == 0) return copy;
      if (errno == ENOSPC || errno == EDQUOT) fs::resize_file(options_.folder / spare, 0);
    }
    fs::create_symlink(copy, work_record());
    return copy;
  }

  /// The copy has the redo point of the original, so the same redo log belongs to both.
  result<void> write_copy(const fs::path& copy, std::uint64_t bytes) const {
    constexpr std::chrono::milliseconds progress_interval{100};
    const auto source = lmdb_file::open_stopped(home_, MDB_RDONLY);
    if (!source) return source.failure();
    if (auto made = create_folder(copy.parent_path()); !made) return made;
    const unique_fd target{::open(copy.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600)};
    if (!target.is_open()) return to_failure(errno, "cannot create the copy", copy);
    fs::permissions(copy, fs::status(home_).permissions());
    give_to_owner_of(home_, copy);
    give_to_owner_of(home_, copy.parent_path());
    auto copying = std::async(std::launch::async, ::mdb_env_copyfd2, (*source)->context().env, target.get(),
                              unsigned{MDB_CP_COMPACT});
    while (copying.wait_for(progress_interval) != std::future_status::ready)
      options_.on_progress("copying", fs::file_size(copy), bytes);
    int code = copying.get();
    if (code == MDB_SUCCESS && ::fsync(target.get()) != 0) code = errno;
    if (code != MDB_SUCCESS) return to_failure(code, "cannot copy the storage", copy);
    ::posix_fadvise(target.get(), 0, 0, POSIX_FADV_DONTNEED);  // so that the verification reads the disk
    return sync_folder(copy.parent_path());
  }

  result<void> edit(const fs::path& copy_folder) const {
    for (const char* name : redo_file_names) {
      if (fs::exists(options_.folder / name)) fs::copy_file(options_.folder / name, copy_folder / name);
    }
    return options_.edit(copy_folder);
  }

  result<void> verify(const fs::path& path) const {
    constexpr std::uint64_t step_bytes = 4 * mebibyte;
    options_.on_progress("verifying", 0, 0);
    if (auto sound = check_file(path, UINT64_MAX); !sound) return sound;
    const auto file = lmdb_file::open_stopped(path, MDB_RDONLY);
    if (!file) return file.failure();
    const lmdb_snapshot rows{(*file)->context()};
    verification position;
    for (std::uint64_t done = 0; !position.is_done; done += step_bytes) {
      options_.on_progress("verifying", done, fs::file_size(path));
      if (auto intact = verify_rows((*file)->context(), rows, position, step_bytes); !intact) return intact;
    }
    return {};
  }

  /// Names the original if the damage comes from there.
  result<void> verify_copy(const fs::path& copy) const {
    auto intact = verify(copy);
    if (intact || options_.edit) return intact;
    auto original = verify(home_);
    return original ? intact : original;
  }

  result<void> publish(const fs::path& replacement) const {
    fs::rename(replacement, home_);
    return sync_folder(home_.parent_path());
  }

  const rewrite_options& options_;
  fs::path home_;
};

result<void> run_step(const rewrite_options& options, result<void> (file_rewrite::*step)() const) try {
  return (file_rewrite{options}.*step)();
} catch (const fs::filesystem_error& problem) {
  return to_failure(problem.code().value(), "cannot rewrite the storage", problem.path1());
} catch (const lmdb::error& problem) {
  return to_failure(problem.code(), "cannot rewrite the storage", options.folder);
} catch (const core::table_error& problem) {
  return error{problem.code(), problem.what(), {}};
}

}  // namespace

void remove_unfinished_copy(const fs::path& folder) {
  std::error_code ignored;
  fs::remove_all(copy_folder_of(home_of_data(folder)), ignored);
}

bool is_in_work_folder(const fs::path& folder) { return leads_to_work_copy(home_of_data(folder)); }

result<void> finish_rewrite(const rewrite_options& options) {
  auto returned = run_step(options, &file_rewrite::bring_home);
  auto removed = run_step(options, &file_rewrite::remove_leftovers);
  return returned ? removed : returned;
}

result<void> rewrite_data_file(const rewrite_options& options) {
  auto replaced = run_step(options, &file_rewrite::replace_original);
  auto finished = finish_rewrite(options);
  return replaced ? finished : replaced;
}

std::uint64_t allocated_bytes(const fs::path& file) {
  struct stat status {};
  return ::stat(file.c_str(), &status) == 0 ? static_cast<std::uint64_t>(status.st_blocks) * S_BLKSIZE : 0;
}

}  // namespace hive::persistence
