#pragma once

#include <string>

#include "base/ids.hpp"
#include "hive/v1/worker.pb.h"

/// How the runs that earlier releases have begun differ from today's. No other file reads that from an assignment.
namespace hive::durable {

/// The rules under which a journal was written. They hold until its run restarts.
struct run_facts {
  /// False for a run of release 1.1.0. Its calls match by their count, and it has no positions or markers.
  bool has_digests;
  /// False for a run of a plain task. Its cancel arrives once, and the calls after that still run.
  bool has_final_cancel;
};

inline run_facts facts_of(const v1::TaskAssignment& run) {
  return {.has_digests = !run.step_key_prefix().empty(), .has_final_cancel = run.is_structured()};
}

/// A run of release 1.1.0 keeps its old prefix, which other systems have seen.
inline std::string step_key_prefix_of(const v1::TaskAssignment& run) {
  if (facts_of(run).has_digests) return run.step_key_prefix();
  return to_string(task_id{run.task_id()}) + "/" + std::to_string(run.journal().generation());
}

/// Copies these facts from the assignment's journal, as a node does.
inline void take_facts_from_journal(v1::TaskAssignment& run) {
  run.set_step_key_prefix(run.journal().step_key_prefix());
  run.set_is_structured(run.journal().is_structured());
}

}  // namespace hive::durable
