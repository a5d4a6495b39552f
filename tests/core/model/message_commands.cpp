// The part of command_generator about signals with a start, requests, published state, streams and cached journals.
#include <algorithm>
#include <string>

#include "tests/core/model/command_generator.hpp"
#include "tests/core/model/model_answers.hpp"

namespace hive::test {
namespace {

std::uint32_t up_to(random_source& random, std::uint32_t highest) {
  return static_cast<std::uint32_t>(random.below(highest + 1ULL));
}

std::string some_unique_key(random_source& random) { return generated_unique_keys.at(random.is_one_in(5) ? 1 : 0); }

/// A signal that has arrived, mostly the oldest untaken one.
std::optional<model_entry_key> some_signal(random_source& random, const model_journal& journal) {
  std::optional<model_entry_key> found;
  for (const auto& [key, entry] : closed_in_order(journal)) {
    if (kind_of(key) != v1::JournalKey::KIND_SIGNAL || entry.outcome != v1::JournalEntry::OUTCOME_COMPLETED) continue;
    found = key;
    if (entry.is_untaken ? !random.is_one_in(5) : random.is_one_in(5)) break;
  }
  return found;
}

/// "work#2", or empty.
std::string last_step_or_signal(const model_journal& journal) {
  std::string found;
  for (const auto& [key, entry] : closed_in_order(journal)) {
    if (kind_of(key) == v1::JournalKey::KIND_STEP || kind_of(key) == v1::JournalKey::KIND_SIGNAL)
      found = std::get<1>(key) + "#" + std::to_string(std::get<2>(key));
  }
  return found;
}

/// Mostly a step that is emitting, and otherwise one that may have ended or not begun.
model_try some_try(random_source& random, const model_task& task) {
  for (const model_try& one : task.messages.tries) {
    if (one.end == model_try::ending::none && !random.is_one_in(4)) return one;
  }
  model_try made{{v1::JournalKey::KIND_STEP, "work", 1 + up_to(random, 2)}};
  for (const auto& [key, entry] : task.journal.entries) {
    if (kind_of(key) == v1::JournalKey::KIND_STEP && entry.is_open() && !random.is_one_in(4)) made.step = key;
  }
  const auto known = task.journal.entries.find(made.step);
  const std::uint32_t tries = known == task.journal.entries.end() ? 0 : known->second.tries;
  made.number = std::max(1U, random.is_one_in(6) ? tries : tries + 1);
  return made;
}

void fill_end_of_try(random_source& random, const model_task& task, v1::JournalRecord& record) {
  const model_try ended = some_try(random, task);
  *record.mutable_key() = message_of(ended.step);
  record.set_seen_number(task.journal.last_number);
  v1::JournalRecord::Step& step = *record.mutable_step();
  step.set_try_number(ended.number);
  step.set_outcome(random.is_one_in(2) ? v1::JournalEntry::OUTCOME_COMPLETED : v1::JournalEntry::OUTCOME_FAILED);
  if (step.outcome() == v1::JournalEntry::OUTCOME_COMPLETED) return step.set_value("1");
  step.set_is_retryable(!random.is_one_in(4));
  step.mutable_retry()->set_max_attempts(3);
  if (random.is_one_in(2)) step.set_error_fields("[" + std::to_string(random.below(100)) + "]");
}

void fill_reply(random_source& random, const model_journal& journal, v1::JournalRecord& record) {
  const auto request = some_signal(random, journal);
  if (!request) return;
  const std::string name = std::get<1>(*request) + ".reply:" + std::to_string(std::get<2>(*request));
  *record.mutable_key() = message_of({v1::JournalKey::KIND_STEP, name, 1});
  record.set_seen_number(journal.last_number);
  record.set_is_shielded(random.is_one_in(4));
  *record.mutable_reply()->mutable_request() = message_of(*request);
  record.mutable_reply()->set_is_rejected(random.is_one_in(5));
  if (record.reply().is_rejected()) return record.mutable_reply()->set_message("no");
  record.mutable_reply()->set_value(std::to_string(random.below(100)));
}

/// Adds what may go with any record, or with the end of an attempt.
void add_message_fields(random_source& random, const model_journal& journal, v1::TaskReport& report) {
  const bool is_last = report.has_completed() || report.has_failed() || report.has_canceled() || report.has_parked();
  if (!is_last && !is_about_journal(report)) return;
  if (report.has_failed() && !random.is_one_in(4)) report.mutable_failed()->mutable_error()->set_type("E");
  if (report.has_parked()) report.mutable_parked()->mutable_error()->set_type("E");
  if (report.has_suspended() && !random.is_one_in(5))
    report.mutable_suspended()->set_cached_number(journal.last_number - up_to(random, journal.last_number / 2));
  if (const auto taken = some_signal(random, journal); taken && random.is_one_in(report.has_record() ? 6 : 2))
    *report.mutable_journal()->add_taken_signals() = message_of(*taken);
  if (!random.is_one_in(2)) return;
  report.mutable_journal()->set_published_position(random.is_one_in(3) ? up_to(random, journal.last_number)
                                                                       : journal.last_number);
  for (const char* const name : {"state", "note"}) {
    v1::PublishedValue& added = *report.mutable_journal()->add_published();
    added.set_name(name);
    constexpr std::array values{"0", "[1]", "[2]"};  // an array can be an entity's state
    added.set_value(random.is_one_in(5) ? "null" : values.at(random.below(values.size())));
    if (random.is_one_in(2)) break;
  }
}

}  // namespace

void command_generator::fill_message(v1::SignalTaskRequest& signal) {
  signal.set_name(random_.is_one_in(8) ? "stop" : "go");
  signal.set_value(std::to_string(++serial_));
  const auto choice = random_.below(10);
  if (choice == 0) {
    signal.set_task_id(some_task());
  } else {
    signal.set_unique_key(some_unique_key(random_));
  }
  signal.set_is_request(choice == 0 || random_.is_one_in(2));
  if (signal.is_request() || random_.is_one_in(2))
    signal.set_idempotency_key("key" + std::to_string(random_.is_one_in(3) ? random_.below(3) : serial_));
  const auto known = model_.senders().find({signal.task_id(), signal.unique_key(), signal.idempotency_key()});
  if (known != model_.senders().end() && !random_.is_one_in(3)) signal.set_value(known->second.value);
  if (choice < 2) return;
  v1::CreateTask create;
  create.mutable_spec()->mutable_retry()->set_max_attempts(2);
  if (random_.is_one_in(3)) fill_create(create);  // these often wait for a limit, a time or a worker
  v1::TaskSpec& start = *signal.mutable_start() = create.spec();
  start.set_type(random_.is_one_in(30) ? "b" : "a");
  if (!random_.is_one_in(8)) start.clear_idempotency_key();
  if (random_.is_one_in(5)) start.mutable_timeouts()->set_run_ms(1 + up_to(random_, 100));
  start.set_payload(std::to_string(serial_));
  if (serial_ % 4 != 0) return;
  start.mutable_unique()->set_key(signal.unique_key());
  start.mutable_unique()->set_keeps_signals(true);
}

void command_generator::fill_message_report(v1::Command& command, std::uint64_t id) {
  const model_task& task = model_.tasks().at(id);
  v1::TaskReport& report = *command.mutable_report();
  report.set_task_id(id);
  report.set_attempt(random_.is_one_in(30) ? task.attempt - 1 : task.attempt);
  command.set_reporting_worker_id(task.worker);
  const bool is_emitting = std::ranges::count(task.messages.tries, model_try::ending::none, &model_try::end) != 0;
  const auto choice = random_.below(24);
  if (choice < (is_emitting ? 4U : 10U)) {
    const model_try running = some_try(random_, task);
    v1::StreamEmit& emit = *report.mutable_emit();
    *emit.mutable_step() = message_of(running.step);
    emit.set_try_number(running.number);
    emit.set_first_index(random_.is_one_in(4) ? up_to(random_, running.values + 1) : running.values);
    for (std::uint32_t left = 1 + up_to(random_, 2); left > 0; --left) emit.add_values(std::to_string(++serial_));
  } else if (choice < 11) {
    fill_end_of_try(random_, task, *report.mutable_record());
  } else if (choice < 15) {
    fill_reply(random_, task.journal, *report.mutable_record());
  } else if (choice < 17) {
    report.mutable_completed();
  } else if (choice < 20) {
    report.mutable_restarted();
  } else if (choice < 22) {
    *report.mutable_suspended()->add_awaited() = message_of(next_signal(task.journal, "go"));
  } else {
    if (choice == 22) report.mutable_failed();
    if (choice == 23) report.mutable_parked();
    if (const auto unfit = some_signal(random_, task.journal); unfit && random_.is_one_in(2))
      *report.mutable_journal()->mutable_rejected_signal() = message_of(*unfit);
  }
}

v1::Command command_generator::next_of_messages() {
  v1::Command command;
  command.set_time_unix_ms(time_);
  const auto held = some_task_that([](const model_task& task) { return is_held(task.state) && task.worker != 0; });
  const auto queued = some_task_that([](const model_task& task) { return task.state == v1::TASK_STATE_QUEUED; });
  const auto ended = some_task_that([](const model_task& task) { return is_final(task.state); });
  const auto stopping = some_task_that([](const model_task& task) { return task.reason == v1::REASON_TIMED_OUT; });
  const auto choice = random_.below(30);
  if (choice == 0) {
    v1::TaskSpec& spec = *command.mutable_create_task()->mutable_spec() = some_spec();
    spec.mutable_unique()->set_key(some_unique_key(random_));
    spec.mutable_unique()->set_lasting(v1::Unique::ACTIVE);
    spec.mutable_unique()->set_on_conflict(v1::Unique::REJECT);
  } else if (choice == 1) {
    fill_worker_command(command);
  } else if (choice == 2) {
    fill_journal_request(command);
  } else if (choice == 3 || (stopping != 0 && choice < 15)) {
    command.set_time_unix_ms(time_ += 1'000);
    command.mutable_tick()->set_limit(1000);
  } else if (held == 0 && ended != 0 && choice < 8) {
    command.mutable_rerun_task()->set_task_id(ended);
    command.mutable_rerun_task()->set_from(last_step_or_signal(model_.tasks().at(ended).journal));
  } else if (choice < 9 || (held == 0 && queued == 0)) {
    fill_message(*command.mutable_signal_task());
  } else if (held != 0 && (queued == 0 || choice < 24)) {
    fill_message_report(command, held);
  } else {
    fill_offer(*command.mutable_offer_slots());
  }
  return command;
}

v1::Command command_generator::next_with_messages() {
  const auto is_active = [](const auto& one) { return one.second.state == v1::WORKER_STATE_ACTIVE; };
  const bool is_ordinary = model_.workers().empty() || random_.is_one_in(4);
  v1::Command command = is_ordinary ? next_with_workflows() : next_of_messages();
  if (command.has_offer_slots() && std::ranges::none_of(model_.workers(), is_active))
    fill_register(*command.mutable_register_worker());
  if (command.has_register_worker()) command.mutable_register_worker()->mutable_spec()->set_journal_level(23);
  const auto task = model_.tasks().find(command.report().task_id());
  if (task != model_.tasks().end()) add_message_fields(random_, task->second.journal, *command.mutable_report());
  return command;
}

}  // namespace hive::test
