#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.hpp"
#include "core/records/signature_table.hpp"
#include "core/records/stored_text.hpp"
#include "core/state/effects.hpp"
#include "core/state/moved_tasks.hpp"
#include "core/state/rules_level.hpp"
#include "core/state/task_seed.hpp"
#include "core/state/task_state.hpp"
#include "core/tables/assertion.hpp"
#include "core/tables/counter_table.hpp"
#include "core/tables/keys.hpp"
#include "core/tables/table.hpp"
#include "core/tables/undo_log.hpp"
#include "core/validation/field_path.hpp"
#include "core/validation/limits.hpp"
#include "hive/v1/schema_constants.hpp"

/// Internal to core: the state that all rules share, and the basic operations on it.
namespace hive::core {

/// A registered worker that is ACTIVE or DRAINING; the record of any other is read from its table.
struct worker_entry {
  v1::Worker record;
  std::vector<std::uint32_t> signatures;  // that it fits, ascending
  std::uint32_t held = 0;                 // its rows in table::lease
  // See core/admission/resource_offer.hpp.
  std::uint32_t held_beside = 0;  // the part of `held` that takes no slot
  resource_book resources;
  // See core/admission/worker_reservations.hpp.
  std::uint32_t reserved_signature = 0;  // of the task for which it is reserved; 0: none
  v1::LimitKey reservation_row;
};

/// See core/admission/cached_wakings.hpp.
struct cached_waking_hints {
  struct hint {
    worker_id worker;
    std::uint32_t signature = 0;
  };
  std::map<std::uint64_t, hint> by_task;
  std::map<std::uint32_t, std::uint32_t> by_signature;  // how many of those each has
};

struct item_values;  // core/tasks/item_values.hpp
struct row_caches;   // core/state/row_caches.hpp

/// A leap of the log's time: it is `ms` long and ends at `end_unix_ms`.
struct time_gap {
  std::int64_t end_unix_ms = 0;
  std::int64_t ms = 0;
};

/// Numbers that go into table::meta.
struct meta_values {
  std::uint64_t next_task = 1;  // sequences; make_id adds the shard
  std::uint64_t next_worker = 1;
  std::uint64_t next_event = 1;
  std::uint64_t first_event = 1;  // oldest event that is still there; next_event if there is none
  std::uint64_t next_signature = 1;
  std::int64_t applied_time = 0;         // time of the last command that changed something
  std::uint64_t signatures_counted = 0;  // 1: there are counters of the tasks of each signature
  std::uint64_t rules_level = 0;         // 0 in a new folder, until the first raise
  std::uint64_t digest = 0;              // of all that commands have written since the level was raised

  friend bool operator==(const meta_values&, const meta_values&) = default;
};

/// The machine's caches. All of it can be rebuilt from the tables.
struct machine_state {
  core_limits limits;
  core_limits given_limits;  // those that hold while none are stored
  bool are_limits_stored = false;
  std::uint16_t shard = 1;
  meta_values meta;
  meta_values stored_meta;     // as it stands in the tables
  std::vector<time_gap> gaps;  // that may still keep history, oldest first
  counter_table
      counters;  // see count_task, count_plan, count_worker, and of a signature "r" | u32: ready rows, "s" | u32: tasks
  signature_table signatures;
  std::map<std::uint64_t, worker_entry> workers;
  /// How many of `workers` declare no journal level of 21, by task type. The empty type: those that take any.
  std::map<std::string, std::uint32_t, std::less<>> older_workers;
  /// The reserved workers, by the signature of the task.
  std::map<std::uint32_t, std::set<std::uint64_t>> reserved_workers;
  cached_waking_hints cached_wakings;         // not rebuilt from the tables
  std::vector<worker_id> changed_workers;     // in this command: their records or leases
  std::uint64_t startable = 0;                // ready tasks that no limit or queue holds up, unless shelved
  std::uint64_t startable_requests = 0;       // those of them that ask for resources
  std::set<std::string> opened_keys;          // of limits for which plans wait, and which have got room in this command
  std::optional<std::int64_t> next_schedule;  // first row of table::schedule_due, -1 for none; not set: read it anew
  std::string scratch;                        // for serializing, to keep its capacity
  undo_log undo;                              // of the command under way
  moved_tasks moved;                          // by the command under way
  std::string timer_at_work;                  // its row, while a tick fires it
  task_id task_at_work;                       // see core/state/task_at_work.hpp
  row_caches* rows = nullptr;                 // owned by the machine
};

/// One command under way. `now` never goes back from one command to the next. `by`: who asked for it, kept with what it
/// does; may be empty.
struct context {
  machine_state& state;
  table_transaction& tables;
  effects& out;
  std::int64_t now;
  std::string_view by;
  std::uint64_t work_done = 0;                  // of expressions, in units of expr::budget
  const v1::ScheduledTime* made_for = nullptr;  // while a schedule makes a task or a plan
  bool has_small_budget = false;                // see core/state/row_budget.hpp
  bool is_space_short = false;                  // see Command.is_space_short
  const v1::FamilyPlace* family = nullptr;      // while a call or a sub-plan creates tasks: where they belong
  /// Set while a durable function's call creates its child.
  const v1::CallingWorker* called_by = nullptr;
  task_seed seed = {};                     // of the task or plan that is being created; see core/runs/seeds.hpp
  const v1::TaskReport* report = nullptr;  // the worker's report that the command carries
  const v1::Caller* caller = &v1::Caller::default_instance();  // of the command
  /// What is being created must lie in it; null: no limit. It is the caller's scope, unless a plan, a call or a
  /// schedule creates the work.
  const v1::TaskScope* scope = nullptr;

  [[nodiscard]] bool has(feature wanted) const { return has_feature(state.meta.rules_level, wanted); }
};

/// `count` - 1. Asserts that the count does not wrap around.
inline std::uint32_t one_less(std::uint32_t count, const char* file = __builtin_FILE(), int line = __builtin_LINE()) {
  if (count == 0) fail_assertion("count > 0", file, line);
  return count - 1;
}

// ---- records --------------------------------------------------------------------------------
// Reading throws table_error data_loss if a record cannot be parsed.

std::optional<v1::TaskStatus> load_status(const context& on, task_id id);
/// Asserts that `status` has not missed a change of state. A task with a journal also gets into effects::news.
void store_status(context& on, task_id id, const v1::TaskStatus& status);
/// The same for a task that has none yet.
void insert_status(context& on, task_id id, const v1::TaskStatus& status);
/// Of a task whose status exists: broken_invariant if there is none.
v1::TaskSpec require_spec(const context& on, task_id id);
v1::TaskSpec require_spec_without_payload(const context& on, task_id id);
std::optional<v1::TaskResult> load_result(const context& on, task_id id);

/// Whether a row is as it was at `mark`, a value of undo_log::mark(). Reads the row only if it was written since.
inline bool is_unchanged(const context& on, std::size_t mark, table where, std::string_view at) {
  return on.state.undo.is_unchanged(mark, on.tables, where, at);
}

/// Any message, serialized through the scratch buffer.
void put_message(context& on, table where, std::string_view at, const google::protobuf::MessageLite& message);
void append_message(context& on, table where, std::string_view at, const google::protobuf::MessageLite& message);
/// For a row that is certainly not there yet, which saves a look-up.
void insert_message(context& on, table where, std::string_view at, const google::protobuf::MessageLite& message);
/// Of a step that is there already.
void replace_message(context& on, table where, std::string_view at, const google::protobuf::MessageLite& message);
/// False if there is no such row; data_loss if it cannot be parsed.
bool read_message(const table_reader& tables, table where, std::string_view at, google::protobuf::MessageLite& message);

// ---- messages -------------------------------------------------------------------------------

/// A message that hive words and stores. `code` (see v1::Wording) tells it from other messages with the same reason,
/// for error groups and for merging repeats; it has no spaces and never changes.
stored_text hive_text(std::string_view wording, std::string_view code = {});
/// The same for an error: "field: message".
stored_text hive_text(const error& failure);

/// Cut to at most `bytes_max` bytes without splitting a UTF-8 character.
std::string_view cut_text(std::string_view text, std::size_t bytes_max);

// ---- outcomes -------------------------------------------------------------------------------

v1::Outcome refuse(errc code, std::string message, std::string field = {});
v1::Outcome refuse(const error& failure);
/// The message that says a task is not there.
error no_such_task(task_id id);
/// ok, with the task's id, state and attempt.
v1::Outcome accept(task_id id, const v1::TaskStatus& status);

// ---- events ---------------------------------------------------------------------------------

/// What an event says beyond the task's status.
struct event_details {
  stored_text message = {};
  std::int64_t due_unix_ms = 0;
  std::int64_t wait_ms = 0;
  std::int64_t total_ms = 0;
};

/// Time between two looks at the age of the oldest events: the retention, but 1 s to 1 h.
std::int64_t event_sweep_ms(const core_limits& limits);
/// Whether the log has more events than the limit allows.
bool has_excess_events(const context& on);
/// Gives `event` (body set) the next sequence and the command's time, appends it to the log and to the
/// effects. Returns the sequence.
event_seq emit(context& on, v1::Event&& event);
/// A task's event with everything that its status and signature say.
event_seq emit_task(context& on, event_name name, task_id id, const v1::TaskStatus& status,
                    const event_details& details = {});

// ---- counters -------------------------------------------------------------------------------

void count_task(context& on, const v1::TaskStatus& status, std::int64_t delta);  // "t" | state u8 | type
void count_plan(context& on, v1::PlanState state, std::int64_t delta);           // "p" | state u8
void count_worker(context& on, v1::WorkerState state, std::int64_t delta);       // "w" | state u8

/// The name of the task's type, from its signature.
const std::string& type_of(const context& on, const v1::TaskStatus& status);

// ---- timers ---------------------------------------------------------------------------------

/// Never disarmed when its reason goes, but with a purged task: whoever it fires for compares with the status.
void arm_timer(context& on, std::int64_t due_unix_ms, timer_kind kind, std::uint64_t id, std::string_view value = {});
/// Adds without overflow; negative delays count as 0.
std::int64_t due_after(std::int64_t now_unix_ms, std::int64_t delay_ms);
/// When what is kept for `retention_ms` from `since_unix_ms` on is purged: gaps in the log's time do not count, so that
/// a clock that was set ahead takes no history with it.
std::int64_t purge_due(const context& on, std::int64_t since_unix_ms, std::int64_t retention_ms);

}  // namespace hive::core
