#include "core/machine/caller_rules.hpp"

#include <algorithm>
#include <string>

#include "base/task_scope.hpp"
#include "core/durable/keyed_signals.hpp"
#include "core/listing/scope_view.hpp"
#include "core/queries/file_queries.hpp"
#include "core/queries/scoped_files.hpp"
#include "core/records/key_holder_rows.hpp"
#include "core/records/uploader_rows.hpp"

namespace hive::core {
namespace {

using command_body = v1::Command::BodyCase;

error cannot_be_limited() {
  return {
      errc::permission_denied, "this change cannot be limited to a scope; use a token or certificate without one", {}};
}

std::optional<error> check_move_scope(scope_view& view, const v1::MoveTask& move) {
  if (auto refusal = view.check_own_task(move.task_id())) return refusal;
  return move.queue().empty() ? std::nullopt : check_queue_in_scope(view.scope(), move.queue(), {});
}

std::optional<error> check_begin_scope(scope_view& view, const v1::BeginPlan& begin) {
  if (auto refusal = view.check_own_task(begin.parent_task_id(), "parent_task_id")) return refusal;
  return view.check_plan(begin.rerun_of_plan_id());
}

std::optional<error> check_firing_scope(const context& on, const scope_view& view, const v1::FireSchedule& firing) {
  if (!firing.is_by_hand()) return cannot_be_limited();
  if (view.has_schedule(firing.schedule_id()) || !on.tables.get(table::schedule, key{}.u64(firing.schedule_id())))
    return std::nullopt;
  return outside_scope(view.scope(), "the schedule", "name");
}

std::optional<error> check_upload(const context& on, const v1::ChangeFiles& change) {
  if (change.has_stored()) return std::nullopt;  // the node has compared the data with its hash
  if (!change.has_add_tree()) return cannot_be_limited();
  for (const v1::TreeEntry& entry : change.add_tree().entries()) {
    for (const std::string& piece : entry.pieces()) {
      if (has_uploaded(on.tables, *on.caller, upload_kind::piece, piece)) continue;
      return error{errc::failed_precondition,
                   "you have not uploaded piece " + piece.substr(0, hash_digits) + ": upload it first", "entries"};
    }
  }
  return std::nullopt;
}

std::optional<error> check_report_scope(const context& on, const v1::Command& command) {
  if (auto refusal = check_own_worker(on.tables, *on.caller, command.reporting_worker_id())) return refusal;
  const v1::TaskReport& report = command.report();
  const auto status = load_status(on, task_id{report.task_id()});
  if (!status) return std::nullopt;
  if (status->worker_id() != command.reporting_worker_id()) {
    // The usual refusal would tell the task's state and worker.
    if (scope_view{on.tables, *on.scope}.has_task(report.task_id(), *status)) return std::nullopt;
    return error{errc::failed_precondition, "this worker does not hold the task", "attempt"};
  }
  const bool is_held = status->state() == v1::TASK_STATE_LEASED || status->state() == v1::TASK_STATE_RUNNING;
  if (!is_held || status->attempt() != report.attempt()) return std::nullopt;  // nothing of it will be stored
  // Logs and progress hold no files.
  const bool is_text = report.has_log() || report.has_progress();
  scoped_files readable{on.tables, *on.caller};
  for (const std::string& tree : is_text ? files_named_in(report.journal()) : files_named_in(command)) {
    if (!readable.has_tree(tree) && !is_named_by_task(on.tables, report.task_id(), *status, tree))
      return file_outside_scope(tree, report.completed().files().empty() ? "" : "completed.files");
  }
  return std::nullopt;
}

std::optional<error> check_subject(const context& on, const v1::Command& command) {
  scope_view view{on.tables, *on.scope};
  switch (command.body_case()) {
    case command_body::kCreateTask:
    case command_body::kRegisterWorker:
    case command_body::kRememberCall:
      return std::nullopt;
    case command_body::kUpdateTaskStatus:
      return view.check_own_task(command.update_task_status().task_id());
    case command_body::kCancelTask:
      return view.check_own_task(command.cancel_task().task_id());
    case command_body::kRetryTask:
      return view.check_own_task(command.retry_task().task_id());
    case command_body::kResolveStep:
      return view.check_own_task(command.resolve_step().task_id());
    case command_body::kPurgeTask:
      return view.check_own_task(command.purge_task().task_id());
    case command_body::kRerunTask:
      return view.check_own_task(command.rerun_task().task_id());
    case command_body::kMoveTask:
      return check_move_scope(view, command.move_task());
    case command_body::kApproveTask:
      return view.check_task(command.approve_task().task_id());
    case command_body::kSignalTask:
      return check_signal_scope(on, view, command.signal_task());
    case command_body::kCreatePlan:
      return check_begin_scope(view, command.create_plan().begin());
    case command_body::kBeginPlan:
      return check_begin_scope(view, command.begin_plan());
    case command_body::kAppendSteps:
      return view.check_plan(command.append_steps().plan_id());
    case command_body::kReuseSteps:
      return view.check_plan(command.reuse_steps().plan_id());
    case command_body::kCommitPlan:
      return view.check_plan(command.commit_plan().plan_id());
    case command_body::kDropPlan:
      return view.check_plan(command.drop_plan().plan_id());
    case command_body::kControlPlan:
      return view.check_plan(command.control_plan().plan_id());
    case command_body::kSetSchedule:
      return view.check_schedule(command.set_schedule().spec().name(), "spec.name");
    case command_body::kPauseSchedule:
      return view.check_schedule(command.pause_schedule().name());
    case command_body::kDeleteSchedule:
      return view.check_schedule(command.delete_schedule().name());
    case command_body::kFireSchedule:
      return check_firing_scope(on, view, command.fire_schedule());
    case command_body::kDrainWorker:
      return check_own_worker(on.tables, *on.caller, command.drain_worker().worker_id());
    case command_body::kEndWorker:
      return check_own_worker(on.tables, *on.caller, command.end_worker().worker_id());
    default:
      return cannot_be_limited();
  }
}

}  // namespace

std::optional<error> check_scoped_command(const context& on, const v1::Command& command) {
  if (command.has_report()) return check_report_scope(on, command);
  if (command.has_change_files()) return check_upload(on, command.change_files());
  if (auto refusal = check_subject(on, command)) return refusal;
  scoped_files readable{on.tables, *on.caller};
  for (const std::string& tree : files_named_in(command)) {
    if (!readable.has_tree(tree)) return file_outside_scope(tree, {});
  }
  return std::nullopt;
}

}  // namespace hive::core
