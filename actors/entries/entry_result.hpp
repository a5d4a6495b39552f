#pragma once

#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include <caf/response_promise.hpp>

#include "actors/context/local_messages.hpp"
#include "actors/entries/credit_book.hpp"
#include "core/machine/machine.hpp"

namespace hive {

/// A request, who waits for its answer, and what became of its commands.
struct pending_write {
  ledger_request_ptr request;
  caf::response_promise promise;
  std::uint64_t bytes = 0;  // of its commands
  std::vector<v1::Outcome> outcomes = {};
  std::optional<error> refusal = {};  // of the whole request, in place of the outcomes
};

/// What others go by, of the state behind an entry. The machine of a leader may be further by the time they are told.
struct state_summary {
  std::int64_t applied_unix_ms = 0;
  std::int64_t next_due_unix_ms = -1;       // of the first timer; -1: none
  std::int64_t next_schedule_unix_ms = -1;  // when the next time of a schedule starts; -1: none has one
  std::uint64_t digest = 0;                 // 0: none yet
  std::uint32_t rules_level = 0;
  bool has_queue_defaults = false;
};

/// All that comes of an entry beside its rows. Nothing of it leaves the node before the entry is committed.
struct entry_result {
  std::size_t commands = 0;
  std::int64_t gap_ms = 0;  // in the log's time, as its commands have noted it
  core::effects effects;
  state_summary state;
  core::usage_changes usage;
  // On the node that made it:
  std::vector<pending_write> writes;
  std::vector<std::pair<worker_id, credit_book::figures>> slots;  // of the workers that it has touched
};

}  // namespace hive
