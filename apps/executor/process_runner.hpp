#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include "apps/executor/process_outcome.hpp"
#include "apps/executor/process_share.hpp"
#include "apps/executor/workplace.hpp"

namespace hive::executor {

enum class output_stream { standard_output, standard_error };

/// Which task this is; the process reads it from its environment.
struct run_identity {
  std::string task_id;  // HIVE_TASK_ID
  std::string attempt;  // HIVE_ATTEMPT and HIVE_FENCING_TOKEN
  std::string step;     // HIVE_STEP; empty for a task that is no step
  /// HIVE_DEADLINE_UNIX_MS, by this machine's clock; 0: none. The payload's own limit counts too, if it is earlier.
  std::int64_t deadline_unix_ms = 0;
  // Of an item of an array; else HIVE_ITEM, HIVE_ITEM_INDEX and HIVE_ITEM_COUNT are not there.
  std::string item = {};  // HIVE_ITEM: a text as it is, anything else as JSON
  std::uint32_t item_index = 0;
  std::uint32_t item_count = 0;
  // Of what a schedule has made; else HIVE_SCHEDULE and HIVE_FIRE_TIME are not there.
  std::string schedule = {};      // HIVE_SCHEDULE
  std::string fire_time = {};     // HIVE_FIRE_TIME
  std::string trace_parent = {};  // TRACEPARENT; empty: the task has no trace
  std::string trace_state = {};   // TRACESTATE
  /// These variables are set to withheld_value(), because the cache key of the step does not cover them.
  std::vector<std::string> withheld_variables = {};
};

struct run_options {
  /// Cancels: SIGTERM to the process group, SIGKILL after `kill_grace`.
  std::stop_token cancel;
  std::chrono::milliseconds kill_grace{5'000};
  /// Output as it arrives, in pieces of at most 64 KiB. While it blocks nothing is read, so a slow consumer slows the
  /// process; it must not block for ever. Null: none.
  std::function<void(output_stream, std::string_view)> on_output;
  /// on_output gets no more than this of a run; a note ends it.
  std::uint64_t streamed_bytes_max = 8 << 20;
  process_share share = {};
  /// The run lasts until the process's background processes have ended, except for daemons. If the process has failed,
  /// they get one second. A run that is stopped while it waits counts as killed by that signal.
  bool awaits_background = false;
  /// With `awaits_background`, the run waits for daemons too.
  bool awaits_daemons = false;
  /// Called with the id and name of each process that the run has awaited for a second, for at most eight. Null: none.
  std::function<void(const std::string&)> on_wait;
};

/// Runs a process to its end and cleans up. Its background processes are killed as soon as it has ended, or after the
/// wait that `options.awaits_background` asks for. Inputs and temporary files are removed.
///
/// Blocks; one thread a process. The environment is the worker's, then the payload's, then HIVE_TASK_ID, HIVE_ATTEMPT,
/// HIVE_FENCING_TOKEN, HIVE_STEP, HIVE_DEADLINE_UNIX_MS, HIVE_RUN_DIR, HIVE_INPUTS_DIR, HIVE_INPUTS_INDEX and
/// HIVE_TEMP_DIR, and those of an item, of a schedule and of a trace. Errors: not_found (no such program or folder);
/// unavailable (the system is out of something, or TMPDIR cannot be written: the worker's trouble, not the task's).
result<process_outcome> run_process(workplace& place, const process_payload& payload, const run_identity& identity,
                                    const std::vector<step_input>& inputs, const run_options& options);

}  // namespace hive::executor
