#pragma once

#include <filesystem>
#include <map>
#include <optional>
#include <set>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "apps/hive-worker/failed_folders.hpp"
#include "apps/hive-worker/output_search.hpp"
#include "apps/hive-worker/staged_inputs.hpp"
#include "client/client.hpp"
#include "client/files.hpp"
#include "client/worker.hpp"

namespace hive::apps {

/// The input files and outputs of one attempt of a process. Transfers wait for the store until the task is stopped.
class task_files {
 public:
  /// `cwd` is the payload's. If it is empty, the attempt gets an empty folder of its own below `workplace`.
  task_files(task_context& task, const file_client& files, const std::string& workplace, const std::string& cwd);
  /// Removes the attempt's folder, or the inputs that it put into `cwd`.
  ~task_files();
  task_files(const task_files&) = delete;
  task_files& operator=(const task_files&) = delete;

  [[nodiscard]] const std::filesystem::path& folder() const { return folder_; }
  /// Puts the inputs in place, once no other task is using their paths. Returns how the attempt ends if that fails.
  std::optional<task_outcome> stage_inputs(client& node);
  /// Adds the stored outputs to what the process has left. A missing or unfit output turns a success into a failure.
  /// So does a change to a shared input.
  task_outcome store_outputs(task_outcome outcome);
  /// Hands the attempt's own folder over, if the worker keeps such folders, and says in the task's log where it is.
  void keep_folder(failed_folders& keeper);

 private:
  /// Sets the progress message, unless the last one is too recent. Returns whether it did.
  bool report(double fraction, const std::string& message);
  transfer_options options_for(const std::string& activity);
  /// Makes a copy of an external input, or a link to it. Returns how the attempt ends if that fails.
  std::optional<task_outcome> place_external_input(const v1::FileInput& input, bool is_copied);
  std::optional<task_outcome> place_external_inputs();
  std::optional<task_outcome> place_copy(const std::filesystem::path& original, const std::string& path);
  /// Gives each copy the sidecars that add to its name, because they may hold a part of its data.
  std::optional<task_outcome> place_sidecars();
  /// Fails the attempt if an external file has changed behind its link.
  void check_originals(task_outcome& outcome);
  /// Removes the links and unchanged copies that an output folder or a glob would take.
  void remove_inner_inputs();
  /// Adds an input and all paths in it to `input_paths_`, if the task has a glob.
  result<void> note_input_paths(const v1::FileInput& input);
  result<v1::FileRef> upload_output(const v1::OutputSpec& output, const found_output& found);
  result<std::vector<v1::NamedFile>> upload_outputs(bool has_succeeded);
  /// Uploads them again after a wait for the store, during which the earlier ones may have expired.
  result<std::vector<v1::NamedFile>> upload_outputs_together(bool has_succeeded);
  /// Uploads the outputs of a failure although the task was told to stop. Leaves out those that take too long.
  result<std::vector<v1::NamedFile>> upload_outputs_after_timeout();
  /// Says in the task's log which outputs of a failure exist but are not among `stored`.
  void log_dropped_outputs(const std::vector<v1::NamedFile>& stored);

  task_context& task_;
  std::stop_token stop_ = task_.cancel_token();  // ends the transfers
  const file_client files_;
  const std::filesystem::path folder_;
  std::set<std::string> input_paths_;
  /// The size and time of each linked external file before the command, by its path in the folder.
  std::map<std::string, std::pair<std::uintmax_t, std::filesystem::file_time_type>> linked_files_;
  std::map<std::string, std::string> copies_;  // likewise, the version of each private copy
  const bool is_own_folder_;
  std::optional<staged_inputs> in_cwd_;  // set if inputs go into a folder of the user
  std::chrono::steady_clock::time_point reported_at_ = std::chrono::steady_clock::now();
  bool shows_transfer_ = false;  // the task's progress message is about a transfer or a wait
  bool has_waited_ = false;
};

}  // namespace hive::apps
