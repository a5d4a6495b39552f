// The part of task_model that follows a durable function's reports: records, suspensions and restarts.
#include <algorithm>
#include <utility>

#include "base/ids.hpp"
#include "tests/core/model/model_answers.hpp"

namespace hive::test {
namespace {

using journal_entry = v1::JournalEntry;
using journal_key = v1::JournalKey;

/// A step counts as ready when its next try is due.
bool is_ready(const model_journal& journal, const model_entry_key& key) {
  const auto found = journal.entries.find(key);
  if (found == journal.entries.end()) return false;
  return !found->second.is_open() || (kind_of(key) == journal_key::KIND_STEP && found->second.due == 0);
}

errc refusal_of(const model_task& task, const v1::TaskReport& report) {
  for (const journal_key& key : report.suspended().awaited()) {
    if (key.kind() != journal_key::KIND_SIGNAL && !task.journal.entries.contains(model_key_of(key)))
      return errc::invalid_argument;
  }
  if (!report.has_record()) return errc::none;
  if (task.reason == v1::REASON_TIMED_OUT || (task.is_cancel_requested && task.journal.is_active))
    return errc::failed_precondition;
  if (report.record().has_send() && !task.journal.entries.contains(model_key_of(report.record().send().call())))
    return errc::invalid_argument;
  const bool is_stopping = (task.journal.stop || task.is_cancel_requested) && !report.record().is_shielded();
  const bool invents_cancel = report.record().step().outcome() == journal_entry::OUTCOME_CANCELED && !is_stopping;
  const bool is_signal = report.record().key().kind() == journal_key::KIND_SIGNAL;
  return invents_cancel || is_signal ? errc::invalid_argument : errc::none;
}

/// Progress forgives earlier failures.
void note_work(model_task& task, const v1::JournalRecord& record) {
  model_journal& journal = task.journal;
  std::uint32_t seen = std::min(record.seen_number(), journal.last_number);
  if (record.has_send() && journal.is_send(seen)) seen = journal.is_send(seen - 1) ? 0 : seen - 1;
  journal.worked_after = std::max(journal.worked_after, seen);
  journal.bugs = 0;
  if (record.has_open()) return;
  task.failures = 0;
  task.workers_lost = 0;
  task.returns = 0;
}

/// Null unless the report has failed on a signal that the function has not taken.
model_entry* unusable_signal(model_journal& journal, const v1::TaskReport& report) {
  const auto found = journal.entries.find(model_key_of(report.journal().rejected_signal()));
  const bool has_ended_on_it = report.has_failed() || report.has_parked();
  return has_ended_on_it && found != journal.entries.end() && found->second.is_untaken ? &found->second : nullptr;
}

bool is_shielded_signal(const v1::JournalSuspension& suspension, const model_entry_key& key) {
  return std::ranges::any_of(suspension.shielded_signals(),
                             [&key](const journal_key& one) { return model_key_of(one) == key; });
}

}  // namespace

expectation task_model::journal_report(const v1::Command& command) {
  const v1::TaskReport& report = command.report();
  const auto worker = command.reporting_worker_id();
  const auto id = report.task_id();
  if (worker == 0) return refuse(errc::invalid_argument);
  if (!report.has_record() && end_lingering(worker, id, report.attempt())) return accept(id);
  auto* task = visible_task(id);
  if (task == nullptr) return refuse(errc::not_found);
  if (!is_held(task->state) || task->worker != worker || task->attempt != report.attempt())
    return refuse(errc::failed_precondition);
  if (const errc refusal = refusal_of(*task, report); refusal != errc::none) return refuse(refusal);

  start_attempt(id);
  model_journal& journal = task->journal;
  if (task->is_cancel_requested && !journal.is_active) {  // only now does it turn out to be a function
    journal.stop = model_stop{v1::TASK_STATE_CANCELED, task->cancel_reason, task->due};
    arm(task->due, core::timer_kind::journal_due, id);
    const auto run_ms = task->spec.timeouts().run_ms();
    if (run_ms > 0) arm(task->leased + run_ms, core::timer_kind::run_timeout, id);
    task->is_cancel_requested = false;
    task->reason = v1::REASON_EXECUTING;
  }
  journal.exists = true;
  journal.is_active = true;
  if (!report.has_restarted()) fix_run(*task);
  take_note(id, report);
  if (report.has_record()) {
    if (report.record().has_key()) record(id, command);
  } else if (task->reason == v1::REASON_TIMED_OUT) {
    end_timed_out(id, task->timeout);
  } else if (task->is_cancel_requested) {
    finish(id, v1::TASK_STATE_CANCELED, task->cancel_reason);
  } else if (report.has_restarted() && journal.stop) {
    finish_undo(id);
  } else {
    leave_worker(id, report);
  }
  return accept(id);
}

void task_model::take_signals(model_task& task, const journal_key& last, const model_entry* unusable) {
  for (auto& [key, entry] : task.journal.entries) {
    if (!entry.is_untaken || (unusable != nullptr && entry.number >= unusable->number)) continue;
    if (std::get<1>(key) != last.name() || std::get<2>(key) > last.count()) continue;
    entry.is_untaken = false;
    if (task.messages.start) task.messages.has_taken_signal = true;
  }
}

void task_model::take_note(std::uint64_t id, const v1::TaskReport& report) {
  model_journal& journal = tasks_.at(id).journal;
  publish(tasks_.at(id), report.journal());
  if (!journal.exists) return;
  const model_entry* const unusable = unusable_signal(journal, report);
  for (const journal_key& last : report.journal().taken_signals()) take_signals(tasks_.at(id), last, unusable);
  if (report.has_failed()) journal.failed_number = report.journal().failed_number();
}

bool task_model::reject_signal(std::uint64_t id, const v1::TaskReport& report) {
  model_task& task = tasks_.at(id);
  model_entry* const signal = unusable_signal(task.journal, report);
  if (signal == nullptr) return false;
  signal->is_untaken = false;
  signal->is_rejected = true;
  answer_sender(*signal, v1::RequestReply::OUTCOME_REJECTED);
  task.run.require_level(21);
  return true;
}

void task_model::record(std::uint64_t id, const v1::Command& command) {
  const v1::JournalRecord& record = command.report().record();
  const model_entry_key key = model_key_of(record.key());
  model_task& task = tasks_.at(id);
  const bool is_known = task.journal.entries.contains(key);
  model_entry& entry = task.journal.open(key);
  if (!is_known) {
    entry.digest = record.digest();
    entry.position = std::min(record.position(), task.journal.last_number);
    entry.is_shielded = record.is_shielded();
  }
  if (!entry.is_open()) return;
  const bool is_new_kind = record.has_open() || record.has_withdraw() || record.has_send() || record.is_shielded();
  if (is_new_kind && (!is_known || record.has_step() || record.has_withdraw() || record.has_send()))
    task.run.require_level(21);
  if (record.has_reply()) task.run.require_level(21);
  if (record.step().is_persistent()) task.run.require_level(22);
  if (record.has_step()) return record_try(id, record);
  if (record.has_withdraw()) return withdraw(id, key);
  if (record.has_send()) entry.about_call = model_key_of(record.send().call());
  if (is_known && !record.has_send()) return;
  if (task.journal.cancels(entry, record.seen_number())) return close(id, key, journal_entry::OUTCOME_CANCELED);
  note_work(task, record);
  if (record.has_open()) return;
  if (record.has_send()) return send_to_child(id, record);
  if (record.has_reply()) return record_reply(id, record);
  if (record.has_call()) return start_child(id, command);
  const bool is_approval = kind_of(key) == journal_key::KIND_APPROVAL;
  if (is_approval && record.wait().duration_ms() == 0) return;
  entry.due = now_ + record.wait().duration_ms();
  if (entry.due <= now_) return close(id, key, journal_entry::OUTCOME_COMPLETED);
  arm(entry.due, core::timer_kind::journal_due, id);
}

void task_model::record_try(std::uint64_t id, const v1::JournalRecord& record) {
  const v1::JournalRecord::Step& step = record.step();
  const model_entry_key key = model_key_of(record.key());
  model_task& task = tasks_.at(id);
  model_entry& entry = task.journal.entries.at(key);
  const bool has_failed = step.outcome() == journal_entry::OUTCOME_FAILED;
  if (has_failed && std::max(step.try_number(), 1U) <= entry.tries) return;
  entry.due = 0;
  if (step.outcome() == journal_entry::OUTCOME_CANCELED) return close(id, key, step.outcome());
  note_work(task, record);
  ++entry.tries;
  if (!has_failed) entry.value = step.value();
  entry.error_fields = step.error_fields();
  v1::RetryPolicy policy = task.spec.retry();
  policy.MergeFrom(step.retry());
  const bool is_limited = !step.is_persistent() || step.retry().max_attempts() != 0;
  if (!has_failed || !step.is_retryable() || (is_limited && entry.tries >= attempts_of(policy)))
    return close(id, key, step.outcome());
  if (task.journal.cancels(entry, record.seen_number())) return close(id, key, journal_entry::OUTCOME_CANCELED);
  entry.due = now_ + (step.retry_after_ms() > 0 ? step.retry_after_ms() : backoff_of(policy, entry.tries));
  arm(entry.due, core::timer_kind::journal_due, id);
  entry.is_persistent = step.is_persistent();
  if (entry.is_persistent) task.journal.parked_tries = entry.tries;
  if (!task.journal.has_failing_entry()) task.journal.parked_tries = 0;
}

void task_model::withdraw(std::uint64_t id, const model_entry_key& key) {
  model_entry& entry = tasks_.at(id).journal.entries.at(key);
  if (!entry.has_live_child) return close(id, key, journal_entry::OUTCOME_WITHDRAWN);
  if (!std::exchange(entry.is_withdrawing, true)) cancel_for(entry.child, v1::REASON_PARENT_CANCELED, 0, true);
}

void task_model::send_to_child(std::uint64_t id, const v1::JournalRecord& record) {
  const model_entry_key key = model_key_of(record.key());
  model_journal& journal = tasks_.at(id).journal;
  const std::uint64_t child = journal.entries.at(model_key_of(record.send().call())).child;
  const model_task* const receiver = visible_task(child);
  const bool signals = !record.send().signal().empty();
  ++journal.entries.at(key).tries;
  if (child == 0 || (signals && (receiver == nullptr || is_final(receiver->state))))
    return close(id, key, journal_entry::OUTCOME_FAILED);
  if (signals) deliver(child, record.send().signal(), record.send().value());
  journal.entries.at(key).value = '"' + to_string(task_id{child}) + '"';
  close(id, key, journal_entry::OUTCOME_COMPLETED);
}

void task_model::start_child(std::uint64_t id, const v1::Command& command) {
  const v1::JournalRecord::Call& call = command.report().record().call();
  const model_entry_key key = model_key_of(command.report().record().key());
  const auto inherit = [&](v1::TaskSpec& spec) {
    if (spec.priority() == 0 && !call.has_priority()) spec.set_priority(tasks_.at(id).spec.priority());
  };
  const bool is_persistent = call.is_persistent() && !call.is_detached() && !call.has_plan();
  if (is_persistent) tasks_.at(id).run.require_level(22);
  expectation created = refuse(errc::invalid_argument);  // a child cannot have an idempotency key
  const auto is_kept = [&](const v1::TaskSpec& spec) { return !call.is_detached() && needs_kept_units(id, spec); };
  if (is_kept(call.task()) || std::ranges::any_of(command.child_plan().steps(), is_kept, &v1::PlannedStep::task))
    return close(id, key, journal_entry::OUTCOME_FAILED);
  if (call.has_plan() && command.child_plan().begin().idempotency_key().empty()) {
    v1::CreatePlan plan = command.child_plan();
    for (v1::PlannedStep& step : *plan.mutable_steps()) inherit(*step.mutable_task());
    created = create_plan(plan);
  } else if (!call.has_plan() && call.task().idempotency_key().empty()) {
    v1::CreateTask create;
    inherit(*create.mutable_spec() = call.task());
    created = create_task(create);
  }
  if (created.code != errc::none) return close(id, key, journal_entry::OUTCOME_FAILED);
  model_entry& entry = tasks_.at(id).journal.entries.at(key);
  entry.child = created.id;
  entry.is_detached = call.is_detached();
  entry.has_live_child = true;
  tasks_.at(created.id).parent = {id, key, call.is_detached(), entry.is_shielded, is_persistent};
}

void task_model::leave_worker(std::uint64_t id, const v1::TaskReport& report) {
  model_task& task = tasks_.at(id);
  model_journal& journal = task.journal;
  keep_units(id, v1::REASON_SUSPENDED);
  journal.bugs = 0;
  task.state = v1::TASK_STATE_BLOCKED;
  task.reason = v1::REASON_SUSPENDED;
  task.worker = 0;
  task.workers_lost = 0;
  task.returns = 0;
  if (report.has_restarted()) {
    task.failures = 0;
    renew_journal(id);
  }
  if (!report.suspended().awaited().empty() && report.suspended().position() != 0) {
    const std::uint32_t position = std::min(report.suspended().position(), journal.last_number);
    journal.suspended_position = std::max(journal.suspended_position.value_or(0), position);
  }
  if (!report.suspended().shielded_signals().empty()) task.run.require_level(21);
  journal.seen_number = std::min(report.suspended().seen_number(), journal.last_number);
  journal.needs_all = report.suspended().needs_all();
  bool is_any_ready = false;
  for (const journal_key& key : report.suspended().awaited()) {
    if (is_ready(journal, model_key_of(key))) {
      is_any_ready = true;
    } else {
      journal.missing.insert(model_key_of(key));
    }
  }
  if (journal.missing.empty() || (is_any_ready && !journal.needs_all)) {
    wake(id);
  } else {
    for (const model_entry_key& key : journal.missing) {  // signals need no record
      if (kind_of(key) == journal_key::KIND_SIGNAL)
        journal.open(key).is_shielded = is_shielded_signal(report.suspended(), key);
    }
    if (journal.is_cancel_pending()) spread_cancel(id);
  }
  if (task.plan != 0) admit(id);
}

void task_model::wake(std::uint64_t id) {
  model_journal& journal = tasks_.at(id).journal;
  journal.missing.clear();
  journal.is_waking = true;
  tasks_.at(id).has_woken = true;
  make_ready(id, v1::REASON_RESUMED);
}

void task_model::arrive(std::uint64_t id, const model_entry_key& key) {
  model_journal& journal = tasks_.at(id).journal;
  if (journal.missing.erase(key) != 0 && (journal.missing.empty() || !journal.needs_all)) wake(id);
}

void task_model::close(std::uint64_t id, const model_entry_key& key, v1::JournalEntry::Outcome outcome) {
  model_journal& journal = tasks_.at(id).journal;
  model_entry& entry = journal.entries.at(key);
  entry.outcome = outcome;
  entry.is_withdrawing = false;
  entry.number = ++journal.last_number;
  if (!journal.has_failing_entry()) journal.parked_tries = 0;
  if (outcome == journal_entry::OUTCOME_CANCELED && journal.is_cancel_pending()) {
    journal.stop.value().first_number = entry.number;
    spread_cancel(id);
  }
  arrive(id, key);
}

void task_model::fire_journal_timer(std::uint64_t id) {
  const model_task* const task = visible_task(id);
  if (task == nullptr || is_final(task->state)) return;
  model_journal& journal = tasks_.at(id).journal;
  if (journal.stop && journal.stop->due <= now_) {
    abandon(id);
    return finish_undo(id);
  }
  std::set<std::pair<std::int64_t, model_entry_key>> due;
  for (const auto& [key, entry] : journal.entries) {
    if (entry.is_open() && entry.due != 0 && entry.due <= now_) due.emplace(entry.due, key);
  }
  for (const auto& [time, key] : due) {
    if (kind_of(key) == journal_key::KIND_STEP) {
      journal.entries.at(key).due = 0;
      arrive(id, key);
    } else {
      const bool is_approval = kind_of(key) == journal_key::KIND_APPROVAL;
      close(id, key, is_approval ? journal_entry::OUTCOME_TIMED_OUT : journal_entry::OUTCOME_COMPLETED);
    }
  }
}

}  // namespace hive::test
