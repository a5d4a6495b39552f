#pragma once

#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include "client/worker.hpp"

namespace hive::apps {

/// The input files that an attempt puts into a `cwd`, among the user's own files. They are listed in a hidden file
/// there, so that the next attempt can tell them from the user's if this worker crashes.
class staged_inputs {
 public:
  staged_inputs(task_context& task, std::filesystem::path folder);
  /// Removes the inputs and their list, unless a later attempt has taken them over.
  ~staged_inputs();
  staged_inputs(const staged_inputs&) = delete;
  staged_inputs& operator=(const staged_inputs&) = delete;

  /// Clears away the inputs that an earlier attempt has left, and lists those of this one. Returns a failure if
  /// something else is in an input's place.
  std::optional<task_failure> claim_paths();
  /// Call once an input is in place.
  void add(const std::string& path) { staged_.push_back(folder_ / path); }

 private:
  struct input_list;

  [[nodiscard]] input_list read_list() const;
  void write_list();
  /// Removes the input if it is still `tree`. Otherwise the change may be the user's, so it gets another name.
  void clear_leftover(const std::string& path, const std::string& tree);

  task_context& task_;
  const std::filesystem::path folder_;
  const std::filesystem::path list_path_;
  std::vector<std::filesystem::path> staged_;
  bool has_claimed_ = false;
};

}  // namespace hive::apps
