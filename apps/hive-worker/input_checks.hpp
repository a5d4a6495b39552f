#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/external_inputs.hpp"
#include "client/worker.hpp"

namespace hive::apps {

/// Lets the cache reuse a command's work only if its inputs have matched their fingerprints. A cached command fails if
/// data that it gets has changed. After any other difference, its result is marked, so that the cache reuses neither
/// it nor the steps after it. An uncached command is only marked: its job may be to move the input.
///
/// A path and its sidecars must match before the command, and keep their sizes, times and inodes until it has
/// ended, because a file may be half written in between. URLs are compared only at the end.
class input_watch {
 public:
  explicit input_watch(task_context& task);

  /// Compares the paths with their fingerprints, or with what the last call has seen.
  std::optional<task_failure> check_paths();
  /// Call once the inputs are in place. Changes to the originals of private copies no longer fail the command then.
  std::optional<task_failure> check_copies();
  task_outcome finish(task_outcome outcome);

 private:
  struct watched_path {
    external_input input;
    bool is_read_in_place = true;
    std::optional<std::map<std::string, std::string>> versions = {};
  };

  task_context& task_;
  std::vector<watched_path> paths_;
  std::vector<external_input> urls_;
  std::map<std::string, std::string> doubts_;  // a note for the log, by location
};

}  // namespace hive::apps
