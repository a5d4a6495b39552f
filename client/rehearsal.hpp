#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "client/declarations.hpp"

/// A rehearsal checks new code against the unfinished runs of a cluster, before it is deployed. See app::rehearse().
namespace hive {

struct rehearsal_options {
  /// Checks only the runs that are pinned to this worker version, or with an empty text, to none. Default: all runs.
  std::optional<std::string> version{};
  /// How long the replay of one run may take, up to a day. After that the run is unchecked, and its thread is left
  /// behind, where it may go on using whatever the workflow's handler refers to.
  duration timeout{120'000};
  /// Gets the number of runs that are done, and the total. It is called on the rehearsing thread.
  std::function<void(std::size_t done, std::size_t total)> on_progress{};
};

/// A run that the code would not continue cleanly.
struct rehearsed_run {
  enum class verdict : std::uint8_t {
    bug,        // the run would be parked, or has an open child that cannot start
    warning,    // it would accept changed arguments, skip an entry, stay asleep, or meet an unfit value
    unchecked,  // it could not be replayed, for example because its workflow was renamed
  };

  std::string task_id;
  std::string task_type;
  /// The worker version that the run is pinned to; empty if it has none.
  std::string version;
  verdict outcome;
  /// What the replay has found, or why the run could not be checked.
  std::vector<std::string> messages;
};

/// The result of a rehearsal.
struct rehearsal {
  /// Empty if all runs would continue cleanly.
  std::vector<rehearsed_run> runs;
  /// How many runs were replayed, including those with a bug or warning.
  std::size_t checked = 0;

  /// The exit status for main(): 1 if a run has a bug or warning, or else 2 if one is unchecked, or else 0.
  [[nodiscard]] int exit_status() const;
};

/// A report for people: each run with its messages, and then a summary. Every line ends with a newline.
[[nodiscard]] std::string to_string(const rehearsal& found);

}  // namespace hive
