#include <unistd.h>

#include <filesystem>
#include <iostream>
#include <nlohmann/json.hpp>

#include "apps/hivectl/commands/restore.hpp"
#include "apps/hivectl/output/progress.hpp"
#include "apps/hivectl/session.hpp"
#include "base/time_text.hpp"

namespace hive::hivectl {
namespace {

constexpr std::size_t bar_width = 30;
constexpr auto redraw_interval = std::chrono::milliseconds(100);

struct backup_arguments {
  std::string file;
  std::string data_dir;
  bool is_overwriting = false;
};

/// One line on a terminal's stderr that is redrawn; nothing elsewhere.
class transfer_line {
 public:
  void draw(std::uint64_t done, std::uint64_t total) {
    if (!is_shown_) return;
    const auto now = std::chrono::steady_clock::now();
    if (done < total && now - drawn_at_ < redraw_interval) return;
    drawn_at_ = now;
    const double share = total == 0 ? 1.0 : static_cast<double>(done) / static_cast<double>(total);
    std::cerr << "\r\x1b[K" << progress_bar(share, bar_width) << " " << byte_count(done) << " of " << byte_count(total)
              << std::flush;
  }
  void begin() const {
    if (is_shown_) std::cerr << "the node is copying its state ..." << std::flush;
  }
  ~transfer_line() {
    if (is_shown_) std::cerr << "\r\x1b[K" << std::flush;
  }

 private:
  bool is_shown_ = ::isatty(STDERR_FILENO) == 1;
  std::chrono::steady_clock::time_point drawn_at_;
};

int back_up(session& context, const backup_arguments& told) {
  std::error_code ignored;
  const auto there = std::filesystem::symlink_status(told.file, ignored);  // a link is there, wherever it leads
  if (!told.is_overwriting && std::filesystem::exists(there))
    return fail(context,
                {errc::already_exists, told.file + " already exists: choose another file, or add --overwrite", "FILE"});
  const auto connection = context.connection();
  if (!connection) return context.failed_status;
  const auto begun_at = std::chrono::steady_clock::now();
  const auto bytes = [&] {
    transfer_line line;
    line.begin();
    return connection->backup(told.file, [&line](std::uint64_t done, std::uint64_t total) { line.draw(done, total); });
  }();
  if (!bytes && bytes.failure().field == "file")
    return fail(bytes.failure(), bytes.failure().code == errc::resource_exhausted
                                     ? "free some disk space on this machine, or choose a file on another disk"
                                     : std::string{});
  if (!bytes) return fail(context, bytes.failure());
  const auto took_ms =
      std::chrono::duration_cast<std::chrono::milliseconds>(std::chrono::steady_clock::now() - begun_at).count();
  const auto path = std::filesystem::absolute(told.file, ignored).string();
  if (!context.out.is_table()) {
    context.out.print_value({{"file", path}, {"bytes", *bytes}, {"took_ms", took_ms}});
    return 0;
  }
  context.out.print_fields({{"backup", path}, {"size", byte_count(*bytes)}, {"took", std::to_string(took_ms) + " ms"}});
  context.out.print_line("restore it with hivectl restore FILE --data-dir DIR, where DIR is a new folder");
  if (const auto status = connection->status(); status && status->files().pieces() != 0)
    context.out.print_line("the backup names " + byte_count(status->files().bytes()) +
                           " of files, but does not contain them: copy the file store separately");
  return 0;
}

/// "2026-12-25T18:00:00Z, entry 812 of term 3".
std::string describe_moment(const restored_store& restored) {
  std::string time = restored.time_unix_ms == 0 ? "its first start" : format_time(restored.time_unix_ms);
  if (restored.applied_index == 0) return time;
  return time + ", entry " + std::to_string(restored.applied_index) + " of term " +
         std::to_string(restored.applied_term);
}

int restore(const session& context, const backup_arguments& told) {
  const auto restored = restore_store(told.file, told.data_dir);
  if (!restored) return fail(context, restored.failure());
  if (!context.out.is_table()) {
    context.out.print_value({{"data_dir", told.data_dir},
                             {"bytes", restored->bytes},
                             {"tasks", restored->tasks},
                             {"plans", restored->plans},
                             {"has_checksum", restored->has_checksum},
                             {"time_unix_ms", restored->time_unix_ms},
                             {"rules_level", restored->rules_level},
                             {"applied_index", restored->applied_index},
                             {"applied_term", restored->applied_term},
                             {"was_member", restored->was_member},
                             {"log_entries_removed", restored->log_entries}});
    return 0;
  }
  context.out.print_fields(
      {{"restored", told.data_dir},
       {"size", byte_count(restored->bytes)},
       {"as of", describe_moment(*restored)},
       {"rules", "level " + std::to_string(restored->rules_level)},
       {"tasks", std::to_string(restored->tasks)},
       {"plans", std::to_string(restored->plans)},
       {"check", restored->has_checksum ? "checksum matches, and the tables are consistent"
                                        : "the tables are consistent; the backup has no checksum"}});
  context.out.print_line("");
  if (restored->was_member)
    context.out.print_line(
        "This backup is from a cluster member. Its Raft log and vote were removed, so the data folder now starts as a\n"
        "standalone node. To build a cluster from it, start it with cluster.name and a cluster.node_id that the old\n"
        "cluster never used, run hivectl cluster init, and add nodes with empty data folders.\n"
        "If the old cluster still works, do not use this folder for one of its members: see hivectl cluster replace "
        "--help");
  context.out.print_line("next:  hived --data-dir " + told.data_dir);
  return 0;
}

}  // namespace

void add_backup_commands(CLI::App& app, session& context) {
  const auto told = std::make_shared<backup_arguments>();
  auto* backing = app.add_subcommand("backup", "Back up a running node's whole state to a file.");
  backing->add_option("FILE", told->file, "Backup file; written as FILE.part, then renamed")->required();
  backing->add_flag("--overwrite", told->is_overwriting, "Replace FILE if it exists, once the new one is complete");
  backing->footer(
      "The backup contains every write that was acknowledged before the command began. While it runs, the node needs\n"
      "free disk space for a copy of its data.");
  backing->callback([&context, told] { context.action = [&context, told] { return back_up(context, *told); }; });

  auto* restoring = app.add_subcommand("restore", "Restore a backup into a data folder. Needs no running node.");
  restoring->add_option("FILE", told->file, "File written by hivectl backup")->required();
  restoring->add_option("--data-dir", told->data_dir, "Data folder for hived; created if missing")
      ->required()
      ->type_name("DIR");
  restoring->footer(
      "Run this on the node's machine, as the node's user or as root (the files then get the folder's owner).\n"
      "The checksum and the tables are verified first. Tasks and plans resume from the time of the backup, so work "
      "that\n"
      "finished after it runs again.");
  restoring->callback([&context, told] { context.action = [&context, told] { return restore(context, *told); }; });
}

}  // namespace hive::hivectl
