#include "core/requests/task_rules.hpp"

#include "base/task_scope.hpp"
#include "core/admission/admission.hpp"
#include "core/admission/request_advice.hpp"
#include "core/admission/signature_budget.hpp"
#include "core/files/file_rules.hpp"
#include "core/journal/journal.hpp"
#include "core/listing/scope_view.hpp"
#include "core/plan_validation/item_naming.hpp"
#include "core/plans/plan_rules.hpp"
#include "core/queries/request_warnings.hpp"
#include "core/queries/scoped_files.hpp"
#include "core/records/record_reader.hpp"
#include "core/records/retention_rows.hpp"
#include "core/requests/forced_state.hpp"
#include "core/requests/unique_claims.hpp"
#include "core/state/plan_record.hpp"
#include "core/state/retention.hpp"
#include "core/steps/waits.hpp"
#include "core/tasks/annotations.hpp"
#include "core/tasks/idempotency.hpp"
#include "core/tasks/item_depth.hpp"
#include "core/tasks/stopping.hpp"
#include "core/tasks/task_creation.hpp"
#include "core/tasks/task_rows.hpp"
#include "core/tasks/uniqueness.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

constexpr std::uint32_t progress_ppm_max = 1'000'000;

std::optional<error> check_update(const context& on, const v1::UpdateTaskStatus& update) {
  const core_limits& limits = on.state.limits;
  const auto invalid = [](const char* message, const char* field) {
    return error{errc::invalid_argument, message, field};
  };
  if (update.state() == v1::TASK_STATE_UNSPECIFIED && !update.has_progress() && !is_annotating(update)) {
    return invalid("the update needs a state, progress, a stage or annotations", "state");
  }
  if (update.has_progress() && update.progress_ppm() > progress_ppm_max) {
    return invalid("is more than 1000000", "progress_ppm");
  }
  if (update.result().size() > limits.payload_bytes_max) {
    return error{errc::invalid_argument, "is longer than " + std::to_string(limits.payload_bytes_max) + " bytes",
                 "result"};
  }
  if (!update.result_content_type().empty()) {
    const auto checked = check_name(update.result_content_type(), limits.name_bytes_max, "result_content_type");
    if (!checked) return checked.failure();
  }
  const bool takes_result = update.state() == v1::TASK_STATE_COMPLETED || update.state() == v1::TASK_STATE_FAILED;
  if ((update.has_result() || !update.result().empty()) && !takes_result) {
    return invalid("only a completed or failed task has a result", "result");
  }
  return std::nullopt;
}

std::optional<error> check_attempt(const v1::UpdateTaskStatus& update, const v1::TaskStatus& status) {
  if (update.attempt() != 0 && update.attempt() != status.attempt()) {
    return error{
        errc::failed_precondition,
        "the task is at attempt " + std::to_string(status.attempt()) + ", not " + std::to_string(update.attempt()),
        "attempt"};
  }
  return std::nullopt;
}

/// Why this update cannot be made to a task in this status.
std::optional<error> check_update_fits(const v1::UpdateTaskStatus& update, const v1::TaskStatus& status) {
  if (auto failure = check_attempt(update, status)) return failure;
  if (update.state() == v1::TASK_STATE_UNSPECIFIED) {
    if (is_held(status.state())) return std::nullopt;
    return error{errc::failed_precondition,
                 "the task is " + to_string(status.state()) + ": only leased and running tasks can report progress",
                 {}};
  }
  if (!is_allowed_by_client(status.state(), update.state())) {
    return forbidden_transition(status.state(), update.state());
  }
  if (status.is_plan_parent() && !is_final(status.state())) {
    return error{errc::failed_precondition, "the task is the parent of a plan and ends with its plan", {}};
  }
  if (status.has_sub_plan() && is_held(status.state())) {
    return error{errc::failed_precondition, "the step runs a sub-plan and ends with it", {}};
  }
  if (status.is_array() && is_held(status.state())) {
    return error{errc::failed_precondition, "the task is an array and ends with its items", {}};
  }
  if (!is_held(status.state()) || status.worker_id() == 0) return std::nullopt;
  if (update.state() == v1::TASK_STATE_QUEUED || update.attempt() == 0) {
    return error{errc::failed_precondition,
                 "the task is " + to_string(status.state()) + " on " + to_string(worker_id{status.worker_id()}) +
                     ": cancel it, or give its attempt number to complete or fail it",
                 "attempt"};
  }
  return std::nullopt;
}

void set_progress(context& on, v1::TaskStatus& status, const v1::UpdateTaskStatus& update) {
  status.set_progress_ppm(update.progress_ppm());
  const auto text = cut_text(update.progress_message(), on.state.limits.progress_message_bytes_max);
  status.set_progress_message(text.data(), text.size());
}

void drive_task(context& on, task_id id, v1::TaskStatus& status, const v1::UpdateTaskStatus& update) {
  if (update.state() == v1::TASK_STATE_RUNNING) {
    take_lease(on, id, status, worker_id{}, v1::TASK_STATE_RUNNING, v1::REASON_DRIVEN_BY_CLIENT);
    if (status.has_timeouts()) arm_run_timeout(on, id, status, require_spec_without_payload(on, id));
    emit_task(on, event_name::task_started, id, status, {.wait_ms = on.now - status.queued_unix_ms()});
    return;
  }
  if (update.state() == v1::TASK_STATE_QUEUED) {
    status.set_workers_lost(0);
    status.set_returns(0);
    requeue_task(on, id, status, v1::REASON_UPDATED_BY_CLIENT, user_text(update.message()));
    return;
  }
  if (status.state() == v1::TASK_STATE_LEASED) start_task(on, id, status);
  put_result(on, id, status, update.result(), update.result_content_type());
  finish_task(on, id, status, {update.state(), v1::REASON_UPDATED_BY_CLIENT, user_text(update.message()), true});
}

v1::Outcome force_update(context& on, const v1::UpdateTaskStatus& update) {
  const task_id id{update.task_id()};
  const v1::TaskState to = update.state();
  const bool is_settable =
      to == v1::TASK_STATE_QUEUED || to == v1::TASK_STATE_RUNNING || (is_final(to) && to != v1::TASK_STATE_SKIPPED);
  if (!is_settable)
    return refuse(errc::invalid_argument, "can be queued, running, completed, failed or canceled", "state");
  if (update.has_progress()) return refuse(errc::invalid_argument, "cannot be combined with progress", "force");
  auto status = load_visible_status(on, id);
  if (!status) return refuse(no_such_task(id));
  if (const auto failure = check_attempt(update, *status)) return refuse(*failure);
  const bool is_same = status->state() == to || (is_held(status->state()) && is_held(to));
  if (!is_same) {
    if (const auto failure = force_state(on, id, *status, update)) return refuse(*failure);
    if (to == v1::TASK_STATE_RUNNING) drive_task(on, id, *status, update);
  }
  v1::Outcome outcome = accept(id, *status);
  outcome.set_is_replay(is_same);
  return outcome;
}

/// All of an update but its stage and annotations.
v1::Outcome update_state(context& on, const v1::UpdateTaskStatus& update) {
  const task_id id{update.task_id()};
  if (update.force() && update.state() != v1::TASK_STATE_UNSPECIFIED) return force_update(on, update);
  if (update.state() == v1::TASK_STATE_CANCELED) {
    v1::CancelTask cancel;
    cancel.set_task_id(id.value);
    cancel.set_message(update.message());
    if (update.attempt() != 0) {
      const auto status = load_visible_status(on, id);
      if (status && update.attempt() != status->attempt()) return refuse(*check_update_fits(update, *status));
    }
    return apply_cancel_task(on, cancel);
  }
  auto status = load_visible_status(on, id);
  if (!status) return refuse(no_such_task(id));
  const bool is_repeated = update.attempt() != 0 && update.attempt() == status->attempt() &&
                           is_final(status->state()) && update.state() == status->state();
  if (is_repeated) {
    v1::Outcome outcome = accept(id, *status);
    outcome.set_is_replay(true);
    return outcome;
  }
  if (is_answer(on, update, *status)) return apply_answer(on, id, *status, update);
  if (const auto answered = check_unanswered(*status)) return refuse(*answered);
  if (const auto failure = check_update_fits(update, *status)) return refuse(*failure);
  if (update.state() == v1::TASK_STATE_RUNNING) {
    if (const auto failure = check_room(on, id, *status)) return refuse(*failure);
    const auto failure = status->plan_id() != 0 ? check_step_may_start(on, *status) : std::nullopt;
    if (failure) return refuse(*failure);
  }
  if (update.has_progress() && update.state() == v1::TASK_STATE_UNSPECIFIED) {
    set_progress(on, *status, update);
    emit_task(on, event_name::task_progressed, id, *status, {.message = user_text(status->progress_message())});
    store_status(on, id, *status);
  } else {
    if (update.has_progress()) set_progress(on, *status, update);
    drive_task(on, id, *status, update);
  }
  return accept(id, *status);
}

}  // namespace

std::optional<error> check_task_form(const context& on, const v1::TaskSpec& spec, const char* path) {
  if (auto failure = check_spec(on.state.limits, spec, path)) return failure;
  if (auto failure = check_items(on, spec, path)) return failure;
  if (!spec.description().empty() || !spec.stage().empty() || !spec.annotations().empty()) {
    if (const auto checked = check_spec_annotations(spec, path); !checked) return checked.failure();
  }
  if (const auto checked = check_resources(spec, /*allows_templates=*/false); !checked)
    return error{checked.failure().code, checked.failure().message, path + checked.failure().field};
  const auto set_by_node = [path](const char* field) {
    return error{errc::invalid_argument, "is set by the node; leave it out", std::string{path} + field};
  };
  if (spec.plan_id() != 0 || spec.step_index() != 0) return set_by_node("plan_id");
  if (spec.has_made_for() && on.made_for == nullptr) return set_by_node("made_for");
  return std::nullopt;
}

std::optional<error> check_task_needs(const context& on, const v1::TaskSpec& spec, const char* path) {
  if (auto failure = check_task_files(on, spec, path)) return failure;
  if (auto failure = check_asks(on, spec, path)) return failure;
  auto failure = check_signature(on, spec);
  if (failure) failure->field = path + failure->field;
  return failure;
}

v1::Outcome apply_create_task(context& on, const v1::CreateTask& command) {
  return create_task_or_rerun(on, command, {});
}

v1::Outcome create_task_or_rerun(context& on, const v1::CreateTask& command, task_id rerun_of) {
  const v1::TaskSpec& spec = command.spec();
  if (const auto failure = check_task_form(on, spec, "spec.")) return refuse(*failure);
  if (on.scope != nullptr) {
    if (const auto denied = check_in_scope(*on.scope, spec.type(), spec.queue(), "spec.")) return refuse(*denied);
  }
  if (!spec.idempotency_key().empty()) {
    const key row = task_idempotency_key(spec.idempotency_key());
    if (const auto holder = find_key_holder(on, row, command.content_hash())) {
      if (auto foreign =
              check_key_holder(on.tables, on.scope, holder->id, spec.idempotency_key(), "spec.idempotency_key"))
        return refuse(*foreign);
      if (!holder->has_same_content) {
        return refuse(key_is_taken(spec.idempotency_key(), "task", holder->id, "spec.idempotency_key"));
      }
      const task_id id{holder->id};
      const auto status = load_status(on, id);
      if (!status) throw broken_invariant{"an idempotency key points to no task"};
      v1::Outcome outcome = accept(id, *status);
      outcome.set_is_replay(true);
      return outcome;
    }
  }
  // Only now: a create that is repeated is answered as it was, whatever a limit has become since.
  if (const auto failure = check_task_needs(on, spec, "spec.")) return refuse(*failure);
  std::optional<item_values> items;
  if (spec.has_fan_out()) {
    expr::budget cost;
    auto listed = with_readable_depth(list_items(spec.fan_out(), cost));
    if (!listed)
      return refuse(listed.failure().code, listed.failure().message, "spec.fan_out." + listed.failure().field);
    if (const auto named = name_items(spec.fan_out(), *listed); !named)
      return refuse(named.failure().code, named.failure().message, "spec.fan_out.name_by");
    if (const auto denied = on.scope != nullptr ? check_made_items(spec.fan_out(), *listed) : std::nullopt)
      return refuse(denied->code, denied->message, "spec.fan_out." + denied->field);
    if (listed->count == 0)
      return refuse(errc::invalid_argument, "an array needs at least one item", "spec.fan_out.items");
    items = *std::move(listed);
  }
  if (const auto full = check_queue_room(on, spec, "spec."); full && !needs_no_place(on, spec)) return refuse(*full);
  unique_claim claim = claim_unique_key(on, spec, rerun_of);
  if (claim.answer && claim.answer->is_replay()) keep_merged_key(on, command, task_id{claim.answer->id()});
  if (claim.answer) return *std::move(claim.answer);
  const task_id id = take_task_ids(on);
  const v1::TaskStatus status =
      create_task(on, id, spec, command.content_hash(), items ? &*items : nullptr, claim.after);
  v1::Outcome outcome = accept(id, status);
  if (asks_for_resources(spec)) outcome.set_warning(warn_of_request(on, id, status, &spec));
  add_warning(outcome, claim.warning);
  add_warning(outcome, warn_of_unset_limits(on.tables, spec.limits()));
  return outcome;
}

v1::Outcome apply_update_task_status(context& on, const v1::UpdateTaskStatus& update) {
  if (const auto failure = check_update(on, update)) return refuse(*failure);
  if (!is_annotating(update)) return update_state(on, update);
  const task_id id{update.task_id()};
  auto status = load_visible_status(on, id);
  if (!status) return refuse(no_such_task(id));
  if (const auto failure = check_attempt(update, *status)) return refuse(*failure);
  auto merged = merge_annotations(*status, update);
  if (!merged) return refuse(merged.failure());
  v1::Outcome outcome = accept(id, *status);
  outcome.set_is_replay(true);
  if (update.state() != v1::TASK_STATE_UNSPECIFIED || update.has_progress()) {
    outcome = update_state(on, update);
    if (!is_ok(outcome.status())) return outcome;
    status = load_status(on, id);
  }
  if (annotate(on, id, status.value(), update, *std::move(merged))) outcome.set_is_replay(false);
  return outcome;
}

std::optional<error> check_task_cancel(const context& on, task_id id, const v1::TaskStatus& status) {
  if (status.state() == v1::TASK_STATE_CANCELED || status.cancel_requested()) return std::nullopt;
  if (is_final(status.state())) return forbidden_transition(status.state(), v1::TASK_STATE_CANCELED);
  if (status.is_sub_plan()) return belongs_to_step(on, id, "canceled");
  return check_plan_has_begun(on, status);
}

v1::Outcome apply_cancel_task(context& on, const v1::CancelTask& command) {
  const ending how{v1::TASK_STATE_CANCELED, v1::REASON_CANCELED_BY_CLIENT, user_text(command.message())};
  return cancel_task_for(on, task_id{command.task_id()}, how, command.grace_ms(), !command.is_immediate());
}

v1::Outcome cancel_task(context& on, task_id id, const stored_text& why, std::int64_t grace_ms) {
  return cancel_task_for(on, id, {v1::TASK_STATE_CANCELED, v1::REASON_CANCELED_BY_CLIENT, why}, grace_ms);
}

v1::Outcome cancel_task_for(context& on, task_id id, const ending& how, std::int64_t grace_ms, bool may_undo) {
  if (grace_ms < 0) return refuse(errc::invalid_argument, "is negative", "grace_ms");
  auto status = load_visible_status(on, id);
  if (!status) return refuse(no_such_task(id));
  if (status->state() == v1::TASK_STATE_CANCELED || status->cancel_requested()) {
    v1::Outcome outcome = accept(id, *status);
    outcome.set_is_replay(true);
    return outcome;
  }
  if (const auto failure = check_task_cancel(on, id, *status)) return refuse(*failure);
  if (may_undo && begin_undo(on, id, *status, how, grace_ms)) return accept(id, *status);
  if (status->is_plan_parent()) {
    cancel_plan_of_parent(on, id, how.reason, how.text);
    status = load_status(on, id);
    if (!status) throw broken_invariant{"a plan was canceled and lost its parent"};
  } else if (is_held(status->state())) {
    request_cancel(on, id, *status, how.reason, how.text, grace_ms);
  } else {
    finish_task(on, id, *status, how);
  }
  return accept(id, *status);
}

std::optional<error> check_task_retry(const context& on, task_id id, const v1::TaskStatus& status) {
  if (status.state() != v1::TASK_STATE_FAILED && status.state() != v1::TASK_STATE_CANCELED) {
    return error{errc::failed_precondition,
                 "the task is " + to_string(status.state()) + ": only failed and canceled tasks can be retried",
                 {}};
  }
  if (status.is_plan_parent()) {
    return error{errc::failed_precondition, "the task is the parent of a plan: retry the plan", {}};
  }
  if (is_item(status)) {
    return error{errc::failed_precondition,
                 "the task is an array item: when the array has ended, retry the array to run its failed items again",
                 {}};
  }
  return check_journal_retry(on, id, status);
}

v1::Outcome apply_retry_task(context& on, const v1::RetryTask& command) {
  const task_id id{command.task_id()};
  auto status = load_visible_status(on, id);
  if (!status) return refuse(no_such_task(id));
  if (const auto failure = check_task_retry(on, id, *status)) return refuse(*failure);
  if (const auto taken = retake_unique_key(on, id, *status)) return refuse(*taken);
  if (status->plan_id() != 0) {
    if (auto refusal = readmit_step(on, id, *status)) return std::move(*refusal);
  }
  put_result(on, id, *status, {}, {});
  begin_anew(on, id, *status);
  make_ready(on, id, *status, v1::REASON_RETRIED_BY_CLIENT);
  return accept(id, *status);
}

void purge_single_task(context& on, task_id id, const v1::TaskStatus& status) {
  emit_task(on, event_name::task_purged, id, status);
  erase_task(on, id, status);
}

std::optional<error> check_task_purge(const context& on, task_id id, const v1::TaskStatus& status) {
  if (status.is_sub_plan()) return belongs_to_step(on, id, "purged");
  if (is_item(status)) {
    return error{errc::failed_precondition, "the task is an item and is purged with its array", {}};
  }
  if (status.plan_id() != 0) {
    return error{errc::failed_precondition,
                 "the task is a step and is purged with its plan, " + to_string(task_id{status.plan_id()}),
                 {}};
  }
  if (!is_final(status.state())) {
    return error{errc::failed_precondition,
                 "the task is " + to_string(status.state()) + ": only finished tasks can be purged",
                 {}};
  }
  return std::nullopt;
}

v1::Outcome apply_purge_task(context& on, const v1::PurgeTask& command) {
  const task_id id{command.task_id()};
  const auto status = load_visible_status(on, id);
  if (!status) return refuse(no_such_task(id));
  if (const auto failure = check_task_purge(on, id, *status)) return refuse(*failure);
  // Or it would stay until the retention is over, and there may be many.
  const std::int64_t due = due_after(status->finished_unix_ms(), retention_of(on, id, *status));
  disarm_retention(on, due, id);
  disarm_retention(on, grouped_retention_due(due), id);
  if (status->is_plan_parent()) {
    purge_plan(on, id);
  } else {
    purge_single_task(on, id, *status);
  }
  return accept(id, *status);
}

}  // namespace hive::core
