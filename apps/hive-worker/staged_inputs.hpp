#pragma once

#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include "apps/hive-worker/input_list.hpp"
#include "client/client.hpp"
#include "client/worker.hpp"

namespace hive::apps {

/// The input files that an attempt puts into a `cwd`, among the user's own files. They are listed in a hidden file
/// there, so that a later attempt or task can tell them from the user's if this worker crashes.
class staged_inputs {
 public:
  /// `node` is asked about other tasks whose inputs are in the way.
  staged_inputs(task_context& task, client& node, std::filesystem::path folder);
  /// Removes the inputs and their list, except for those that a later attempt or task has taken over.
  ~staged_inputs();
  staged_inputs(const staged_inputs&) = delete;
  staged_inputs& operator=(const staged_inputs&) = delete;

  /// Clears away the inputs that dead attempts have left, and lists those of this one. Returns a failure if something
  /// else is in an input's place.
  std::optional<task_failure> claim_paths();
  /// Call once an input is in place.
  void add(const v1::FileInput& input);

 private:
  /// The other task that lists `path`. If several do, the one whose input has the file's modification time.
  [[nodiscard]] std::optional<task_id> find_owner(const std::string& path, bool must_be_unchanged) const;
  /// Removes an input of an earlier attempt if it is still `tree`. Otherwise the change may be the user's, so it gets
  /// another name.
  void clear_own_leftover(const std::string& path, const std::string& tree);
  /// Removes the file at `path` if it is the unchanged input of another task's dead attempt. Otherwise says why not.
  std::optional<task_failure> clear_other_leftover(const std::string& path);

  task_context& task_;
  client& node_;
  const std::filesystem::path folder_;
  input_list list_;  // the earlier attempt's, until claim_paths() creates this one's
  std::vector<std::string> staged_;
  bool has_list_ = false;
};

}  // namespace hive::apps
