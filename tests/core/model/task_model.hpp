#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <tuple>
#include <vector>

#include "base/errc.hpp"
#include "core/tables/keys.hpp"
#include "core/validation/limits.hpp"
#include "hive/v1/command.pb.h"
#include "tests/core/model/limit_model.hpp"
#include "tests/core/model/model_journal.hpp"
#include "tests/core/model/model_messages.hpp"
#include "tests/core/model/resource_model.hpp"

/// The state machine's rules once more, as simply as they can be written: maps of tasks, plans and workers, no index,
/// no cache, everything found by looking at everything. Follows the documents, not the code of core/.
namespace hive::test {

/// What decides which workers may continue a durable function.
struct model_run {
  bool has_new_keys = false;
  bool is_fixed = false;    // it has recorded or suspended
  bool keeps_kind = false;  // although it has not
  std::uint32_t level = 0;
  std::string version;
  bool is_held = false;  // by a worker, after the last command
  bool keeps_limits = false;

  void require_level(std::uint32_t needed) { level = std::max(level, needed); }
};

struct model_task {
  v1::TaskSpec spec;
  v1::TaskState state = v1::TASK_STATE_UNSPECIFIED;
  v1::Reason reason = v1::REASON_UNSPECIFIED;
  v1::Reason cancel_reason = v1::REASON_UNSPECIFIED;
  v1::Reason timeout = v1::REASON_UNSPECIFIED;  // that has passed, while its reason is REASON_TIMED_OUT
  std::uint32_t attempt = 0;
  std::uint64_t worker = 0;
  std::uint32_t failures = 0;
  v1::Reason failure_reason = v1::REASON_UNSPECIFIED;  // of the last attempt that failed
  std::uint32_t workers_lost = 0;
  std::uint32_t runs_alone_until = 0;  // an attempt number
  std::uint32_t returns = 0;
  bool is_cancel_requested = false;
  bool is_parent = false;
  std::int64_t created = 0;
  std::int64_t total_since = 0;  // 0: has not begun
  std::int64_t queued = 0;
  std::int64_t leased = 0;
  std::int64_t requeued = 0;  // when it last went from a worker straight back to the queue
  std::int64_t finished = 0;
  std::int64_t due = 0;
  std::uint64_t plan = 0;
  std::vector<std::uint64_t> needs;  // tasks
  model_grant grant;                 // of its last lease
  model_journal journal;
  model_parent parent;
  model_run run;
  model_messages messages;
  bool has_exception = false;  // in the last report of a failure
  bool has_woken = false;
  bool has_kept_units = false;  // since an earlier attempt
};

struct model_worker {
  v1::WorkerSpec spec;
  v1::WorkerState state = v1::WORKER_STATE_UNSPECIFIED;
  std::uint64_t session = 0;
  std::int64_t ended = 0;
  std::uint64_t isolated_task = 0;
  std::int64_t retires = 0;  // 0: never
};

struct model_plan {
  v1::PlanState state = v1::PLAN_STATE_UNSPECIFIED;
  bool is_fail_fast = true;
  std::uint64_t first_step = 0;
  std::uint32_t step_count = 0;
  std::string idempotency_key;
  std::int64_t deadline = 0;                   // 0: none
  v1::Reason reason = v1::REASON_UNSPECIFIED;  // why it fails or is canceled
  // While it is staged:
  bool is_staged = false;
  v1::BeginPlan begin;
  std::vector<v1::PlannedStep> arrived;
  std::vector<std::int64_t> arrived_at;
  std::int64_t drop_at = 0;
};

/// An attempt that a client has ended while a worker ran it. It still holds its units.
struct model_lingering {
  v1::TaskSpec spec;
  std::uint64_t task = 0;
  std::uint64_t worker = 0;
  std::uint32_t attempt = 0;
  std::int64_t due = 0;
};

/// An attempt that was ended without its worker. It still holds its resources.
struct model_abandoned {
  std::uint64_t task = 0;
  std::uint64_t worker = 0;
  std::uint32_t attempt = 0;
  std::int64_t due = 0;
  model_grant grant;
};

struct model_key {
  std::uint64_t id = 0;
  std::uint64_t content_hash = 0;
};

/// What the machine must answer.
struct expectation {
  errc code = errc::none;
  bool is_replay = false;
  std::uint64_t id = 0;  // 0: not compared
  std::vector<v1::TaskAttempt> leased;
};

class task_model {
 public:
  explicit task_model(core::core_limits limits) : limits_(limits) {}

  expectation apply(const v1::Command& command);

  [[nodiscard]] const std::map<std::uint64_t, model_task>& tasks() const { return tasks_; }
  [[nodiscard]] const std::map<std::uint64_t, model_worker>& workers() const { return workers_; }
  [[nodiscard]] const std::map<std::uint64_t, model_plan>& plans() const { return plans_; }
  [[nodiscard]] const std::map<model_sender_key, model_sender>& senders() const { return senders_; }
  /// The messages of the last command's events task.signals_dropped, by task.
  [[nodiscard]] const std::map<std::uint64_t, std::string>& dropped() const { return dropped_; }
  [[nodiscard]] v1::RequestReply reply_to(const model_sender& sender) const;
  /// The task whose published state a read by this key gives, or 0.
  [[nodiscard]] std::uint64_t task_read_by(const std::string& unique_key) const;
  [[nodiscard]] std::int64_t retention_of(const model_task& task) const;
  /// Whether the task outlasts its retention, because its key would lose state.
  [[nodiscard]] bool is_kept_for_key(std::uint64_t id) const;

 private:
  // Commands.
  expectation create_task(const v1::CreateTask& command);
  expectation update_task(const v1::UpdateTaskStatus& update);
  expectation cancel_task(const v1::CancelTask& command);
  expectation retry_task(std::uint64_t id);
  expectation move_task(const v1::MoveTask& command);
  expectation purge_task(std::uint64_t id);
  expectation report(std::uint64_t worker, const v1::TaskReport& report);
  expectation register_worker(const v1::RegisterWorker& command);
  expectation drain_worker(const v1::DrainWorker& command);
  expectation end_worker(const v1::EndWorker& command);
  expectation reclaim_leases(const v1::ReclaimLeases& command);
  expectation offer_slots(const v1::OfferSlots& command);
  expectation begin_plan(const v1::BeginPlan& command);
  expectation append_steps(const v1::AppendSteps& command);
  expectation commit_plan(std::uint64_t id);
  expectation create_plan(const v1::CreatePlan& command);
  expectation control_plan(const v1::ControlPlan& command);
  expectation drop_plan(std::uint64_t id);
  expectation tick();
  expectation journal_report(const v1::Command& command);
  expectation signal_task(const v1::SignalTaskRequest& command);
  expectation approve_task(const v1::ApproveTaskRequest& command);
  expectation rerun_task(const v1::RerunTaskRequest& command);

  expectation limit_command(const v1::Command& command);
  /// What tasks hold of limits and queues.
  [[nodiscard]] std::map<limit_name, std::uint64_t> used() const;
  void linger(std::uint64_t id);
  void abandon(std::uint64_t id);
  void release_abandoned(std::uint64_t worker, std::uint64_t id, std::uint32_t attempt);
  bool end_lingering(std::uint64_t worker, std::uint64_t id, std::uint32_t attempt);

  /// The answer to a command whose key is known.
  static std::optional<expectation> known_key(const std::map<std::string, model_key>& keys, const std::string& name,
                                              std::uint64_t content_hash);

  // Tasks.
  [[nodiscard]] model_task* visible_task(std::uint64_t id);
  std::uint64_t add_task(const v1::TaskSpec& spec);
  void make_ready(std::uint64_t id, v1::Reason reason);
  void requeue(std::uint64_t id, v1::Reason reason);
  void finish(std::uint64_t id, v1::TaskState state, v1::Reason reason);
  void set_final(std::uint64_t id, v1::TaskState state, v1::Reason reason);
  void start_attempt(std::uint64_t id);
  expectation cancel_for(std::uint64_t id, v1::Reason reason, std::int64_t grace_ms, bool may_undo);
  [[nodiscard]] std::uint32_t attempts_of(const v1::RetryPolicy& policy) const;
  [[nodiscard]] std::int64_t backoff_of(const v1::RetryPolicy& policy, std::uint32_t failures) const;
  void fail_attempt(std::uint64_t id, v1::Reason reason, bool is_retryable, bool is_error = false);
  void take_away(std::uint64_t id, bool is_lost, bool was_alone = false);
  void limit_grace(std::uint64_t id, std::int64_t grace_ms);
  void request_cancel(std::uint64_t id, v1::Reason reason, std::int64_t grace_ms);
  /// The timeout has passed: the attempt fails, or its worker is asked to stop it.
  void time_out(std::uint64_t id, v1::Reason timeout);
  void end_timed_out(std::uint64_t id, v1::Reason timeout);
  [[nodiscard]] std::size_t leases_of(std::uint64_t worker) const;
  /// Not set if the worker lacks the resources or the time for the task.
  [[nodiscard]] std::optional<model_grant> find_room(std::uint64_t worker, const model_task& task) const;
  [[nodiscard]] bool is_suspect(const model_task& task) const;
  bool takes_tasks(std::uint64_t worker);
  bool admit_suspect(std::uint64_t worker, std::uint64_t id);
  void arm(std::int64_t due, core::timer_kind kind, std::uint64_t id) {
    if (kind == core::timer_kind::retention) due += (1'000 - due % 1'000) % 1'000;
    timers_.emplace(due, kind, id);
  }
  void arm_total(std::uint64_t id);
  void return_task(std::uint64_t id, bool is_pausing);
  expectation end_by_worker(std::uint64_t id, const v1::TaskReport& report);
  void fire_plan_timer(core::timer_kind kind, std::uint64_t id);
  void fire_task_timer(core::timer_kind kind, std::uint64_t id);

  // Journals.
  void take_note(std::uint64_t id, const v1::TaskReport& report);
  void record(std::uint64_t id, const v1::Command& command);
  void record_try(std::uint64_t id, const v1::JournalRecord& record);
  void withdraw(std::uint64_t id, const model_entry_key& key);
  void send_to_child(std::uint64_t id, const v1::JournalRecord& record);
  void start_child(std::uint64_t id, const v1::Command& command);
  /// A suspension or a restart.
  void leave_worker(std::uint64_t id, const v1::TaskReport& report);
  void close(std::uint64_t id, const model_entry_key& key, v1::JournalEntry::Outcome outcome);
  /// The entry is ready, which may be what a suspended function needs.
  void arrive(std::uint64_t id, const model_entry_key& key);
  void wake(std::uint64_t id);
  void deliver(std::uint64_t id, const std::string& name, const std::string& value, const model_origin& origin = {});
  /// False if the task is no function that could undo its work.
  bool begin_undo(std::uint64_t id, v1::TaskState state, v1::Reason reason, std::int64_t grace_ms = 0);
  void spread_cancel(std::uint64_t id);
  void finish_undo(std::uint64_t id);
  /// False if the report counts as it does for any task.
  bool end_undoing(std::uint64_t id, const v1::TaskReport& report);
  /// Those that have not ended and are not detached.
  [[nodiscard]] std::vector<std::uint64_t> children_of(std::uint64_t id) const;
  void cancel_children(std::uint64_t id);
  /// Whether a cancel of an ancestor is on its way to this child, which then starts nothing.
  [[nodiscard]] bool is_cancel_coming(std::uint64_t id) const;
  /// Takes a queued task out of the queue for that reason. False: it may start.
  bool hold_for_cancel(std::uint64_t id);
  /// What the end of a task means for its journal, its children and its parent.
  void end_function(std::uint64_t id);
  void renew_journal(std::uint64_t id);
  /// The task has ended, and is about to run again.
  void reopen_journal(std::uint64_t id);
  void fire_journal_timer(std::uint64_t id);
  void fire_child_timer(std::uint64_t id);

  // Messages.
  /// 0 if the key is free. The model knows only keys that last while their task is active.
  [[nodiscard]] std::uint64_t holder_of(const std::string& unique_key) const;
  /// The key's last holder, if it was interrupted before it took a signal and keeps them; otherwise 0.
  [[nodiscard]] std::uint64_t keeper_of(const std::string& unique_key) const;
  /// A request, or a signal with a start.
  expectation send_message(const v1::SignalTaskRequest& command);
  std::uint64_t start_by_signal(const v1::TaskSpec& start);
  /// Takes the signals of that name up to `last`, but none from `unusable` on.
  static void take_signals(model_task& task, const v1::JournalKey& last, const model_entry* unusable);
  void answer_sender(const model_entry& signal, v1::RequestReply::Outcome outcome, const std::string& value = {});
  void record_reply(std::uint64_t id, const v1::JournalRecord& record);
  /// What the end of a task means for its key and its untaken signals.
  void pass_signals_on(std::uint64_t id);
  static void publish(model_task& task, const v1::JournalNote& note);
  expectation emit(std::uint64_t worker, const v1::TaskReport& report);
  /// After each command: notes how the tries have ended that no longer run.
  void end_tries();

  // Runs.
  expectation drain_version(const v1::DrainVersion& command);
  expectation move_to_version(const v1::MoveTask& command);
  [[nodiscard]] bool may_continue(const model_task& task, const v1::WorkerSpec& worker) const;
  void choose_run(model_task& task, const v1::WorkerSpec& worker) const;
  void fix_run(model_task& task) const;
  /// After each command: what the attempts that it has ended mean for their runs.
  void end_runs(const v1::Command& command);

  // Workflows.
  /// False if the report counts as an ordinary failure.
  bool park(std::uint64_t id, const v1::TaskReport& report);
  bool reject_signal(std::uint64_t id, const v1::TaskReport& report);
  expectation retry_parked(std::uint64_t id);
  void park_caller(std::uint64_t child);
  bool hurry_steps(std::uint64_t id);
  bool hurry_children(std::uint64_t id);
  [[nodiscard]] bool bounds_concurrency(const v1::LimitUse& use) const;
  static void choose_keeping(model_task& task, const v1::WorkerSpec& worker);
  /// Call before a task leaves its attempt without ending.
  void keep_units(std::uint64_t id, v1::Reason next);
  [[nodiscard]] bool needs_kept_units(std::uint64_t caller, const v1::TaskSpec& child) const;

  // Plans.
  expectation refuse_begin(const v1::BeginPlan& command);
  void go_visible(std::uint64_t id);
  void start(std::uint64_t id);
  void step_ended(std::uint64_t id);
  void release(std::uint64_t plan);
  void cancel_plan(std::uint64_t plan, v1::Reason reason);
  void end_held_back(std::uint64_t step);
  [[nodiscard]] v1::Reason cancel_reason_of(std::uint64_t plan) const;
  void settle(std::uint64_t plan);
  void step_ready(std::uint64_t id);
  bool admit(std::uint64_t id);
  std::vector<std::uint64_t> steps_of(std::uint64_t plan) const;

  core::core_limits limits_;
  limit_model limits_and_queues_;
  std::int64_t now_ = 0;
  std::int64_t applied_ = 0;
  std::uint64_t next_task_ = 1;
  std::uint64_t next_worker_ = 1;
  std::map<std::uint64_t, model_task> tasks_;
  std::map<std::uint64_t, model_worker> workers_;
  std::map<std::uint64_t, model_plan> plans_;
  std::set<std::string> draining_versions_;
  std::vector<model_lingering> lingering_;
  std::vector<model_abandoned> abandoned_;
  std::map<std::uint64_t, std::vector<std::uint64_t>> unwanted_children_;  // by parent; the next tick cancels them
  // Never disarmed: what fires for nothing does nothing.
  std::set<std::tuple<std::int64_t, core::timer_kind, std::uint64_t>> timers_;
  std::map<std::string, model_key> task_keys_;
  std::map<std::string, model_key> plan_keys_;
  std::map<model_sender_key, model_sender> senders_;  // they last a day, which no sequence does
  std::map<std::string, std::uint64_t> last_holders_;
  std::map<std::uint64_t, std::string> dropped_;
};

}  // namespace hive::test
