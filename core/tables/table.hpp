#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>

#include "base/errc.hpp"

namespace hive::core {

/// Every table of the state machine. Keys are big-endian, so that byte order is numeric order
/// (core/tables/keys.hpp builds them). The order of this enum may grow at its end only.
enum class table : std::uint8_t {
  meta,                 // name -> value: next ids, applied index, retention marks
  task_spec,            // task -> TaskSpec; immutable
  task_status,          // task -> TaskStatus; small, rewritten on every change
  task_result,          // task -> TaskResult
  task_log,             // task | offset -> TaskLogChunk
  task_by_state,        // state | task -> ""; all states but queued (see ready), leased and running (see lease)
  ready,                // signature | inverted priority | task -> ""; exactly the queued tasks
  lease,                // worker (0: driven by hand) | task -> ""; exactly the leased and running tasks
  signature,            // signature -> Signature
  timer,                // due ms | kind | id -> ""
  idempotency,          // 't' or 'p' | key -> id of the task or plan that it created | hash of what was asked for
  counter,              // name -> int64 big-endian
  worker,               // worker -> Worker
  worker_name,          // name -> worker
  plan,                 // plan -> PlanSpec
  plan_status,          // plan -> PlanStatus
  plan_step,            // plan | index -> PlanStep
  plan_step_name,       // plan | name -> index
  plan_edge,            // plan | from index | to index -> ""; `to` needs `from`
  plan_parked,          // plan | index -> ""; ready steps of a paused plan
  event,                // seq -> the events from there on (core/records/event_rows.hpp)
  log,                  // index -> entry of the replicated log; of this node, not of the state machine (replication/)
  log_meta,             // name -> vote, applied point, snapshot point, first index; as `log`
  token,                // SHA-256 of its secret -> Token
  plan_bad_step,        // plan | index -> ""; steps that make their plan fail, of a plan whose steps have rules
  plan_waiting,         // plan | index -> ""; ready steps for which their plan has no place yet (max_parallel)
  array,                // array -> Array; known by the id of its first item
  array_item,           // array | item_kind | index -> ""; items that are neither waiting nor ended well
  array_value,          // array | index -> JSON list: the values of the items from there on, up to the next row
  limit,                // 'l' | name -> Limit, 'q' | name -> Queue: as people have set them
  limit_key,            // limit | 0 | key -> LimitKey; keys that are held, or whose rate was used a moment ago
  fair_key,             // 1 | queue | 0 | key -> FairKey; keys that have tasks, or have used more than one that has
  unique,               // key -> task | ms until which it has it (0: no bound)
  schedule,             // schedule -> Schedule, without what it makes
  schedule_work,        // schedule -> ScheduledWork: what it makes
  schedule_name,        // name -> schedule
  schedule_due,         // ms of its next start | schedule -> ""
  schedule_run,         // schedule | task -> ""; exactly the tasks and plans that it made and that have not ended
  plan_line,            // inverted priority | plan -> ""; exactly the plans that wait for their limits
  bulk_change,          // number -> BulkChange; those that have ended are kept for a day
  webhook,              // name -> Webhook
  failed_timer,         // as `timer`: those whose rule failed; they are tried again at the next level of the rules
  task_payload,         // task -> its payload, if that is large
  journal,              // task | generation | kind | name | 0 | count -> JournalEntry
  journal_index,        // task | generation | letter | ...: see core/records/journal_keys.hpp
  child,                // parent | child -> ""; exactly the children that have not ended and are not detached
  definition,           // name -> DefinitionHead
  definition_version,   // name | 0 | version -> StoredDefinition
  definition_run,       // name | 0 | plan -> version; exactly the plans that were started from a definition
  definition_schedule,  // name | 0 | schedule -> version (0: the newest); exactly the schedules that start a definition
  plan_document,        // outermost plan | document | part -> PreparedPlan; part 0 is the head, the others have steps
  sub_plan,             // plan | task -> ""; exactly the running steps and items that run a sub-plan
  signal_wait,          // plan | name | 0 | task -> ""; exactly the steps and items that wait for a signal
  file_piece,           // piece -> PieceRecord
  file_piece_use,       // piece | tree -> ""
  file_tree,            // tree -> TreeRecord
  file_listing,         // tree -> TreeListing
  file_tree_use,        // tree | owner -> ""
  file_owner,           // owner | tree -> ""
  file_trash,           // generation -> piece; objects that are to be removed from the store
  cache,                // see core/records/file_rows.hpp
  call,                 // see core/records/call_rows.hpp
  timer_backlog,        // lane | row of `timer` -> its value; due timers that take turns (core/records/timer_rows.hpp)
  family_load,          // outermost task -> FamilyLoad
  family_throttled,     // outermost task | line | since | task -> ""; work that waits until less is pending
  signal_key,           // the idempotency keys of signals, which outlive their journal's generation
  worker_version,       // the versions of the workers' code, with their drains and pinned runs
  kept_units,           // the units of concurrency limits that workflows keep while they wait
  parked,               // task -> "o" if it needs an operator, or ""; the durable functions that are parked
  sender_key,           // the idempotency keys of requests and of signals with a start, and the replies
  signal_start,         // task -> TaskSpec; the newest start among its signals, for a successor
  last_holder,          // the tasks that held unique keys last, for reading their published state and streams
  published,            // task | name -> the value, as JSON
  stream,               // the items of the tasks' streams, and the tries that are emitting
  file_uploader,  // hash | kind | hash of a caller's name -> ""; the pieces and trees that scoped callers have uploaded
  task_label,     // hash of a label | task -> ""; see core/records/label_rows.hpp
  ask,            // the functions that wait for replies; see core/records/ask_rows.hpp
  lost_work,      // task -> ""; exactly the tasks with TaskStatus.lost_work
  replaced,       // task -> ""; the tasks that newer ones have replaced
  newest_holder,  // unique key -> the last task that was created with `replace` or `restart`
  merged_key,     // task | number -> the idempotency key of another request, which leads to this task
  tried_key,      // bulk change | unique key -> the task whose retry would take the key; only during a dry run
  purged_stream,  // unique key -> where its purged stream items ended; see core/records/key_holder_rows.hpp
};

constexpr std::size_t table_count = 83;

/// Names as they stand in LMDB and in docs/internals/storage.md, in the order of `table`.
constexpr std::array<std::string_view, table_count> table_names{"meta",
                                                                "task_spec",
                                                                "task_status",
                                                                "task_result",
                                                                "task_log",
                                                                "task_by_state",
                                                                "ready",
                                                                "lease",
                                                                "signature",
                                                                "timer",
                                                                "idempotency",
                                                                "counter",
                                                                "worker",
                                                                "worker_name",
                                                                "plan",
                                                                "plan_status",
                                                                "plan_step",
                                                                "plan_step_name",
                                                                "plan_edge",
                                                                "plan_parked",
                                                                "event",
                                                                "log",
                                                                "log_meta",
                                                                "token",
                                                                "plan_bad_step",
                                                                "plan_waiting",
                                                                "array",
                                                                "array_item",
                                                                "array_value",
                                                                "limit",
                                                                "limit_key",
                                                                "fair_key",
                                                                "unique",
                                                                "schedule",
                                                                "schedule_work",
                                                                "schedule_name",
                                                                "schedule_due",
                                                                "schedule_run",
                                                                "plan_line",
                                                                "bulk_change",
                                                                "webhook",
                                                                "failed_timer",
                                                                "task_payload",
                                                                "journal",
                                                                "journal_index",
                                                                "child",
                                                                "definition",
                                                                "definition_version",
                                                                "definition_run",
                                                                "definition_schedule",
                                                                "plan_document",
                                                                "sub_plan",
                                                                "signal_wait",
                                                                "file_piece",
                                                                "file_piece_use",
                                                                "file_tree",
                                                                "file_listing",
                                                                "file_tree_use",
                                                                "file_owner",
                                                                "file_trash",
                                                                "cache",
                                                                "call",
                                                                "timer_backlog",
                                                                "family_load",
                                                                "family_throttled",
                                                                "signal_key",
                                                                "worker_version",
                                                                "kept_units",
                                                                "parked",
                                                                "sender_key",
                                                                "signal_start",
                                                                "last_holder",
                                                                "published",
                                                                "stream",
                                                                "file_uploader",
                                                                "task_label",
                                                                "ask",
                                                                "lost_work",
                                                                "replaced",
                                                                "newest_holder",
                                                                "merged_key",
                                                                "tried_key",
                                                                "purged_stream"};

/// Called for each entry of a scan, in key order; returns false to stop. Views are valid during the
/// call only.
using scan_visitor = std::function<bool(std::string_view key, std::string_view value)>;

/// Ordered tables of bytes, as one consistent snapshot. Not thread-safe: one user at a time.
class table_reader {
 public:
  table_reader() = default;
  table_reader(const table_reader&) = delete;
  table_reader& operator=(const table_reader&) = delete;
  virtual ~table_reader() = default;

  /// The value is valid until the next change of any table through the same transaction. One of more than 4,000 bytes
  /// may be a copy, which ends once get() has returned four more such values of its table, and 16 MiB of them.
  [[nodiscard]] virtual std::optional<std::string_view> get(table where, std::string_view key) const = 0;

  /// The size of a value. Unlike get(), it need not read a large value from the disk.
  [[nodiscard]] virtual std::optional<std::size_t> value_bytes(table where, std::string_view key) const {
    const auto value = get(where, key);
    return value ? std::optional{value->size()} : std::nullopt;
  }

  /// Visits entries with key >= `from`, ascending. The visitor must not change any table.
  virtual void scan(table where, std::string_view from, const scan_visitor& visit) const = 0;

  /// Visits entries with key < `before` (all, if `before` is empty), descending.
  virtual void scan_back(table where, std::string_view before, const scan_visitor& visit) const = 0;

  /// Number of entries. On disk it takes longer the more rows have changed in the last moment, and
  /// `idempotency` and `task_label` may have to be read in full.
  [[nodiscard]] virtual std::uint64_t size(table where) const = 0;
};

/// The store cannot go on with this transaction: resource_exhausted (map or disk full), data_loss (a failing disk, or a
/// row whose bytes cannot be decoded), failed_precondition (an unknown rules level) or internal. Thrown through
/// apply(); the owner aborts the transaction and reloads the machine. The node makes no progress while the cause lasts.
class table_error : public std::runtime_error {
 public:
  table_error(errc code, const std::string& message) : std::runtime_error(message), code_(code) {}
  [[nodiscard]] errc code() const { return code_; }

 private:
  errc code_;
};

/// A row is missing or contradicts another, although every row can be decoded: a bug in the rules. machine::apply()
/// undoes the command and the node goes on; a query fails with `internal`. Input must never lead to this exception.
class broken_invariant : public std::logic_error {
 public:
  using std::logic_error::logic_error;
};

/// A write transaction. Whoever opened it commits or aborts it; core never does.
class table_transaction : public table_reader {
 public:
  /// Inserts or replaces. Keys are 1 to 511 bytes.
  virtual void put(table where, std::string_view key, std::string_view value) = 0;
  /// As put, for a key that the table does not have: nobody needs to look for it.
  virtual void insert(table where, std::string_view key, std::string_view value) { put(where, key, value); }
  /// The same for a key larger than every key of the table (faster where the store can append).
  virtual void append(table where, std::string_view key, std::string_view value) { put(where, key, value); }
  /// As put, for a row of a task's or a step's spec that is there already: all others are put once.
  virtual void replace(table where, std::string_view key, std::string_view value) { put(where, key, value); }
  /// True if the key was there.
  virtual bool erase(table where, std::string_view key) = 0;
};

}  // namespace hive::core
