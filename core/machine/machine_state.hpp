#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.hpp"
#include "core/machine/machine.hpp"
#include "core/machine/rules_level.hpp"
#include "core/records/signature_table.hpp"
#include "core/records/stored_text.hpp"
#include "core/tables/counter_table.hpp"
#include "core/tables/keys.hpp"
#include "core/tables/table.hpp"
#include "core/tables/undo_log.hpp"
#include "core/tasks/task_state.hpp"
#include "core/validation/field_path.hpp"
#include "core/validation/limits.hpp"

/// Internal to core: what the rules (core/*_rules.*) share. Nothing outside core includes this.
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

struct item_values;  // core/arrays/item_values.hpp
struct row_caches;   // core/machine/row_caches.hpp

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
  std::uint64_t rules_level = rules_level_min;
  std::uint64_t digest = 0;  // of all that commands have written since the level was raised; 0 at level 5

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
  /// The reserved workers, by the signature of the task.
  std::map<std::uint32_t, std::set<std::uint64_t>> reserved_workers;
  std::vector<worker_id> changed_workers;     // in this command: their records or leases
  std::uint64_t startable = 0;                // ready tasks that no limit and no queue holds up
  std::uint64_t startable_requests = 0;       // those of them that ask for resources
  std::set<std::string> opened_keys;          // of limits for which plans wait, and which have got room in this command
  std::optional<std::int64_t> next_schedule;  // first row of table::schedule_due, -1 for none; not set: read it anew
  std::string scratch;                        // for serializing, to keep its capacity
  undo_log undo;                              // of the command under way
  std::string timer_at_work;                  // its row, while a tick fires it
  task_id task_at_work;                       // see core/recovery/task_at_work.hpp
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
  bool has_small_budget = false;                // see core/machine/row_budget.hpp
  const v1::FamilyPlace* family = nullptr;      // while a call or a sub-plan creates tasks: where they belong
  /// Set while a durable function's call creates its child.
  const v1::CallingWorker* called_by = nullptr;

  /// Of the rules that apply (core/machine/rules_level.hpp).
  [[nodiscard]] std::uint64_t level() const { return state.meta.rules_level; }
  /// At level 5, fields that came later have no effect: a program that does not know them still passes them on.
  [[nodiscard]] bool has_level_19() const { return level() >= level_19; }
  [[nodiscard]] bool has_level_20() const { return level() >= level_20; }
  [[nodiscard]] bool has_level_21() const { return level() >= level_21; }
};

// ---- records --------------------------------------------------------------------------------
// Reading throws table_error data_loss if a record cannot be parsed.

std::optional<v1::TaskStatus> load_status(const context& on, task_id id);
void store_status(context& on, task_id id, const v1::TaskStatus& status);
/// The same for a task that has none yet.
void insert_status(context& on, task_id id, const v1::TaskStatus& status);
/// Of a task whose status exists: broken_invariant if there is none.
v1::TaskSpec require_spec(const context& on, task_id id);
v1::TaskSpec require_spec_without_payload(const context& on, task_id id);
/// For a task that has none yet. A large payload gets a row of its own.
void insert_spec(context& on, task_id id, const v1::TaskSpec& spec);
/// The same for one that may have one.
void replace_spec(context& on, task_id id, const v1::TaskSpec& spec);
std::optional<v1::TaskResult> load_result(const context& on, task_id id);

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
/// for error groups and for merging repeats; it has no spaces and never changes. Below level 20 the message is stored
/// as a user's would be, so its text must stay as it is there: see reworded().
stored_text hive_text(const context& on, std::string_view wording, std::string_view code = {});
/// The same for an error: "field: message".
stored_text hive_text(const context& on, const error& failure);

// ---- outcomes -------------------------------------------------------------------------------

v1::Outcome refuse(errc code, std::string message, std::string field = {});
v1::Outcome refuse(const error& failure);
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
/// Gives `event` (body set) the next sequence and the command's time, appends it to the log and to the
/// effects. Returns the sequence.
event_seq emit(context& on, v1::Event&& event);
/// A task's event with everything that its status and signature say.
event_seq emit_task(context& on, std::string_view name, task_id id, const v1::TaskStatus& status,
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

// ---- creating tasks -------------------------------------------------------------------------

/// Cheap defensive check of a spec that a facade has normalized: sizes, order of the sorted lists,
/// ranges. invalid_argument with the field's path. Does not look at limits.signatures_max.
std::optional<error> check_spec(const core_limits& limits, const v1::TaskSpec& spec, const field_path& path);
/// The same of what makes it an array.
std::optional<error> check_items(const context& on, const v1::TaskSpec& spec, const field_path& path);
/// resource_exhausted if interning this spec would go over limits.signatures_max.
std::optional<error> check_signature(const context& on, const v1::TaskSpec& spec);

/// `spec` asks for other workers than it did. The task waits for none now, and its status is for the caller to store.
/// resource_exhausted as check_signature.
std::optional<error> change_signature(context& on, v1::TaskStatus& status, const v1::TaskSpec& spec);
/// The first status of a task: times, priority, signature (interned), flags; state still UNSPECIFIED.
v1::TaskStatus new_status(context& on, const v1::TaskSpec& spec);
/// The next `count` task ids, in order; returns the first.
task_id take_task_ids(context& on, std::uint64_t count = 1);
/// Writes spec, status, index and timers of a new task, its idempotency row, counts it and emits task.created
/// and, if it may run now, task.queued. The spec has been checked; ids must be taken in order.
/// `items`: if it is an array. `after`: it waits until that task has ended.
v1::TaskStatus create_task(context& on, task_id id, const v1::TaskSpec& spec, std::uint64_t content_hash,
                           const item_values* items = nullptr, task_id after = {});

// ---- task transitions -----------------------------------------------------------------------
// `status` is what is stored (or about to be) for the task: every verb changes it in place. Verbs
// marked [stores] have written it when they return; the others leave that to the caller.

/// Ready tasks of this signature are more by `delta`. See core/admission/admission.hpp.
void count_ready(context& on, std::uint32_t signature, std::int64_t delta);

/// The index row of the task's state (by_state, ready or lease) and the ready counts; not the counters.
void put_index(context& on, task_id id, const v1::TaskStatus& status);
void erase_index(context& on, task_id id, const v1::TaskStatus& status);

/// Before a final task is made to go on: what became of its last attempt stays known. What else ends an attempt keeps
/// it by itself.
void keep_last_attempt(const context& on, v1::TaskStatus& status);

/// Moves index rows and counters from the present state to `to`, sets state, reason and text (cut to its
/// limit), clears the due time. A held task that is let go puts its worker into effects.freed_slots; worker_id
/// is kept in final states (who ran it last) and cleared in all others. Throws std::logic_error if the table
/// (core/tasks/task_state.cpp) forbids it: a broken rule must not reach the disk. No event, no timer.
void transition(context& on, task_id id, v1::TaskStatus& status, v1::TaskState to, v1::Reason reason,
                const stored_text& text = {});

/// The total timeout of a task that has one counts from now (creation, retry by hand, start of its plan). Does not
/// store. create_task does it by itself.
void arm_total_timeout(context& on, task_id id, v1::TaskStatus& status, const v1::TaskSpec& spec);
/// Since when it counts.
std::int64_t total_since(const v1::TaskStatus& status);
/// What earlier attempts have left behind is forgotten, for a retry by hand; the total timeout counts from now.
void begin_anew(context& on, task_id id, v1::TaskStatus& status);

/// make_ready without its event and without storing.
void enter_ready(context& on, task_id id, v1::TaskStatus& status, v1::Reason reason, const stored_text& text,
                 const v1::TaskSpec* spec);

/// [stores] scheduled or blocked (or new, state UNSPECIFIED), or held -> queued; or -> scheduled with reason
/// NOT_BEFORE if that lies ahead. Arms the timers for it and emits task.queued (nothing if scheduled). `spec`
/// spares a read if the caller has it. Resets progress and a requested cancel. A final task (retry) works, too.
void make_ready(context& on, task_id id, v1::TaskStatus& status, v1::Reason reason, const stored_text& text = {},
                const v1::TaskSpec* spec = nullptr);

/// [stores] -> a final state: times, the state's event (task.completed, ...), retention timer unless it is a
/// step. If a worker held it and did not end it itself, pass `revoked` to tell that worker. Does NOT tell the plan.
struct ending {
  v1::TaskState state = v1::TASK_STATE_UNSPECIFIED;
  v1::Reason reason = v1::REASON_UNSPECIFIED;
  stored_text text = {};
  bool is_revoked = false;
};
void end_task(context& on, task_id id, v1::TaskStatus& status, const ending& how);
/// [stores] end_task, then on_step_ended (core/plans/plan_rules.hpp) if the task is a step.
void finish_task(context& on, task_id id, v1::TaskStatus& status, const ending& how);

/// [stores] queued -> leased (or running, by hand, with worker 0): next attempt, times, index. No event.
void take_lease(context& on, task_id id, v1::TaskStatus& status, worker_id worker, v1::TaskState to, v1::Reason reason);

/// Whether a task that is queued (again), or scheduled for another attempt, may go on: its plan or its array can be
/// paused, or ending. False: it was moved and stored.
bool admit_task(context& on, task_id id, v1::TaskStatus& status);

/// [stores] Held, but not by a plan -> queued again at once. Tells admit_step if it is a step.
void requeue_task(context& on, task_id id, v1::TaskStatus& status, v1::Reason reason, const stored_text& text = {});

/// [stores] Held by a worker that gives it back, or does not have it: queued again at once, or, if `is_pausing`,
/// scheduled after a pause (limits.return_backoff_ms), so that a worker which gives back whatever it gets makes no hot
/// loop. Not a failure; but after limits.returns_max in a row it fails, so that no path leads round for ever. Tells the
/// plan.
void return_task(context& on, task_id id, v1::TaskStatus& status, const stored_text& text, bool is_pausing,
                 bool is_counted = true);

/// [stores] An attempt failed: counts it, then back off and retry, or end as failed (as canceled, if that was
/// requested). Tells the plan.
struct attempt_failure {
  v1::Reason reason = v1::REASON_HANDLER_ERROR;
  stored_text text = {};
  bool is_retryable = false;
  bool is_revoked = false;  // the worker has not ended it itself
};
void fail_attempt(context& on, task_id id, v1::TaskStatus& status, const attempt_failure& how);

/// [stores] Held by a worker: asks it to stop; at the end of the grace period (0: the default) it is canceled all the
/// same. Does nothing if that has been asked before. A task held by hand is canceled at once (finish_task).
void request_cancel(context& on, task_id id, v1::TaskStatus& status, v1::Reason reason, const stored_text& text,
                    std::int64_t grace_ms = 0);

/// Removes every row of a final task (or of a staged step): spec, status, result, log, index, idempotency. Counts it
/// off if `is_counted`. No event.
void erase_task(context& on, task_id id, const v1::TaskStatus& status, bool is_counted = true);

/// Cut to at most `bytes_max` bytes without splitting a UTF-8 character.
std::string_view cut_text(std::string_view text, std::size_t bytes_max);

/// The message that says a task is not there.
error no_such_task(task_id id);

}  // namespace hive::core
