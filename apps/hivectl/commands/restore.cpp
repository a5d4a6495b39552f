#include "apps/hivectl/commands/restore.hpp"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdio>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "apps/hivectl/commands/restore_files.hpp"
#include "apps/hivectl/commands/rewind.hpp"
#include "apps/hivectl/export/owned_folder.hpp"
#include "apps/hivectl/storage/stopped_folder.hpp"
#include "base/hex_text.hpp"
#include "base/sha256.hpp"
#include "base/store_mark.hpp"
#include "base/time_text.hpp"
#include "client/calls/backup_seal.hpp"
#include "core/checker/check.hpp"
#include "core/machine/machine.hpp"
#include "core/queries/backup_pieces.hpp"
#include "core/queries/restore_hold.hpp"
#include "core/records/cluster_id.hpp"
#include "core/records/file_rows.hpp"
#include "core/tables/scans.hpp"
#include "migration/conversion.hpp"
#include "persistence/folder.hpp"
#include "persistence/last_backup_name.hpp"
#include "persistence/lmdb/file_check.hpp"
#include "persistence/store.hpp"
#include "replication/log/table_log_store.hpp"

namespace hive::hivectl {
namespace {

namespace fs = std::filesystem;

constexpr const char* data_name = "data.mdb";
constexpr const char* staging_name = "restoring";
constexpr std::size_t erase_chunk = 10'000;
constexpr int violations_shown_max = 5;

/// Removes what was made in the data folder unless all went well.
class staging_area {
 public:
  explicit staging_area(fs::path folder) : folder_(std::move(folder)) {
    std::error_code ignored;
    is_new_ = !fs::exists(folder_, ignored);
  }
  ~staging_area() {
    std::error_code ignored;
    if (is_ready_) fs::remove_all(path(), ignored);
    if (is_ready_ && !is_kept_ && !had_lock_) fs::remove(folder_ / "LOCK", ignored);
    if (is_ready_ && !is_kept_ && is_new_) fs::remove(folder_, ignored);  // only if it is empty
  }
  staging_area(const staging_area&) = delete;
  staging_area& operator=(const staging_area&) = delete;

  result<void> prepare() {
    std::error_code ignored;
    // The restored node would overwrite a redo log, without which the data file of a killed node is of no use.
    for (const char* name : {data_name, "redo.0", "redo.1"}) {
      if (!fs::exists(fs::symlink_status(folder_ / name, ignored))) continue;
      return error{errc::already_exists,
                   folder_.string() + " already contains " + name +
                       ": restore into an empty folder, or first move all of its files away together",
                   "--data-dir"};
    }
    if (auto made = persistence::create_folder(folder_); !made) return made;
    had_lock_ = fs::exists(folder_ / "LOCK", ignored);
    auto lock = persistence::lock_folder(folder_);
    if (!lock) return lock.failure();
    lock_ = std::move(*lock);
    is_ready_ = true;
    fs::remove_all(path(), ignored);  // of an attempt that was interrupted
    auto made = persistence::create_folder(path());
    persistence::give_to_owner_of(folder_, path());  // the owner must be able to remove it after a kill
    return made;
  }
  [[nodiscard]] fs::path path() const { return folder_ / staging_name; }

  /// What is ready becomes the folder's data.
  result<void> publish() {
    const auto from = path() / data_name;
    const auto to = folder_ / data_name;
    persistence::give_to_owner_of(folder_, from);
    persistence::give_to_owner_of(folder_, folder_ / "LOCK");
    if (::rename(from.c_str(), to.c_str()) != 0) return restore_failure("create", to);
    is_kept_ = true;
    const auto note = folder_ / persistence::last_backup_name;
    if (::rename((path() / persistence::last_backup_name).c_str(), note.c_str()) != 0)
      return restore_failure("create", note);
    return persistence::sync_folder(folder_);
  }

 private:
  fs::path folder_;
  unique_fd lock_;
  bool is_new_ = false;
  bool had_lock_ = false;
  bool is_ready_ = false;
  bool is_kept_ = false;
};

/// What the file says of itself at its end; none: nothing.
result<std::optional<backup_seal>> read_seal(int file, std::uint64_t bytes, const fs::path& path) {
  if (bytes < backup_seal_bytes) return std::optional<backup_seal>{};
  std::string last(backup_seal_bytes, '\0');
  const auto got = ::pread(file, last.data(), last.size(), static_cast<off_t>(bytes - last.size()));
  if (got != static_cast<ssize_t>(last.size())) return restore_failure("read", path);
  return parse_backup_seal(last);
}

/// A file without a checksum is a node's data.mdb, or an old backup. Refuses what is neither: another kind of file, or
/// a backup with files that has lost its end and would be restored without them.
result<void> check_unsealed(int file, std::uint64_t bytes, const fs::path& path) {
  const auto refusal = [&path](const std::string& why) { return error{errc::data_loss, path.string() + why, "FILE"}; };
  if (bytes == 0) return refusal(" is empty; use another backup");
  const auto state_bytes = persistence::end_of_pages(path);
  if (!state_bytes && state_bytes.failure().code != errc::data_loss) return state_bytes.failure();
  if (!state_bytes)
    return refusal(" is not a backup, or its start is damaged; if it is compressed or in an archive, unpack it first");
  std::string next(piece_header_bytes, '\0');
  const auto got = ::pread(file, next.data(), next.size(), static_cast<off_t>(*state_bytes));
  if (got < 0) return restore_failure("read", path);
  next.resize(static_cast<std::size_t>(got));
  // A piece's header consists of hexadecimal digits, unlike a page or a part of the checksum's text.
  if (next.empty() || next.find_first_not_of("0123456789abcdef") != std::string::npos) return {};
  return refusal(
      " contains files, but does not end with its checksum: it was truncated or changed; copy it again, or use another "
      "backup. To restore it without files, cut it to its first " +
      std::to_string(*state_bytes) + " bytes");
}

/// The storage's errors are about a node's data file, which here is only a temporary copy of the backup.
error about_backup(error failure, const fs::path& copy, const fs::path& backup) {
  if (failure.code != errc::data_loss) return failure;
  const auto replace = [&text = failure.message](std::string_view old_text, std::string_view new_text) {
    if (const auto at = text.find(old_text); at != std::string::npos) text.replace(at, old_text.size(), new_text);
  };
  replace(persistence::restore_advice, "; check that it was copied completely, or use another backup");
  replace(copy.string(), backup.string());
  return failure;
}

struct copied_state {
  std::uint64_t bytes = 0;
  std::optional<backup_seal> seal;
};

/// Copies the state in the file, and checks the whole file against its checksum if it has one (data_loss).
result<copied_state> copy_state(const fs::path& from, const fs::path& to, const restore_options& options) {
  const unique_fd source{::open(from.c_str(), O_RDONLY | O_CLOEXEC)};
  struct stat facts {};
  if (!source.is_open() || ::fstat(source.get(), &facts) != 0) return restore_failure("open", from);
  if (!S_ISREG(facts.st_mode)) return error{errc::invalid_argument, from.string() + " is not a file", "FILE"};
  const auto file_bytes = static_cast<std::uint64_t>(facts.st_size);
  const auto seal = read_seal(source.get(), file_bytes, from);
  if (!seal) return seal.failure();
  if (!*seal) {
    if (auto good = check_unsealed(source.get(), file_bytes, from); !good) return good.failure();
  }
  const unique_fd target{::open(to.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600)};
  if (!target.is_open()) return restore_failure("create", to);
  const std::uint64_t wanted = *seal ? file_bytes - backup_seal_bytes : file_bytes;
  const std::uint64_t state_bytes = *seal ? (*seal)->state_bytes.value_or(wanted) : wanted;
  // The pieces are read a second time.
  const std::uint64_t total = wanted + (wanted - std::min(wanted, state_bytes));
  std::vector<char> buffer(1U << 20U);
  std::uint64_t bytes = 0;
  sha256 digest;
  while (bytes < wanted) {
    const auto got = ::read(source.get(), buffer.data(), std::min<std::uint64_t>(buffer.size(), wanted - bytes));
    if (got < 0) return restore_failure("read", from);
    if (got == 0) break;
    if (*seal) digest.add({buffer.data(), static_cast<std::size_t>(got)});
    const std::uint64_t of_state =
        std::min(static_cast<std::uint64_t>(got), state_bytes - std::min(state_bytes, bytes));
    errno = of_state == 0 ? 0 : persistence::write_all(target.get(), {{{buffer.data(), of_state}, {}}}, bytes);
    if (errno != 0) return restore_failure("write", to);
    bytes += static_cast<std::uint64_t>(got);
    if (options.on_progress) options.on_progress(bytes, total);
  }
  if (*seal && ((*seal)->bytes != bytes || (*seal)->sha256 != to_hex(digest.finish())))
    return error{errc::data_loss,
                 from.string() + " is damaged: its SHA-256 checksum does not match; use another backup", "FILE"};
  if (::fsync(target.get()) != 0) return restore_failure("write", to);
  return copied_state{std::min(bytes, state_bytes), *seal};
}

/// The keys are taken in chunks: a long log would not fit into memory twice.
void clear(core::table_transaction& tables, core::table where) {
  for (;;) {
    const auto keys = core::keys_with_prefix(tables, where, {}, erase_chunk);
    if (keys.empty()) return;
    for (const auto& key : keys) tables.erase(where, key);
  }
}

std::uint64_t count_unfinished_runs(const core::table_reader& tables) {
  std::uint64_t count = 0;
  v1::TaskStatus status;
  tables.scan(core::table::task_status, {}, [&](std::string_view, std::string_view row) {
    if (status.ParseFromArray(row.data(), static_cast<int>(row.size())) && status.journal().is_active()) ++count;
    return true;
  });
  return count;
}

/// A backup is the state up to its applied entry, so its log must not be applied. Returns what the log was.
result<restored_store> drop_log(persistence::store& store) {
  const auto change = store.write();
  restored_store facts;
  facts.log_entries = change->size(core::table::log);
  facts.was_member = change->size(core::table::log_meta) > 0;
  const replication::state_point applied = replication::read_applied(*change);
  facts.applied_index = applied.index;
  facts.applied_term = applied.term;
  for (const auto where : std::array{core::table::log, core::table::log_meta}) clear(*change, where);
  if (auto done = change->commit(); !done) return done.failure();
  return facts;
}

result<restored_store> check_tables(const core::table_reader& tables, restored_store facts) {
  const auto checked = core::check(tables);
  if (!checked.violations().empty()) {
    std::string text = "the backup is inconsistent and was not restored:";
    for (int i = 0; i < std::min(checked.violations_size(), violations_shown_max); ++i)
      text += "\n  " + checked.violations(i);
    return error{errc::data_loss, text, {}};
  }
  facts.cluster_id = core::read_cluster_id(tables);
  facts.tasks = checked.tasks();
  facts.plans = checked.plans();
  facts.tokens = tables.size(core::table::token);
  facts.unfinished_runs = count_unfinished_runs(tables);
  core::machine rules;
  if (auto loaded = rules.load(tables); !loaded) return loaded.failure();
  facts.time_unix_ms = rules.applied_unix_ms();
  facts.rules_level = rules.rules_level();
  for (const v1::BackupPiece& piece : core::list_backup_pieces(tables)) {
    ++facts.pieces_named;
    facts.piece_bytes_named += piece.bytes();
  }
  return facts;
}

/// `mark`: that of the file store, if the store is this copy's own.
result<restored_store> prepare(const fs::path& folder, const std::string& mark, bool is_paused) {
  const auto store = open_stopped(folder);
  if (!store) return store.failure();
  persistence::verification all;
  if (auto intact = (*store)->verify(all, UINT64_MAX); !intact) return intact.failure();
  try {
    auto facts = drop_log(**store);
    if (!facts) return facts;
    result<void> done = migration::convert_if_old(**store);
    if (!done) return done.failure();
    facts = check_tables(*(*store)->read(), *std::move(facts));
    if (!facts) return facts;
    if (auto ledger = core::read_file_ledger(*(*store)->read()); !ledger.mark().empty()) {
      // The cluster that made the backup may still use the file store, so this copy must not pass for its owner.
      ledger.clear_mark();
      const auto change = (*store)->write();
      change->put(core::table::meta, core::file_ledger_key, ledger.SerializeAsString());
      done = change->commit();
    }
    if (done) {
      const auto change = (*store)->write();
      done = continue_after_rewind(
          *change, {"the node was restored from a backup", facts->pieces_named != 0 ? mark : "", is_paused});
      if (done) done = change->commit();
    }
    facts->is_paused = core::is_paused_by_restore(*(*store)->read());
    if (done) done = (*store)->close();  // only data.mdb is taken from it
    if (!done) return done.failure();
    return facts;
  } catch (const core::table_error& problem) {
    return error{problem.code(), problem.what(), {}};
  }
}

}  // namespace

result<restored_store> restore_store(const fs::path& file, const restore_options& options) {
  std::error_code unknown;
  if (!fs::exists(file, unknown)) return error{errc::not_found, "there is no file " + file.string(), "FILE"};
  staging_area staging(options.folder);
  if (auto done = staging.prepare(); !done) return done.failure();
  const auto copied = copy_state(file, staging.path() / data_name, options);
  if (!copied) return copied.failure();
  const bool has_files = copied->seal && copied->seal->state_bytes;
  if (!has_files && !options.files_folder.empty())
    return error{errc::invalid_argument, file.string() + " was made without --with-files", "--files-dir"};

  const fs::path files_folder = options.files_folder.empty() ? options.folder / "files" : options.files_folder;
  store_restorer files(files_folder, options.folder);
  const bool is_own_store = has_files && !files.is_marked();
  const std::string mark = is_own_store ? new_store_mark() : "";
  auto facts = prepare(staging.path(), mark, options.is_paused);
  if (!facts) return about_backup(facts.failure(), staging.path() / data_name, file);
  facts->bytes = copied->bytes;
  facts->has_checksum = copied->seal.has_value();
  if (has_files && facts->pieces_named != 0) {
    const std::uint64_t end = copied->seal->bytes;
    const std::uint64_t read_twice = end - copied->bytes;
    const auto pieces = files.restore(file, copied->bytes, end, mark, [&](std::uint64_t offset) {
      if (options.on_progress) options.on_progress(offset + read_twice, end + read_twice);
    });
    if (!pieces) return pieces.failure();
    facts->pieces_restored = *pieces;
    facts->files_folder = files_folder;
    facts->is_store_foreign = !is_own_store;
  }
  // Without a last backup, no alert would fire if the restored node is never backed up.
  if (auto noted =
          replace_file(staging.path() / persistence::last_backup_name, format_time(facts->time_unix_ms) + "\n");
      !noted)
    return error{noted.failure().code, noted.failure().message, "--data-dir"};
  if (auto done = staging.publish(); !done) return done.failure();
  files.keep();
  return facts;
}

}  // namespace hive::hivectl
