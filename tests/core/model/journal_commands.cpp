// The part of command_generator that is about durable functions.
#include <array>
#include <string>
#include <vector>

#include "tests/core/model/command_generator.hpp"
#include "tests/core/model/model_answers.hpp"

namespace hive::test {
namespace {

std::uint32_t below_32(random_source& random, std::uint64_t count) {
  return static_cast<std::uint32_t>(random.below(count));
}

/// There are so few keys that reports often repeat one.
model_entry_key some_key(random_source& random, v1::JournalKey::Kind kind) {
  constexpr std::array names{"", "work", "nap", "ship", "go", "job", "go"};
  return {kind, names.at(static_cast<std::size_t>(kind)), 1 + below_32(random, 3)};
}

void fill_step(random_source& random, const model_journal& journal, v1::JournalRecord& record) {
  const model_entry_key key = some_key(random, v1::JournalKey::KIND_STEP);
  *record.mutable_key() = message_of(key);
  v1::JournalRecord::Step& step = *record.mutable_step();
  if (random.is_one_in(journal.is_cancel_pending() ? 2 : 15))
    return step.set_outcome(v1::JournalEntry::OUTCOME_CANCELED);
  if (random.is_one_in(2)) {
    step.set_outcome(v1::JournalEntry::OUTCOME_COMPLETED);
    return step.set_value(std::to_string(random.below(100)));
  }
  const auto known = journal.entries.find(key);
  step.set_outcome(v1::JournalEntry::OUTCOME_FAILED);
  step.set_is_retryable(!random.is_one_in(4));
  step.set_try_number((known == journal.entries.end() ? 0 : known->second.tries) + (random.is_one_in(6) ? 0 : 1));
  if (random.is_one_in(2)) step.mutable_retry()->set_max_attempts(1 + below_32(random, 4));
  if (random.is_one_in(4)) step.set_retry_after_ms(below_32(random, 1000));
}

void fill_wait(random_source& random, v1::JournalRecord& record) {
  constexpr std::array kinds{v1::JournalKey::KIND_SLEEP, v1::JournalKey::KIND_APPROVAL, v1::JournalKey::KIND_TIMEOUT};
  const auto kind = random.is_one_in(40) ? v1::JournalKey::KIND_SIGNAL : kinds.at(random.below(kinds.size()));
  *record.mutable_key() = message_of(some_key(random, kind));
  record.mutable_wait()->set_duration_ms(random.is_one_in(4) ? 0 : below_32(random, 3000));
}

/// A record that opens a step, withdraws an entry, or concerns a child.
void fill_handle_record(random_source& random, const model_journal& journal, v1::JournalRecord& record) {
  *record.mutable_key() = message_of(some_key(random, v1::JournalKey::KIND_STEP));
  const auto choice = random.below(5);
  if (choice == 0) {
    record.mutable_open();
  } else if (choice < 3) {
    record.mutable_withdraw();
    if (random.is_one_in(10)) *record.mutable_key() = message_of(some_key(random, v1::JournalKey::KIND_CALL));
  } else {
    *record.mutable_send()->mutable_call() = message_of(some_key(random, v1::JournalKey::KIND_CALL));
    if (random.is_one_in(2)) record.mutable_send()->set_signal("go");
  }
  for (const auto& [key, entry] : journal.entries) {
    if (record.has_withdraw() && entry.is_open() && random.is_one_in(2)) *record.mutable_key() = message_of(key);
    if (record.has_send() && kind_of(key) == v1::JournalKey::KIND_CALL && !random.is_one_in(3))
      *record.mutable_send()->mutable_call() = message_of(key);
  }
}

/// Adds the fields of journal level 21 to a report, or replaces its body with a record of that level.
void add_workflow_fields(random_source& random, const model_journal& journal, v1::TaskReport& report) {
  if (report.has_failed() && random.is_one_in(2))
    *report.mutable_journal()->mutable_rejected_signal() = message_of({v1::JournalKey::KIND_SIGNAL, "go", 1});
  if (!report.record().has_call() && !report.has_failed() && random.is_one_in(5)) {
    report.clear_body();
    fill_handle_record(random, journal, *report.mutable_record());
  }
  if (report.record().has_key()) {
    report.mutable_record()->set_digest(std::to_string(random.below(100)));
    report.mutable_record()->set_position(below_32(random, journal.last_number + 2));
    report.mutable_record()->set_is_shielded(random.is_one_in(3));
  }
  if (!report.has_suspended()) return;
  v1::JournalSuspension& suspension = *report.mutable_suspended();
  suspension.set_position(1 + below_32(random, journal.last_number + 1));
  for (const v1::JournalKey& key : suspension.awaited()) {
    if (key.kind() == v1::JournalKey::KIND_SIGNAL && random.is_one_in(3)) *suspension.add_shielded_signals() = key;
  }
}

void fill_suspension(random_source& random, const model_journal& journal, v1::JournalSuspension& suspension) {
  for (const auto& [key, entry] : journal.entries) {
    if (entry.is_open() ? !random.is_one_in(3) : random.is_one_in(12)) *suspension.add_awaited() = message_of(key);
  }
  if (random.is_one_in(2)) *suspension.add_awaited() = message_of(some_key(random, v1::JournalKey::KIND_SIGNAL));
  if (random.is_one_in(30)) *suspension.add_awaited() = message_of(some_key(random, v1::JournalKey::KIND_SLEEP));
  suspension.set_needs_all(random.is_one_in(2));
}

}  // namespace

/// 0 if no task is accepted.
std::uint64_t command_generator::some_task_that(bool (*is_accepted)(const model_task&)) {
  std::vector<std::uint64_t> ids;
  for (const auto& [id, task] : model_.tasks()) {
    if (is_accepted(task)) ids.push_back(id);
  }
  return ids.empty() ? 0 : ids[random_.below(ids.size())];
}

void command_generator::fill_call(v1::Command& command) {
  v1::JournalRecord& record = *command.mutable_report()->mutable_record();
  *record.mutable_key() = message_of(some_key(random_, v1::JournalKey::KIND_CALL));
  v1::JournalRecord::Call& call = *record.mutable_call();
  call.set_is_detached(random_.is_one_in(5));
  call.set_has_priority(random_.is_one_in(4));
  if (random_.is_one_in(8)) {
    call.mutable_plan();
    fill_create_plan(*command.mutable_child_plan());
    command.mutable_child_plan()->mutable_begin()->clear_parent_task_id();
    command.mutable_child_plan()->mutable_begin()->mutable_parent_spec()->set_type("plan");
    return;
  }
  v1::CreateTask create;
  fill_create(create);
  *call.mutable_task() = create.spec();
}

void command_generator::fill_journal_report(v1::Command& command, std::uint64_t id) {
  const model_task& task = model_.tasks().at(id);
  const model_journal& journal = task.journal;
  v1::TaskReport& report = *command.mutable_report();
  report.set_task_id(id);
  report.set_attempt(random_.is_one_in(30) ? task.attempt - 1 : task.attempt);
  command.set_reporting_worker_id(random_.is_one_in(30) ? some_worker() : task.worker);
  const auto choice = random_.below(20);
  if (choice < 4) {
    fill_step(random_, journal, *report.mutable_record());
  } else if (choice < 7) {
    fill_wait(random_, *report.mutable_record());
  } else if (choice < 10) {
    fill_call(command);
  } else if (choice < 16) {
    fill_suspension(random_, journal, *report.mutable_suspended());
  } else if (choice == 16) {
    report.mutable_restarted()->set_payload("1");
  } else if (choice == 17) {
    report.mutable_failed()->set_is_retryable(random_.is_one_in(2));
    report.mutable_journal()->set_failed_number(below_32(random_, journal.last_number + 1));
  } else if (choice == 18) {
    report.mutable_returned()->set_is_untouched(true);
  } else if (journal.stop) {
    report.mutable_canceled();
  } else {
    report.mutable_record();
  }
  const auto holder = model_.workers().find(task.worker);
  if (holder != model_.workers().end() && holder->second.spec.journal_level() >= 21)
    add_workflow_fields(random_, journal, report);
  const std::uint32_t seen = random_.is_one_in(2) ? journal.last_number : below_32(random_, journal.last_number + 2);
  if (report.has_record()) report.mutable_record()->set_seen_number(seen);
  if (random_.is_one_in(8))
    *report.mutable_journal()->add_taken_signals() = message_of(some_key(random_, v1::JournalKey::KIND_SIGNAL));
}

void command_generator::fill_journal_request(v1::Command& command) {
  const auto or_any = [this](std::uint64_t id) { return id == 0 || random_.is_one_in(8) ? some_task() : id; };
  const auto live = or_any(some_task_that([](const model_task& task) { return task.journal.is_active; }));
  const auto ended =
      or_any(some_task_that([](const model_task& task) { return task.journal.exists && is_final(task.state); }));
  const auto choice = random_.below(14);
  if (choice < 4) {
    v1::SignalTaskRequest& signal = *command.mutable_signal_task();
    signal.set_task_id(live);
    if (!random_.is_one_in(40)) signal.set_name(random_.is_one_in(10) ? "stop" : "go");
    signal.set_value(std::to_string(random_.below(100)));
    if (random_.is_one_in(3)) signal.set_idempotency_key("once");
  } else if (choice < 6) {
    constexpr std::array names{"", "ship", "ship#1", "ship#2"};
    command.mutable_approve_task()->set_task_id(live);
    command.mutable_approve_task()->set_name(names.at(random_.below(names.size())));
  } else if (choice < 9) {
    v1::CancelTask& cancel = *command.mutable_cancel_task();
    cancel.set_task_id(live);
    cancel.set_is_immediate(random_.is_one_in(5));
    if (random_.is_one_in(3)) cancel.set_grace_ms(below_32(random_, 3000));
  } else if (choice < 12) {
    command.mutable_retry_task()->set_task_id(ended);
  } else if (random_.is_one_in(3)) {
    command.mutable_purge_task()->set_task_id(ended);
  } else {
    constexpr std::array names{"", "work#1", "work#2", "nap#1", "ship#1", "go#1", "go#2", "job#1"};
    v1::RerunTaskRequest& rerun = *command.mutable_rerun_task();
    rerun.set_task_id(ended);
    rerun.set_from(names.at(random_.below(names.size())));
    rerun.set_keep_approvals(random_.is_one_in(2));
    rerun.set_dry_run(random_.is_one_in(8));
  }
}

v1::Command command_generator::next_with_journals() {
  if (!has_journals_) {
    has_journals_ = true;
    has_resources_ = false;
    has_versions_ = random_.is_one_in(2);
  }
  if (random_.is_one_in(4)) return next();
  time_ += below_32(random_, random_.is_one_in(8) ? 1500 : 10);
  v1::Command command;
  command.set_time_unix_ms(time_);
  const auto held = some_task_that([](const model_task& task) { return is_held(task.state) && task.worker != 0; });
  const auto queued = some_task_that([](const model_task& task) { return task.state == v1::TASK_STATE_QUEUED; });
  const auto choice = random_.below(20);
  if (model_.workers().empty()) {
    v1::WorkerSpec& spec = *command.mutable_register_worker()->mutable_spec();
    spec.set_name("worker0");
    spec.set_slots(4);
    spec.add_capabilities("x");
    spec.add_capabilities("y");
    describe_code(spec);
  } else if (has_versions_ && random_.is_one_in(8)) {
    fill_version_command(command);
  } else if (choice == 0) {
    fill_limit_command(command);
  } else if (choice < 3) {
    command.mutable_tick()->set_limit(1000);
  } else if (choice < 7 && !model_.tasks().empty()) {
    fill_journal_request(command);
  } else if (held != 0 && (queued == 0 || choice < 17)) {
    fill_journal_report(command, held);
  } else if (queued != 0 && choice < 19) {
    fill_offer(*command.mutable_offer_slots());
  } else if (model_.tasks().size() >= 3) {
    fill_journal_request(command);
  } else if (random_.is_one_in(4)) {
    fill_create_plan(*command.mutable_create_plan());
  } else {
    fill_create(*command.mutable_create_task());
  }
  return command;
}

}  // namespace hive::test
