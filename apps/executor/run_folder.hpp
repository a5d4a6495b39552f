#pragma once

#include <array>
#include <ctime>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/result.hpp"

namespace hive::executor {

/// The result of a step that this one needs, as a process reads it.
struct step_input {
  std::string step_name;
  std::string bytes;
  /// More was written than was kept: the file is called `<step>.truncated`, so that nobody takes a part for the whole.
  bool is_truncated = false;
  /// The step was an array: the file has a line for each of its items, and is called `<step>.jsonl`.
  bool is_array = false;
  /// Of an array: a folder `<step>` instead, with a file for each line. More than 10,000 are invalid_argument.
  bool has_item_files = false;
  /// If this is set, an empty folder stands in for the input, so that reading it fails.
  std::string why_withheld = {};
};

/// The file name of an input, which no other input has: the step's name with '/', '%', control letters, a leading '.'
/// and the '.' of an ending ".truncated" as %XX, plus ".jsonl" or ".truncated" where it applies; "%input-<n>", n the
/// place among the inputs, if that were longer than a file name may be.
std::string input_file_name(const step_input& input, std::size_t index);

/// Removes a folder with all that it holds, also what its owner took permissions from. As far as the system lets it.
void remove_folder(const std::string& path);

/// A run's folder that can be used again, and when each of its parts was last changed.
struct clean_folder {
  std::string path;
  std::array<timespec, 4> changed_at{};
  bool is_index_empty = false;
};

/// A temporary folder for one run, removed with everything in it by the destructor:
/// inputs/<step>, inputs.json (step name -> file name), script, and tmp/ for the process itself.
class run_folder {
 public:
  /// Makes `path`, which must not exist. unavailable with the system's words if the folder or a file cannot be written.
  static result<run_folder> create(std::string path, const std::vector<step_input>& inputs, const std::string& script);
  /// Takes what keep() gave. Some file systems search longer for the place of a new folder the more were removed
  /// lately, so that most of the time of a short process would go into its folders.
  static result<run_folder> reuse(clean_folder clean, const std::vector<step_input>& inputs, const std::string& script);

  run_folder(run_folder&& other) noexcept
      : path_(std::exchange(other.path_, {})),
        files_(std::move(other.files_)),
        is_index_empty_(other.is_index_empty_),
        known_(std::exchange(other.known_, std::nullopt)) {}
  run_folder(const run_folder&) = delete;
  run_folder& operator=(const run_folder&) = delete;
  run_folder& operator=(run_folder&&) = delete;
  ~run_folder();

  /// After the run: the folder, if only what create() makes without inputs is there, as it was made; then it is not
  /// removed. Else nothing.
  std::optional<clean_folder> keep();

  [[nodiscard]] const std::string& path() const { return path_; }
  [[nodiscard]] std::size_t files_count() const { return files_.size(); }
  [[nodiscard]] std::string inputs() const { return path_ + "/inputs"; }
  [[nodiscard]] const std::string& input(std::size_t position) const { return files_[position]; }
  [[nodiscard]] std::string index() const { return path_ + "/inputs.json"; }
  [[nodiscard]] std::string script() const { return path_ + "/script"; }
  [[nodiscard]] std::string scratch() const { return path_ + "/tmp"; }

 private:
  explicit run_folder(std::string path) : path_(std::move(path)) {}
  [[nodiscard]] result<void> fill(const std::vector<step_input>& inputs, const std::string& script);

  std::string path_;
  std::vector<std::string> files_;  // inputs and script, as written
  bool is_index_empty_ = false;
  std::optional<clean_folder> known_;  // set: nothing is written, and whoever touches a part changes its time
};

}  // namespace hive::executor
