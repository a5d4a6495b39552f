// The part of command_generator about parking, and about the units that workflows keep.
#include "tests/core/model/command_generator.hpp"
#include "tests/core/model/model_answers.hpp"

namespace hive::test {

v1::Command command_generator::next_with_workflows() {
  v1::Command command = random_.is_one_in(5) ? next_of_workflows() : next_with_journals();
  if (command.has_report()) make_persistent(command);
  if (!command.has_register_worker()) return command;
  v1::WorkerSpec& spec = *command.mutable_register_worker()->mutable_spec();
  if (!has_versions_) spec.set_journal_level(23);
  if (spec.journal_level() == 0 || random_.is_one_in(6)) return command;
  if (spec.workflows().empty()) spec.add_workflows()->set_type("a");
  spec.mutable_workflows(0)->set_keeps_limits(true);
  return command;
}

/// Makes most steps and calls persistent, and lets the persistent children fail.
void command_generator::make_persistent(v1::Command& command) {
  v1::TaskReport& report = *command.mutable_report();
  const auto worker = model_.workers().find(command.reporting_worker_id());
  const auto task = model_.tasks().find(report.task_id());
  if (worker == model_.workers().end() || task == model_.tasks().end()) return;
  if (worker->second.spec.journal_level() < 23 || random_.is_one_in(4)) return;
  if (task->second.parent.is_persistent) {
    report.clear_body();
    report.clear_journal();
    command.clear_child_plan();
    report.mutable_failed()->set_is_retryable(true);
    if (!random_.is_one_in(6)) report.mutable_failed()->mutable_error()->set_type("ConnectionError");
  } else if (report.record().has_call()) {
    report.mutable_record()->mutable_call()->set_is_persistent(true);
  } else if (report.record().step().outcome() == v1::JournalEntry::OUTCOME_FAILED) {
    report.mutable_record()->mutable_step()->set_is_persistent(true);
  }
}

v1::Command command_generator::next_of_workflows() {
  v1::Command command;
  command.set_time_unix_ms(time_);
  const auto held = some_task_that([](const model_task& task) { return is_held(task.state) && task.worker != 0; });
  const auto parked = some_task_that([](const model_task& task) { return task.journal.is_parked(); });
  if (parked != 0 && random_.is_one_in(4)) {
    command.mutable_retry_task()->set_task_id(parked);
  } else if (parked != 0 && random_.is_one_in(4)) {
    command.mutable_move_task()->set_task_id(parked);
    command.mutable_move_task()->set_delay_ms(random_.is_one_in(3) ? 2000 : 0);
    if (random_.is_one_in(3)) command.mutable_move_task()->set_queue("night");
  } else if (held != 0 && !random_.is_one_in(4)) {
    const model_task& task = model_.tasks().at(held);
    command.set_reporting_worker_id(task.worker);
    v1::TaskReport& report = *command.mutable_report();
    report.set_task_id(held);
    report.set_attempt(task.attempt);
    report.mutable_parked()->set_is_retryable(!random_.is_one_in(4));
    if (random_.is_one_in(3))
      *report.mutable_journal()->mutable_rejected_signal() = message_of({v1::JournalKey::KIND_SIGNAL, "go", 1});
  } else {
    v1::Limit& limit = *command.mutable_set_limit()->mutable_limit();
    limit.set_name(random_.is_one_in(2) ? "api" : "db");
    limit.set_max_running(static_cast<std::uint32_t>(random_.below(3)));
    limit.set_total(static_cast<std::uint32_t>(random_.below(4)));
    limit.set_reserve_after_ms(86'400'000);  // the model has no reservations
  }
  return command;
}

}  // namespace hive::test
