#pragma once

#include <cstdint>
#include <filesystem>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "apps/hive-worker/input_list.hpp"
#include "client/client.hpp"
#include "client/worker.hpp"

namespace hive::apps {

/// The input files that an attempt puts into a `cwd`, among the user's own files and the inputs of other tasks. They
/// are recorded in an input_list, which reserves their paths. If this worker crashes, the list lets a later attempt
/// or task tell them from the user's files.
///
/// Attempts that want the same content at a path share one copy, and the last of them removes it. Any other overlap
/// makes the later attempt wait. An attempt takes all its paths at once and holds none while it waits, so attempts
/// cannot deadlock.
class staged_inputs {
 public:
  /// Downloads an input to the given path.
  using fetcher = std::function<result<void>(const std::filesystem::path&)>;

  /// `node` is asked about other tasks whose inputs are in the way.
  staged_inputs(task_context& task, client& node, std::filesystem::path folder);
  ~staged_inputs() { release(); }
  staged_inputs(const staged_inputs&) = delete;
  staged_inputs& operator=(const staged_inputs&) = delete;

  /// Waits until no running task is in the way, clears away the inputs that dead attempts have left, and lists those of
  /// this one. Calls `on_wait` repeatedly with a progress message. Returns how the attempt ends if it is stopped, or if
  /// something else is in an input's place.
  std::optional<task_outcome> claim_paths(const std::function<void(const std::string&)>& on_wait);
  /// Puts an input in place, unless it is shared. Replaces nothing, and leaves no partial download.
  result<void> place(const v1::FileInput& input, const fetcher& fetch);
  /// Call before the process starts. Takes the list out of its sight where possible.
  void hide_list();
  /// Call after the process has ended. Returns a failure if a shared file has changed, because the process may then
  /// have read another task's data.
  [[nodiscard]] std::optional<task_failure> check_shared_files() const;

 private:
  /// The list of another task, with a path that overlaps one of this task's.
  struct other_list {
    task_id task;
    input_list file;
    input_list::contents listed;
    bool is_running = false;
    std::string why_kept{};  // why its inputs must stay although it does not seem to run; empty: they may be removed
    bool is_retryable = false;
  };
  struct claim_result {
    std::string waits_for;  // a progress message; empty unless the attempt must try again
    std::optional<task_failure> failure;
  };

  /// These need the cwd_lock.
  claim_result try_claim(input_list::contents own);
  [[nodiscard]] std::vector<other_list> read_overlapping(const input_list::contents& own) const;
  void check_if_running(other_list& other) const;
  /// Returns a progress message if a running task is in the way. Otherwise notes in `own` which inputs can be shared.
  std::string find_obstacle(const std::vector<other_list>& others, input_list::contents& own) const;
  /// Frees the path of an input that is not shared. Otherwise says why not.
  std::optional<task_failure> clear_path(const v1::FileInput& input, const input_list::contents& earlier,
                                         std::vector<other_list>& others);
  /// Removes an input of an earlier attempt if it is still `tree`. Otherwise the change may be the user's, so it gets
  /// another name.
  void clear_own_leftover(const std::string& path, const std::string& tree);
  /// Removes the file at `path` if it is the unchanged input of `owner`'s dead attempt. Otherwise says why not.
  std::optional<task_failure> clear_other_leftover(const std::string& path, const other_list& owner);
  [[nodiscard]] task_failure path_is_taken(const std::string& path, const std::string& advice,
                                           bool is_retryable = false) const;

  /// Whether the shared inputs still have their content. Notes in `changed_` one that does not.
  bool verify_shared();
  /// Removes the inputs and their list, except for those that another attempt shares or has taken over.
  void release();

  task_context& task_;
  client& node_;
  const std::filesystem::path folder_;
  input_list list_;                                  // the earlier attempt's, until this one has claimed its paths
  std::map<std::string, input_list::entry> staged_;  // by path: the inputs that are in place
  std::map<std::string, std::int64_t> changed_;      // by path: modified_ns of a copy that its task has changed
  bool has_list_ = false;
};

}  // namespace hive::apps
