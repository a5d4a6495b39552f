#include "apps/hivectl/storage/repair.hpp"

#include <fcntl.h>
#include <unistd.h>

#include <string>
#include <utility>

#include "apps/hivectl/cluster/cluster_recovery.hpp"
#include "apps/hivectl/commands/restore_files.hpp"
#include "apps/hivectl/storage/stopped_folder.hpp"
#include "base/wall_clock.hpp"
#include "migration/conversion.hpp"
#include "persistence/folder.hpp"

namespace hive::hivectl {
namespace {

/// The report as one line of JSON, and then each damaged value under a line with its name and size.
result<void> save_damaged_rows(const std::filesystem::path& folder, repair_report& report) {
  report.saved_file = folder / ("damaged-rows-" + std::to_string(wall_clock_ms()));
  std::string text = report.to_json().dump(-1, ' ', false, nlohmann::json::error_handler_t::replace) + "\n";
  for (const auto& row : report.rows.damaged)
    text += row.name + ", " + std::to_string(row.value.size()) + " bytes:\n" + row.value + "\n";
  const unique_fd file{::open(report.saved_file.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600)};
  if (!file.is_open() || !write_all(file.get(), text) || ::fsync(file.get()) != 0)
    return restore_failure("write", report.saved_file);
  persistence::give_to_owner_of(folder, report.saved_file);
  return persistence::sync_folder(folder);
}

result<void> remove_from_copy(const std::filesystem::path& copy, repair_report& report) {
  if (auto erased = persistence::erase_rows(copy / "data.mdb", report.rows.damaged); !erased) return erased;
  const auto opened = open_stopped(copy);
  if (!opened) return opened.failure();
  // Before any entry is applied: one that misses a row may write a wrong one in its place.
  auto rows = find_lost_rows(*(*opened)->read(), report.rows.damaged);
  if (!rows) return rows.failure();
  if (auto converted = migration::convert_if_old(**opened); !converted) return converted;
  auto change = (*opened)->write();
  if (change->size(core::table::log_meta) != 0) {
    if (auto alone = prepare_sole_member(*change); !alone) return alone;
  }
  auto lost = remove_owners(*change, *std::move(rows));
  if (!lost) return lost.failure();
  report.lost = *std::move(lost);
  if (auto committed = change->commit(); !committed) return committed;
  change.reset();
  return (*opened)->close();
}

result<void> remove_damaged_rows(persistence::rewrite_options& options, repair_report& report) {
  options.edit = [&](const std::filesystem::path& copy) {
    options.on_progress("removing damaged rows", 0, 0);
    if (auto removed = remove_from_copy(copy, report); !removed) return removed;
    // Saved before the copy takes effect, so that a kill cannot hide what was lost. The node's disk may be full.
    return save_damaged_rows(options.work_folder.empty() ? options.folder : options.work_folder, report);
  };
  auto rewritten = persistence::rewrite_data_file(options);
  if (!rewritten && !persistence::is_in_work_folder(options.folder)) {
    report.lost = {};
    report.saved_file.clear();
  }
  return rewritten;
}

}  // namespace

nlohmann::ordered_json repair_report::to_json() const {
  auto damaged = nlohmann::ordered_json::array();
  for (const auto& row : rows.damaged) damaged.push_back(row.name);
  return {{"checked_rows", rows.checked_rows},
          {"corrected_rows", rows.corrected},
          {"damaged_rows", damaged},
          {"lost_tasks", lost.tasks},
          {"lost_schedules", lost.schedules},
          {"lost_definitions", lost.definitions},
          {"lost_rows", lost.rows},
          {"lost_events_before_seq", lost.events_before_seq},
          {"saved_file", saved_file.string()}};
}

result<void> repair_folder(persistence::rewrite_options options, repair_report& report) try {
  auto lock = lock_stopped(options.folder);
  if (!lock) return lock.failure();
  // The corrections come first, because a damaged work copy could not be brought back.
  auto done = persistence::correct_rows(options.folder / "data.mdb", options.on_progress, report.rows);
  if (done) done = persistence::finish_rewrite(options);
  // A folder of format 1 has no redo log. It is not opened, because that would convert it.
  if (!done || (report.rows.checked_rows == 0 && !std::filesystem::exists(options.folder / "redo.0"))) return done;
  if (!report.rows.damaged.empty()) return remove_damaged_rows(options, report);
  lock->reset();
  options.on_progress("checking tables", 0, 0);
  const auto opened = open_stopped(options.folder);
  if (!opened) return opened.failure();
  // The checker knows only today's rules, and a converted member could not rejoin the cluster of its release.
  if (migration::is_old(*(*opened)->write())) return {};
  return require_consistent(*(*opened)->read());
} catch (const core::table_error& problem) {
  return error{problem.code(), problem.what(), {}};
}

}  // namespace hive::hivectl
