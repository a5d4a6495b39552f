#pragma once

#include <map>
#include <string>
#include <vector>

#include "apps/executor/run_folder.hpp"
#include "base/file_io.hpp"

namespace hive::executor {

/// Notices that a process opens a withheld input. Reading one fails, but a shell ignores that in `<(...)` and in an
/// argument's `$(...)`. Takes an inotify instance only if an input is withheld, and notices nothing if none is left.
class withheld_inputs {
 public:
  /// `folder` must have been made for `inputs`.
  withheld_inputs(const run_folder& folder, const std::vector<step_input>& inputs);

  /// Why the first input that was opened is withheld. Empty if none was opened.
  std::string find_opened();

 private:
  unique_fd events_;
  std::map<int, std::string> reasons_;  // by watch descriptor
};

}  // namespace hive::executor
