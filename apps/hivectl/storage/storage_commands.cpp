#include "apps/hivectl/storage/storage_commands.hpp"

#include <algorithm>
#include <cstdint>
#include <filesystem>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "apps/hivectl/output/transfer_line.hpp"
#include "apps/hivectl/storage/repair.hpp"
#include "apps/hivectl/storage/stopped_folder.hpp"
#include "base/text.hpp"
#include "persistence/folder.hpp"
#include "persistence/offline/file_rewrite.hpp"

namespace hive::hivectl {
namespace {

struct storage_arguments {
  std::string data_dir;
  std::string work_dir;
};

/// The progress line is cleared when the returned options are destroyed.
persistence::rewrite_options with_progress_line(const storage_arguments& told) {
  const auto line = std::make_shared<transfer_line>("data.mdb");
  return {told.data_dir, told.work_dir, [line](std::string_view stage, std::uint64_t done, std::uint64_t total) {
            if (total == 0) return line->show(std::string{stage} + " ...");
            line->draw(std::min(done, total), total, stage);
          }};
}

int fail_storage(const storage_arguments& told, error failure, const std::string& damage_advice) {
  if (const std::string_view general = persistence::restore_advice; failure.message.ends_with(general))
    failure.message.resize(failure.message.size() - general.size());
  if (failure.code == errc::unavailable) return fail(failure, "stop the node first");
  if (persistence::is_in_work_folder(told.data_dir))
    return fail(failure,
                "data.mdb is a link to the only copy of the data, in the work folder. Keep that folder, fix the "
                "problem, and run this command again");
  return fail(failure, failure.code == errc::data_loss ? damage_advice : std::string{});
}

result<void> compact_folder(const persistence::rewrite_options& options) {
  const auto lock = lock_stopped(options.folder);
  if (!lock) return lock.failure();
  const bool is_resumed = persistence::is_in_work_folder(options.folder);
  if (auto finished = persistence::finish_rewrite(options); !finished || is_resumed) return finished;
  return persistence::rewrite_data_file(options);
}

int compact_storage(const session& context, const storage_arguments& told) {
  const auto file = std::filesystem::path{told.data_dir} / "data.mdb";
  const std::uint64_t before = persistence::allocated_bytes(file);
  if (const auto done = compact_folder(with_progress_line(told)); !done)
    return fail_storage(told, done.failure(), "hivectl storage repair --data-dir " + told.data_dir);
  const std::uint64_t after = persistence::allocated_bytes(file);
  return print_outcome(context, {{"data_dir", told.data_dir}, {"bytes_before", before}, {"bytes_after", after}},
                       "compacted " + file.string() + " from " + byte_count(before) + " to " + byte_count(after));
}

void print_repair(const output& out, const repair_report& report) {
  std::vector<std::pair<std::string, std::string>> lines{{"checked", plural(report.rows.checked_rows, "row")}};
  for (const auto& name : report.rows.corrected) lines.emplace_back("corrected", name);
  for (const auto& row : report.rows.damaged) lines.emplace_back("damaged", row.name);
  const repair_losses& lost = report.lost;
  for (const auto& id : lost.tasks) lines.emplace_back("lost", id + ", with any steps or items");
  for (const auto& name : lost.schedules) lines.emplace_back("lost", "schedule " + name);
  for (const auto& name : lost.definitions) lines.emplace_back("lost", "definition " + name);
  for (const auto& name : lost.rows) lines.emplace_back("lost", name);
  if (lost.events_before_seq != 0)
    lines.emplace_back("lost", "the events before number " + std::to_string(lost.events_before_seq));
  lines.emplace_back("saved in", report.saved_file.string());
  out.print_fields(lines);
}

const char* repair_verdict(const persistence::row_findings& rows) {
  if (rows.checked_rows == 0) return "No row in data.mdb has a checksum yet, so only its pages were checked.";
  if (!rows.damaged.empty())
    return "The damaged rows are gone, and the tables are consistent. Check the disk, start the node, and create\n"
           "again what was lost.";
  if (rows.corrected.empty()) return "No damage was found, and the tables are consistent.";
  return "Nothing was lost, and the tables are consistent. Check the disk, and start the node.";
}

int repair_storage(const session& context, const storage_arguments& told) {
  repair_report report;
  const auto done = repair_folder(with_progress_line(told), report);
  if (done || report.rows.checked_rows != 0) {
    if (context.out.is_table()) {
      print_repair(context.out, report);
      if (done) context.out.print_line(repair_verdict(report.rows));
    } else {
      auto value = report.to_json();
      value["is_repaired"] = done.has_value();
      context.out.print_value(value);
    }
  }
  if (done) return 0;
  return fail_storage(told, done.failure(),
                      "if a cluster has healthy members, replace this member: see hivectl cluster replace --help. "
                      "Otherwise keep this folder, and restore a backup into a new one with hivectl restore");
}

}  // namespace

void add_storage_commands(CLI::App& app, session& context) {
  auto* storage = app.add_subcommand("storage", "Compact or repair the data folder of a stopped node.");
  storage->require_subcommand(1);
  const auto told = std::make_shared<storage_arguments>();
  const auto add = [&](const char* name, const char* about, auto run, const std::string& notes) {
    auto* command = storage->add_subcommand(name, about);
    command->add_option("--data-dir", told->data_dir, "Data folder of the stopped node")->required()->type_name("DIR");
    command->add_option("--work-dir", told->work_dir, "Folder on another disk, if the node's has no room for a copy")
        ->type_name("DIR");
    command->footer(notes +
                    "\nRun this as the node's user or as root. If it is interrupted, keep the work folder and run it "
                    "again.");
    on_chosen(*command, context, run, told);
  };
  add("compact", "Return the free space in a stopped node's database to the disk.", compact_storage,
      "Keeps all data, task ids and the storage format, and a member's log, vote and identity. In a cluster, compact\n"
      "one member at a time.");
  add("repair", "Correct or remove the damaged rows of a stopped node.", repair_storage,
      "Corrects a flipped bit in a row of up to 64 KiB. Other damaged rows are saved and, if that is safe, removed "
      "with the\n"
      "task or plan that they belong to. If the cluster has other members, such rows need hivectl cluster replace.");
}

}  // namespace hive::hivectl
