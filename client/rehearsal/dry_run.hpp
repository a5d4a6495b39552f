#pragma once

#include <memory>
#include <string>
#include <vector>

#include "client/handlers.hpp"
#include "client/rehearsal.hpp"
#include "hive/v1/api.pb.h"

namespace hive::detail {

/// What a replay has found. Without messages, the run would continue cleanly.
struct findings {
  rehearsed_run::verdict outcome = rehearsed_run::verdict::warning;
  std::vector<std::string> messages{};
};

/// An unfinished run, as the node has it.
struct stored_run {
  v1::TaskAssignment assignment{};
  /// The signals that it is suspended for.
  std::vector<v1::JournalKey> awaited_signals{};
  bool has_untaken_signals = false;
};

/// Runs a workflow's handler as far as the assignment's journal goes, which must be whole. No step runs, and nothing
/// is sent. Throws std::system_error if the system has no thread for it.
findings dry_run(std::shared_ptr<const handler_body> workflow, stored_run run, duration timeout);

}  // namespace hive::detail
