#include "tests/core/model/task_model.hpp"

#include <algorithm>

#include "base/ids.hpp"
#include "tests/core/model/model_answers.hpp"

namespace hive::test {

// ---- tasks ----------------------------------------------------------------------------------

model_task* task_model::visible_task(std::uint64_t id) {
  const auto found = tasks_.find(id);
  return found == tasks_.end() ? nullptr : &found->second;
}

std::uint64_t task_model::add_task(const v1::TaskSpec& spec) {
  const auto id = make_id(1, next_task_++);
  auto& task = tasks_[id];
  task.spec = spec;
  task.created = now_;
  arm_total(id);
  return id;
}

void task_model::arm_total(std::uint64_t id) {
  auto& task = tasks_.at(id);
  const auto total_ms = task.spec.timeouts().total_ms();
  if (total_ms == 0) return;
  task.total_since = now_;
  arm(now_ + total_ms, core::timer_kind::total_timeout, id);
}

void task_model::make_ready(std::uint64_t id, v1::Reason reason) {
  auto& task = tasks_.at(id);
  if (is_held(task.state)) task.requeued = now_;
  keep_units(id, reason);
  task.worker = 0;
  task.is_cancel_requested = false;
  task.finished = 0;
  const auto not_before = std::max(task.spec.not_before_unix_ms(),
                                   task.spec.delay_ms() > 0 ? task.created + task.spec.delay_ms() : std::int64_t{0});
  if (not_before > now_) {
    task.state = v1::TASK_STATE_SCHEDULED;
    task.reason = v1::REASON_NOT_BEFORE;
    task.due = not_before;
    arm(task.due, core::timer_kind::ready, id);
  } else {
    task.state = v1::TASK_STATE_QUEUED;
    task.reason = reason;
    task.queued = now_;
    const auto queue_ms = task.spec.timeouts().queue_ms();
    if (queue_ms > 0) arm(now_ + queue_ms, core::timer_kind::queue_timeout, id);
  }
}

void task_model::requeue(std::uint64_t id, v1::Reason reason) {
  make_ready(id, reason);
  if (tasks_.at(id).plan != 0) admit(id);
}

std::int64_t task_model::retention_of(const model_task& task) const {
  const v1::Retention& own = task.spec.retention();
  if (task.state == v1::TASK_STATE_COMPLETED && own.completed_ms() != 0) return own.completed_ms();
  if (task.state == v1::TASK_STATE_FAILED && own.failed_ms() != 0) return own.failed_ms();
  if (task.state == v1::TASK_STATE_CANCELED && own.canceled_ms() != 0) return own.canceled_ms();
  return limits_.retention_ms;
}

void task_model::set_final(std::uint64_t id, v1::TaskState state, v1::Reason reason) {
  auto& task = tasks_.at(id);
  task.state = state;
  task.reason = reason;
  task.finished = now_;
  task.has_kept_units = false;
  task.journal.bugs = 0;
  task.journal.parked_tries = 0;
  task.is_cancel_requested = false;
  if (reason != v1::REASON_RETURNED_TOO_OFTEN) task.returns = 0;
  if (task.plan == 0) arm(now_ + retention_of(task), core::timer_kind::retention, id);
  end_function(id);
  pass_signals_on(id);
}

void task_model::finish(std::uint64_t id, v1::TaskState state, v1::Reason reason) {
  set_final(id, state, reason);
  if (tasks_.at(id).plan != 0) step_ended(id);
}

void task_model::start_attempt(std::uint64_t id) {
  auto& task = tasks_.at(id);
  task.state = v1::TASK_STATE_RUNNING;
  if (task.reason == v1::REASON_ASSIGNED) task.reason = v1::REASON_EXECUTING;
  task.journal.is_waking = false;
}

std::uint32_t task_model::attempts_of(const v1::RetryPolicy& policy) const {
  return policy.max_attempts() == 0 ? limits_.retry_attempts : policy.max_attempts();
}

// Tests use no jitter and the default factor of 2.
std::int64_t task_model::backoff_of(const v1::RetryPolicy& policy, std::uint32_t failures) const {
  auto delay = policy.backoff_initial_ms() == 0 ? limits_.backoff_initial_ms : policy.backoff_initial_ms();
  const auto delay_max = policy.backoff_max_ms() == 0 ? limits_.backoff_max_ms : policy.backoff_max_ms();
  for (std::uint32_t i = 1; i < failures; ++i) delay = std::min(delay * 2, delay_max);
  return std::min(delay, delay_max);
}

void task_model::fail_attempt(std::uint64_t id, v1::Reason reason, bool is_retryable, bool is_error) {
  auto& task = tasks_.at(id);
  ++task.failures;
  task.workers_lost = 0;
  task.returns = 0;
  if (task.is_cancel_requested) return finish(id, v1::TASK_STATE_CANCELED, task.cancel_reason);
  if (task.journal.stop && reason == v1::REASON_HANDLER_ERROR) return finish_undo(id);
  const auto& retry = task.spec.retry();
  if (task.parent.is_persistent && !is_error) ++task.parent.cut_off_attempts;
  const std::uint32_t used = task.parent.is_persistent ? task.parent.cut_off_attempts : task.failures;
  if (!is_retryable || used >= attempts_of(retry)) return finish(id, v1::TASK_STATE_FAILED, reason);
  keep_units(id, v1::REASON_RETRY_BACKOFF);
  task.journal.failed_number = 0;
  task.journal.is_waking = false;
  task.state = v1::TASK_STATE_SCHEDULED;
  task.reason = v1::REASON_RETRY_BACKOFF;
  task.failure_reason = reason;
  task.due = now_ + backoff_of(retry, task.failures);
  arm(task.due, core::timer_kind::ready, id);
  task.worker = 0;
  if (task.failures >= attempts_of(retry)) park_caller(id);
  if (task.plan != 0) admit(id);
}

void task_model::take_away(std::uint64_t id, bool is_lost, bool was_alone) {
  auto& task = tasks_.at(id);
  if (task.reason == v1::REASON_TIMED_OUT) return end_timed_out(id, task.timeout);
  if (task.is_cancel_requested) return finish(id, v1::TASK_STATE_CANCELED, task.cancel_reason);
  if (!is_lost) return return_task(id, false);
  if (task.state == v1::TASK_STATE_LEASED) return requeue(id, v1::REASON_WORKER_LOST);
  ++task.workers_lost;
  if (task.workers_lost >= limits_.poison_workers_lost && was_alone)
    return finish(id, v1::TASK_STATE_FAILED, v1::REASON_POISON);
  requeue(id, v1::REASON_WORKER_LOST);
}

void task_model::return_task(std::uint64_t id, bool is_pausing) {
  auto& task = tasks_.at(id);
  ++task.returns;
  if (task.returns >= limits_.returns_max) return finish(id, v1::TASK_STATE_FAILED, v1::REASON_RETURNED_TOO_OFTEN);
  if (!is_pausing) return requeue(id, v1::REASON_LEASE_RETURNED);
  keep_units(id, v1::REASON_LEASE_RETURNED);
  task.workers_lost = 0;
  task.journal.is_waking = false;
  task.state = v1::TASK_STATE_SCHEDULED;
  task.reason = v1::REASON_LEASE_RETURNED;
  auto pause = limits_.return_backoff_ms;
  for (std::uint32_t i = 1; i < task.returns; ++i) pause = std::min(pause * 2, limits_.backoff_max_ms);
  task.due = now_ + pause;
  arm(task.due, core::timer_kind::ready, id);
  task.worker = 0;
  if (task.plan != 0) admit(id);
}

std::optional<expectation> task_model::known_key(const std::map<std::string, model_key>& keys, const std::string& name,
                                                 std::uint64_t content_hash) {
  const auto known = keys.find(name);
  if (name.empty() || known == keys.end()) return std::nullopt;
  const auto stored = known->second.content_hash;
  if (stored != 0 && content_hash != 0 && stored != content_hash) return refuse(errc::already_exists);
  return accept(known->second.id, true);
}

expectation task_model::create_task(const v1::CreateTask& command) {
  const auto& spec = command.spec();
  if (spec.type().empty() || spec.plan_id() != 0) return refuse(errc::invalid_argument);
  if (auto known = known_key(task_keys_, spec.idempotency_key(), command.content_hash())) return *known;
  if (!limits_and_queues_.can_ever_fit(spec)) return refuse(errc::invalid_argument);
  if (holder_of(spec.unique().key()) != 0 || keeper_of(spec.unique().key()) != 0) return refuse(errc::already_exists);
  const auto id = add_task(spec);
  if (!spec.idempotency_key().empty()) task_keys_[spec.idempotency_key()] = {id, command.content_hash()};
  make_ready(id, v1::REASON_WAITS_FOR_WORKER);
  return accept(id);
}

expectation task_model::update_task(const v1::UpdateTaskStatus& update) {
  const auto to = update.state();
  if (to == v1::TASK_STATE_UNSPECIFIED && !update.has_progress()) return refuse(errc::invalid_argument);
  if (update.has_progress() && update.progress_ppm() > 1'000'000) return refuse(errc::invalid_argument);
  if (update.has_result() && to != v1::TASK_STATE_COMPLETED && to != v1::TASK_STATE_FAILED) {
    return refuse(errc::invalid_argument);
  }
  const auto id = update.task_id();
  auto* task = visible_task(id);
  if (task == nullptr) return refuse(errc::not_found);
  const bool is_attempt_named = update.attempt() != 0;
  const bool is_other_attempt = is_attempt_named && update.attempt() != task->attempt;
  if (to == v1::TASK_STATE_CANCELED && !is_other_attempt) {
    v1::CancelTask cancel;
    cancel.set_task_id(id);
    return cancel_task(cancel);
  }
  if (is_other_attempt) return refuse(errc::failed_precondition);
  if (is_attempt_named && is_final(task->state) && task->state == to) return accept(id, true);
  const auto from = task->state;
  if (to == v1::TASK_STATE_UNSPECIFIED) return is_held(from) ? accept(id) : refuse(errc::failed_precondition);
  const bool ends = to == v1::TASK_STATE_COMPLETED || to == v1::TASK_STATE_FAILED;
  const bool is_allowed = (from == v1::TASK_STATE_QUEUED && to == v1::TASK_STATE_RUNNING) ||
                          (from == v1::TASK_STATE_RUNNING && to == v1::TASK_STATE_QUEUED) || (is_held(from) && ends);
  if (!is_allowed || task->is_parent) return refuse(errc::failed_precondition);
  const bool is_with_worker = is_held(from) && task->worker != 0;
  if (is_with_worker && (!is_attempt_named || !ends)) return refuse(errc::failed_precondition);
  if (to == v1::TASK_STATE_RUNNING && task->plan != 0 &&
      (plans_.at(task->plan).state != v1::PLAN_STATE_RUNNING ||
       (!task->journal.is_active && is_cancel_coming(task->plan)))) {
    return refuse(errc::failed_precondition);
  }
  if (to == v1::TASK_STATE_RUNNING &&
      !limits_and_queues_.has_room(task->spec, used(), task->journal.is_waking, task->has_kept_units)) {
    return refuse(errc::failed_precondition);
  }
  if (to == v1::TASK_STATE_RUNNING) {
    limits_and_queues_.spend(task->spec, now_, task->journal.is_waking);
    start_attempt(id);
    task->reason = v1::REASON_DRIVEN_BY_CLIENT;
    task->worker = 0;
    ++task->attempt;
    task->leased = now_;
    const auto run_ms = task->spec.timeouts().run_ms();
    if (run_ms > 0) arm(now_ + run_ms, core::timer_kind::run_timeout, id);
  } else if (to == v1::TASK_STATE_QUEUED) {
    task->workers_lost = 0;
    task->returns = 0;
    requeue(id, v1::REASON_UPDATED_BY_CLIENT);
  } else {
    if (is_with_worker) linger(id);
    finish(id, to, v1::REASON_UPDATED_BY_CLIENT);
  }
  return accept(id);
}

expectation task_model::cancel_task(const v1::CancelTask& command) {
  if (command.grace_ms() < 0) return refuse(errc::invalid_argument);
  return cancel_for(command.task_id(), v1::REASON_CANCELED_BY_CLIENT, command.grace_ms(), !command.is_immediate());
}

expectation task_model::cancel_for(std::uint64_t id, v1::Reason reason, std::int64_t grace_ms, bool may_undo) {
  auto* task = visible_task(id);
  if (task == nullptr) return refuse(errc::not_found);
  if (task->state == v1::TASK_STATE_CANCELED || task->is_cancel_requested) return accept(id, true);
  if (is_final(task->state)) return refuse(errc::failed_precondition);
  if (may_undo && begin_undo(id, v1::TASK_STATE_CANCELED, reason, grace_ms)) return accept(id);
  if (task->is_parent) {
    cancel_plan(id, reason);
  } else if (is_held(task->state) && task->worker != 0) {
    request_cancel(id, reason, grace_ms);
  } else {
    finish(id, v1::TASK_STATE_CANCELED, reason);
  }
  return accept(id);
}

expectation task_model::retry_task(std::uint64_t id) {
  auto* task = visible_task(id);
  if (task == nullptr) return refuse(errc::not_found);
  if (task->journal.is_parked()) return retry_parked(id);
  if (task->state != v1::TASK_STATE_FAILED && task->state != v1::TASK_STATE_CANCELED) {
    return refuse(errc::failed_precondition);
  }
  if (task->is_parent || task->journal.may_have_undone()) return refuse(errc::failed_precondition);
  if (task->plan != 0) {
    const auto state = plans_.at(task->plan).state;
    if (state != v1::PLAN_STATE_RUNNING && state != v1::PLAN_STATE_PAUSED) return refuse(errc::failed_precondition);
    for (const auto need : task->needs) {
      if (tasks_.at(need).state != v1::TASK_STATE_COMPLETED) return refuse(errc::failed_precondition);
    }
    // Steps that need it have been told that it did not complete.
    for (const auto step : steps_of(task->plan)) {
      const auto& needs = tasks_.at(step).needs;
      if (std::find(needs.begin(), needs.end(), id) != needs.end()) return refuse(errc::failed_precondition);
    }
  }
  if (holder_of(task->spec.unique().key()) != 0) return refuse(errc::already_exists);
  task->failures = 0;
  task->workers_lost = 0;
  task->returns = 0;
  arm_total(id);
  reopen_journal(id);
  make_ready(id, v1::REASON_RETRIED_BY_CLIENT);
  return accept(id);
}

expectation task_model::move_task(const v1::MoveTask& command) {
  if (command.has_to_version()) return move_to_version(command);
  if (command.queue().empty() && !command.has_priority() && !command.has_delay_ms())
    return refuse(errc::invalid_argument);
  const auto id = command.task_id();
  auto* task = visible_task(id);
  if (task == nullptr) return refuse(errc::not_found);
  const bool ends_pause = task->journal.is_parked() && command.has_delay_ms() && command.delay_ms() == 0;
  const bool ends_backoff =
      task->plan != 0 && task->reason == v1::REASON_RETRY_BACKOFF && command.has_delay_ms() && command.delay_ms() == 0;
  if ((ends_pause || ends_backoff) && command.queue().empty() && !command.has_priority()) return retry_parked(id);
  if (task->is_parent || is_held(task->state) || is_final(task->state)) return refuse(errc::failed_precondition);
  if (command.has_delay_ms() && task->plan != 0 && !ends_pause) return refuse(errc::failed_precondition);
  const bool is_only_delay = command.queue().empty() && !command.has_priority();
  const auto delayed_until = task->spec.delay_ms() > 0 ? task->created + task->spec.delay_ms() : 0;
  if (is_only_delay && task->reason == v1::REASON_SUSPENDED &&
      std::max(task->spec.not_before_unix_ms(), delayed_until) <= now_) {
    const auto sleeps_longer = [&](const model_entry_key& key) {
      return kind_of(key) == v1::JournalKey::KIND_SLEEP &&
             task->journal.entries.at(key).due >= now_ + command.delay_ms();
    };
    if (command.delay_ms() == 0 ? !hurry_steps(id) : std::ranges::all_of(task->journal.missing, sleeps_longer))
      return accept(id, true);
    if (command.delay_ms() == 0) hurry_children(id);
  }
  if (!command.queue().empty()) task->spec.set_queue(command.queue() == "default" ? "" : command.queue());
  if (command.has_priority()) task->spec.set_priority(command.priority());
  if (!command.has_delay_ms()) return accept(id);
  const auto start = command.delay_ms() == 0 ? 0 : now_ + command.delay_ms();
  task->spec.set_not_before_unix_ms(start);
  task->spec.clear_delay_ms();
  if (task->state == v1::TASK_STATE_SCHEDULED && start > now_) {
    task->due = start;
    arm(start, core::timer_kind::ready, id);
  } else if (task->state == v1::TASK_STATE_SCHEDULED || (task->state == v1::TASK_STATE_QUEUED && start > now_)) {
    requeue(id, v1::REASON_WAITS_FOR_WORKER);
  } else if (task->reason == v1::REASON_SUSPENDED && start <= now_) {
    retry_parked(id);
  }
  return accept(id);
}

expectation task_model::purge_task(std::uint64_t id) {
  auto* task = visible_task(id);
  if (task == nullptr) return refuse(errc::not_found);
  if (task->plan != 0 || !is_final(task->state)) return refuse(errc::failed_precondition);
  if (task->is_parent) {
    const auto plan = plans_.at(id);
    for (const auto step : steps_of(id)) tasks_.erase(step);
    if (!plan.idempotency_key.empty()) plan_keys_.erase(plan.idempotency_key);
    plans_.erase(id);
  }
  task_keys_.erase(tasks_.at(id).spec.idempotency_key());
  tasks_.erase(id);
  return accept(id);
}

// ---- time -----------------------------------------------------------------------------------

void task_model::fire_plan_timer(core::timer_kind kind, std::uint64_t id) {
  const auto found = plans_.find(id);
  if (found == plans_.end()) return;
  auto& plan = found->second;
  if (kind == core::timer_kind::plan_upload) {
    if (plan.is_staged && plan.drop_at <= now_) plans_.erase(found);
    return;
  }
  const bool is_open = plan.state == v1::PLAN_STATE_RUNNING || plan.state == v1::PLAN_STATE_PAUSED ||
                       plan.state == v1::PLAN_STATE_FAILING;
  if (is_open && plan.deadline != 0 && plan.deadline <= now_) cancel_plan(id, v1::REASON_PLAN_DEADLINE);
}

expectation task_model::apply(const v1::Command& command) {
  now_ = std::max(command.time_unix_ms(), applied_);
  dropped_.clear();
  expectation answer;
  using body = v1::Command::BodyCase;
  switch (command.body_case()) {
    case body::kCreateTask:
      answer = create_task(command.create_task());
      break;
    case body::kUpdateTaskStatus:
      answer = update_task(command.update_task_status());
      break;
    case body::kReport:
      answer = is_about_journal(command.report()) ? journal_report(command)
                                                  : report(command.reporting_worker_id(), command.report());
      break;
    case body::kSignalTask:
      answer = signal_task(command.signal_task());
      break;
    case body::kApproveTask:
      answer = approve_task(command.approve_task());
      break;
    case body::kRerunTask:
      answer = rerun_task(command.rerun_task());
      break;
    case body::kCancelTask:
      answer = cancel_task(command.cancel_task());
      break;
    case body::kRetryTask:
      answer = retry_task(command.retry_task().task_id());
      break;
    case body::kMoveTask:
      answer = move_task(command.move_task());
      break;
    case body::kPurgeTask:
      answer = purge_task(command.purge_task().task_id());
      break;
    case body::kRegisterWorker:
      answer = register_worker(command.register_worker());
      break;
    case body::kDrainWorker:
      answer = drain_worker(command.drain_worker());
      break;
    case body::kDrainVersion:
      answer = drain_version(command.drain_version());
      break;
    case body::kEndWorker:
      answer = end_worker(command.end_worker());
      break;
    case body::kReclaimLeases:
      answer = reclaim_leases(command.reclaim_leases());
      break;
    case body::kOfferSlots:
      answer = offer_slots(command.offer_slots());
      break;
    case body::kBeginPlan:
      answer = begin_plan(command.begin_plan());
      break;
    case body::kAppendSteps:
      answer = append_steps(command.append_steps());
      break;
    case body::kCommitPlan:
      answer = commit_plan(command.commit_plan().plan_id());
      break;
    case body::kCreatePlan:
      answer = create_plan(command.create_plan());
      break;
    case body::kControlPlan:
      answer = control_plan(command.control_plan());
      break;
    case body::kDropPlan:
      answer = drop_plan(command.drop_plan().plan_id());
      break;
    case body::kPublishEvent:
      answer = command.publish_event().task().name().empty() ? refuse(errc::invalid_argument) : accept();
      break;
    case body::kTick:
      answer = command.tick().limit() == 0 ? refuse(errc::invalid_argument) : tick();
      break;
    case body::kSetLimit:
    case body::kDeleteLimit:
    case body::kHoldLimit:
    case body::kSetQueue:
    case body::kPauseQueue:
    case body::kDeleteQueue:
    case body::kHoldTasks:
      answer = limit_command(command);
      break;
    case body::kSetSchedule:  // core_schedule_test, core_schedule_random_test
    case body::kDeleteSchedule:
    case body::kFireSchedule:
    case body::kPauseSchedule:
    case body::kNoteGap:      // machine_timer_test
    case body::kCreateToken:  // machine_token_test
    case body::kRevokeToken:
    case body::kSetSigningKey:
    case body::kStartBulkChange:  // bulk_changes_test
    case body::kStopBulkChange:
    case body::kSetWebhook:  // webhooks_test
    case body::kDeleteWebhook:
    case body::kPauseWebhook:
    case body::kNotePost:
    case body::kPurgeEvents:  // history_test
    case body::kResolveStep:  // resolutions_test
    case body::kReuseSteps:   // rerun_test
    case body::kDefinePlan:   // definitions_test
    case body::kDeleteDefinition:
    case body::kChangeFiles:   // python/tests/test_files.py
    case body::kRememberCall:  // remembered_calls_test
    case body::kRaiseRules:    // rules_level_test
    case body::kSetLimits:     // the model's are fixed: core_limit_rules_test
    case body::BODY_NOT_SET:
      answer = refuse(errc::invalid_argument);
      break;
  }
  end_runs(command);
  end_tries();
  if (answer.code == errc::none && !answer.is_replay) applied_ = now_;
  return answer;
}

}  // namespace hive::test
