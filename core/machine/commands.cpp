// Every kind of command, in one table: the rule that applies it, whether it needs room, and what it is about.
#include "core/machine/commands.hpp"

#include <algorithm>
#include <array>
#include <optional>

#include "base/file_tree.hpp"
#include "base/schema_fields.hpp"
#include "core/admission/holds.hpp"
#include "core/admission/limit_settings.hpp"
#include "core/admission/request_advice.hpp"
#include "core/bulk/bulk_changes.hpp"
#include "core/calls/remembered_calls.hpp"
#include "core/definitions/definitions.hpp"
#include "core/durable/durable_rules.hpp"
#include "core/durable/keyed_signals.hpp"
#include "core/events/event_rules.hpp"
#include "core/files/file_rules.hpp"
#include "core/machine/caller_rules.hpp"
#include "core/machine/level_rules.hpp"
#include "core/machine/limit_rules.hpp"
#include "core/plans/plan_line.hpp"
#include "core/plans/plan_rules.hpp"
#include "core/records/revision.hpp"
#include "core/requests/item_retry.hpp"
#include "core/requests/plan_create.hpp"
#include "core/requests/task_rules.hpp"
#include "core/schedules/schedules.hpp"
#include "core/sub_plans/sub_plans.hpp"
#include "core/time/timer_rules.hpp"
#include "core/tokens/signing_key.hpp"
#include "core/tokens/token_rules.hpp"
#include "core/webhooks/webhooks.hpp"
#include "core/workers/worker_rules.hpp"

namespace hive::core {
namespace {

/// Whether the report belongs to a workflow.
bool uses_journal(const v1::TaskReport& report) {
  return report.has_record() || report.has_suspended() || report.has_restarted() || report.has_parked() ||
         report.has_emit() || report.has_journal();
}

using body = v1::Command::BodyCase;

/// The record whose revision a command may expect.
struct subject {
  table where = table::meta;  // meta: nothing that has a revision
  std::uint64_t (*id)(const v1::Command&) = nullptr;
};

struct command_kind {
  body number = body::BODY_NOT_SET;
  v1::Outcome (*apply)(context&, const v1::Command&) = nullptr;
  bool needs_room = false;
  subject about = {};
};

/// `Part` is the accessor of the command's body, `Apply` its rule.
template <auto Part, auto Apply>
v1::Outcome apply_part(context& on, const v1::Command& command) {
  return Apply(on, (command.*Part)());
}
/// The same, with a warning if no known worker can hold the task's request.
template <auto Part, auto Apply>
v1::Outcome apply_and_warn(context& on, const v1::Command& command) {
  return with_request_warning(on, apply_part<Part, Apply>(on, command));
}
template <auto Part, auto Id>
constexpr subject about(table where) {
  return {where, [](const v1::Command& command) -> std::uint64_t { return ((command.*Part)().*Id)(); }};
}

v1::Outcome apply_report_of_worker(context& on, const v1::Command& command) {
  const worker_id worker{command.reporting_worker_id()};
  if (const auto failure = check_held_end(on, command)) return refuse(*failure);
  on.report = &command.report();
  if (uses_journal(command.report())) return apply_journal_report(on, command);
  return apply_report(on, worker, command.report());
}

using c = v1::Command;
constexpr bool is_new_work = true;

constexpr std::array kinds{
    command_kind{body::kCreateTask, apply_part<&c::create_task, apply_create_task>, is_new_work},
    command_kind{body::kUpdateTaskStatus, apply_part<&c::update_task_status, apply_update_task_status>, false,
                 about<&c::update_task_status, &v1::UpdateTaskStatus::task_id>(table::task_status)},
    command_kind{body::kReport, apply_report_of_worker},
    command_kind{body::kCancelTask, apply_part<&c::cancel_task, apply_cancel_task>, false,
                 about<&c::cancel_task, &v1::CancelTask::task_id>(table::task_status)},
    command_kind{body::kRetryTask, apply_and_warn<&c::retry_task, apply_retry>, false,
                 about<&c::retry_task, &v1::RetryTask::task_id>(table::task_status)},
    command_kind{body::kPurgeTask, apply_part<&c::purge_task, apply_purge_task>, false,
                 about<&c::purge_task, &v1::PurgeTask::task_id>(table::task_status)},
    command_kind{body::kSignalTask, apply_part<&c::signal_task, apply_signal_task>, is_new_work},
    command_kind{body::kApproveTask, apply_part<&c::approve_task, apply_approve_task>},
    command_kind{body::kResolveStep, apply_part<&c::resolve_step, apply_resolve_step>},
    command_kind{body::kRerunTask, apply_part<&c::rerun_task, apply_rerun_task>, is_new_work},
    command_kind{body::kRegisterWorker, apply_part<&c::register_worker, apply_register_worker>},
    command_kind{body::kDrainWorker, apply_part<&c::drain_worker, apply_drain_worker>, false,
                 about<&c::drain_worker, &v1::DrainWorker::worker_id>(table::worker)},
    command_kind{body::kDrainVersion, apply_part<&c::drain_version, apply_drain_version>},
    command_kind{body::kEndWorker, apply_part<&c::end_worker, apply_end_worker>, false,
                 about<&c::end_worker, &v1::EndWorker::worker_id>(table::worker)},
    command_kind{body::kReclaimLeases, apply_part<&c::reclaim_leases, apply_reclaim_leases>},
    command_kind{body::kOfferSlots, apply_part<&c::offer_slots, apply_offer_slots>},
    command_kind{body::kBeginPlan, apply_part<&c::begin_plan, apply_begin_plan>, is_new_work},
    command_kind{body::kAppendSteps, apply_part<&c::append_steps, apply_append_steps>, is_new_work},
    command_kind{body::kCommitPlan, apply_part<&c::commit_plan, apply_commit_plan>, is_new_work},
    command_kind{body::kCreatePlan, apply_part<&c::create_plan, apply_create_plan>, is_new_work},
    command_kind{body::kControlPlan, apply_part<&c::control_plan, apply_control_plan>, false,
                 about<&c::control_plan, &v1::ControlPlan::plan_id>(table::plan_status)},
    command_kind{body::kDropPlan, apply_part<&c::drop_plan, apply_drop_plan>},
    command_kind{body::kReuseSteps, apply_part<&c::reuse_steps, apply_reuse_steps>, is_new_work},
    command_kind{body::kPublishEvent, apply_part<&c::publish_event, apply_publish_event>, is_new_work},
    command_kind{body::kTick, apply_part<&c::tick, apply_tick>},
    command_kind{body::kSetLimits, apply_part<&c::set_limits, apply_set_limits>},
    command_kind{body::kNoteGap, apply_part<&c::note_gap, apply_note_gap>},
    command_kind{body::kRaiseRules, apply_part<&c::raise_rules, apply_raise_rules>},
    command_kind{body::kCreateToken, apply_part<&c::create_token, apply_create_token>},
    command_kind{body::kRevokeToken, apply_part<&c::revoke_token, apply_revoke_token>},
    command_kind{body::kSetSigningKey, apply_part<&c::set_signing_key, apply_set_signing_key>},
    command_kind{body::kSetLimit, apply_part<&c::set_limit, apply_set_limit>},
    command_kind{body::kDeleteLimit, apply_part<&c::delete_limit, apply_delete_limit>},
    command_kind{body::kHoldLimit, apply_part<&c::hold_limit, apply_hold_limit>},
    command_kind{body::kSetQueue, apply_part<&c::set_queue, apply_set_queue>},
    command_kind{body::kPauseQueue, apply_part<&c::pause_queue, apply_pause_queue>},
    command_kind{body::kDeleteQueue, apply_part<&c::delete_queue, apply_delete_queue>},
    command_kind{body::kHoldTasks, apply_part<&c::hold_tasks, apply_hold_tasks>},
    command_kind{body::kMoveTask, apply_and_warn<&c::move_task, apply_move_task>, false,
                 about<&c::move_task, &v1::MoveTask::task_id>(table::task_status)},
    command_kind{body::kStartBulkChange, apply_part<&c::start_bulk_change, apply_start_bulk_change>},
    command_kind{body::kStopBulkChange, apply_part<&c::stop_bulk_change, apply_stop_bulk_change>},
    command_kind{body::kSetWebhook, apply_part<&c::set_webhook, apply_set_webhook>},
    command_kind{body::kDeleteWebhook, apply_part<&c::delete_webhook, apply_delete_webhook>},
    command_kind{body::kPauseWebhook, apply_part<&c::pause_webhook, apply_pause_webhook>},
    command_kind{body::kNotePost, apply_part<&c::note_post, apply_note_post>},
    command_kind{body::kChangeFiles, apply_part<&c::change_files, apply_change_files>},
    command_kind{body::kPurgeEvents, apply_part<&c::purge_events, apply_purge_events>},
    command_kind{body::kSetSchedule, apply_part<&c::set_schedule, apply_set_schedule>, is_new_work},
    command_kind{body::kDeleteSchedule, apply_part<&c::delete_schedule, apply_delete_schedule>},
    command_kind{body::kPauseSchedule, apply_part<&c::pause_schedule, apply_pause_schedule>},
    command_kind{body::kFireSchedule, apply_part<&c::fire_schedule, apply_fire_schedule>, is_new_work},
    command_kind{body::kDefinePlan, apply_part<&c::define_plan, apply_define_plan>, is_new_work},
    command_kind{body::kDeleteDefinition, apply_part<&c::delete_definition, apply_delete_definition>},
    command_kind{body::kRememberCall, apply_part<&c::remember_call, apply_remember_call>, is_new_work},
};

const command_kind* find_kind(const v1::Command& command) {
  const auto found = std::find_if(kinds.begin(), kinds.end(),
                                  [&](const command_kind& kind) { return kind.number == command.body_case(); });
  return found == kinds.end() ? nullptr : &*found;
}

/// failed_precondition if what the command is about has changed since its expected_revision. Nothing for a thing that
/// does not exist: the command says so itself.
std::optional<error> check_revision(const table_reader& tables, const v1::Command& command) {
  if (command.expected_revision().empty()) return std::nullopt;
  const auto* kind = find_kind(command);
  if (kind == nullptr || kind->about.id == nullptr) return std::nullopt;
  const std::string present = revision_of(tables, kind->about.where, key{}.u64(kind->about.id(command)));
  if (present.empty() || present == command.expected_revision()) return std::nullopt;
  return error{errc::failed_precondition, "the record has changed since you read it; its revision is now " + present,
               "expected_revision"};
}

}  // namespace

bool needs_room(const v1::Command& command) {
  const auto* kind = find_kind(command);
  return kind != nullptr && kind->needs_room;
}

v1::Outcome apply_command(context& on, const v1::Command& command) {
  if (const auto denied = on.scope != nullptr ? check_scoped_command(on, command) : std::nullopt)
    return refuse(*denied);
  if (const auto changed = check_revision(on.tables, command)) return refuse(*changed);
  const auto* kind = find_kind(command);
  if (kind == nullptr) return refuse(errc::invalid_argument, "the command has no body", "body");
  v1::Outcome outcome = kind->apply(on, command);
  begin_plans_in_line(on);
  return outcome;
}

}  // namespace hive::core
