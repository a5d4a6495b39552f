#pragma once

#include <functional>
#include <limits>

#include "core/machine/machine_state.hpp"

/// Internal to core: one function a command. Each checks everything before its first write.
namespace hive::core {

// core/machine/commands.cpp
/// By its kind; invalid_argument for a command without a body.
v1::Outcome apply_command(context& on, const v1::Command& command);

// core/machine/level_rules.cpp
/// Throws table_error, failed_precondition, if this program does not know the rules of that level.
void check_level(std::uint64_t level);
v1::Outcome apply_raise_rules(context& on, const v1::RaiseRules& command);

// core/tasks/task_rules.cpp
v1::Outcome apply_create_task(context& on, const v1::CreateTask& command);
v1::Outcome apply_update_task_status(context& on, const v1::UpdateTaskStatus& command);
v1::Outcome apply_cancel_task(context& on, const v1::CancelTask& command);
/// The same for a rule that cancels a task. `grace_ms`: 0 for the default.
v1::Outcome cancel_task(context& on, task_id id, const stored_text& why, std::int64_t grace_ms = 0);
v1::Outcome apply_retry_task(context& on, const v1::RetryTask& command);
v1::Outcome apply_purge_task(context& on, const v1::PurgeTask& command);

// core/tasks/task_moves.cpp
v1::Outcome apply_move_task(context& on, const v1::MoveTask& command);
/// [stores] Takes a task that waits, or an array that has started, out of its line, lets `change` say what is different
/// of it (its signature, its aged priority), and puts it back.
void stand_elsewhere(context& on, task_id id, v1::TaskStatus& status, const std::function<void()>& change);

// core/workers/report_rules.cpp
v1::Outcome apply_report(context& on, worker_id worker, const v1::TaskReport& report);

// core/workers/worker_rules.cpp
v1::Outcome apply_register_worker(context& on, const v1::RegisterWorker& command);
v1::Outcome apply_drain_worker(context& on, const v1::DrainWorker& command);
v1::Outcome apply_end_worker(context& on, const v1::EndWorker& command);
v1::Outcome apply_reclaim_leases(context& on, const v1::ReclaimLeases& command);

/// Timer worker_retention: a worker that has been lost or gone for limits.retention_ms is forgotten; its name is free.
void on_worker_retention(context& on, worker_id id);

/// Which signatures a worker fits, anew.
void match_signatures(const machine_state& state, worker_entry& worker);
/// The same for one signature, which may be another one than before under its number.
void match_signature(const machine_state& state, worker_entry& worker, std::uint32_t signature);

// core/workers/dispatch_rules.cpp
v1::Outcome apply_offer_slots(context& on, const v1::OfferSlots& command);

// core/machine/event_rules.cpp
v1::Outcome apply_publish_event(context& on, const v1::PublishEvent& command);
/// Purges events that are too old or too many, at most limits.purge_batch_max. `is_extra`: armed because there are too
/// many, beside the hourly timer.
void on_event_retention(context& on, bool is_extra);

// core/time/tick.cpp
v1::Outcome apply_tick(context& on, const v1::Tick& command);

// core/machine/token_rules.cpp
v1::Outcome apply_create_token(context& on, const v1::CreateToken& command);
v1::Outcome apply_revoke_token(context& on, const v1::RevokeToken& command);
/// Timer token_expiry of the token with this key.
void on_token_expiry(context& on, std::string_view hash);

// core/admission/limit_settings.cpp
v1::Outcome apply_set_limit(context& on, const v1::SetLimit& command);
v1::Outcome apply_delete_limit(context& on, const v1::DeleteLimit& command);
v1::Outcome apply_hold_limit(context& on, const v1::HoldLimit& command);
v1::Outcome apply_set_queue(context& on, const v1::SetQueue& command);
v1::Outcome apply_pause_queue(context& on, const v1::PauseQueue& command);
v1::Outcome apply_delete_queue(context& on, const v1::DeleteQueue& command);

// core/admission/holds.cpp
v1::Outcome apply_hold_tasks(context& on, const v1::HoldTasks& command);

// core/time/gap_rules.cpp
v1::Outcome apply_note_gap(context& on, const v1::NoteGap& command);
std::vector<time_gap> load_gaps(const table_reader& tables);

// core/machine/limit_rules.cpp
v1::Outcome apply_set_limits(context& on, const v1::SetLimits& command);
/// What SetLimits has stored, and for what it did not know then the defaults; none if it never did. Throws data_loss if
/// a row makes no sense.
struct stored_limits {
  core_limits limits;
  bool is_complete = false;
};
std::optional<stored_limits> load_limits(const table_reader& tables);

/// The status of a task that clients may see: not of a step of a staged plan.
std::optional<v1::TaskStatus> load_visible_status(const context& on, task_id id);
/// Leased -> running, with its event; keeps a requested cancel. Does not store.
void start_task(context& on, task_id id, v1::TaskStatus& status);
/// Stores what this attempt left as the task's result; if it left none, drops what an earlier one left. Does not store
/// the status.
void put_result(context& on, task_id id, v1::TaskStatus& status, const std::string& payload,
                const std::string& content_type);
/// When a held task is stopped: the earlier end of its run and total timeout.
struct run_limit {
  std::int64_t due_unix_ms = std::numeric_limits<std::int64_t>::max();  // that value: never
  bool is_total = false;
};
run_limit run_limit_of(const v1::TaskStatus& status, const v1::TaskSpec& spec);
/// Arms the run timeout of a fresh lease, if it has one.
void arm_run_timeout(context& on, task_id id, const v1::TaskStatus& status, const v1::TaskSpec& spec);
/// [stores] The total timeout is over: failed; the plan of a parent is canceled. `is_revoked`: the worker has to be
/// told.
void end_out_of_time(context& on, task_id id, v1::TaskStatus& status, bool is_revoked);
/// [stores] The attempt has run too long.
void fail_out_of_time(context& on, task_id id, v1::TaskStatus& status, bool is_revoked);
/// task.purged, then all its rows go. Not for steps and plan parents.
void purge_single_task(context& on, task_id id, const v1::TaskStatus& status);

}  // namespace hive::core
