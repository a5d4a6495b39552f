#include "actors/entries/slot_accounts.hpp"

#include <set>

#include "core/records/abandoned_rows.hpp"

namespace hive {
namespace {

credit_book::lease lease_of(const v1::TaskAttempt& task) { return {{task.task_id()}, {task.attempt()}}; }

/// What a worker that registers still works on although it is not its any more.
std::set<credit_book::lease> stopping_of(const v1::RegisterWorker& command, const v1::Outcome& outcome) {
  std::set<credit_book::lease> stopping;
  for (const auto& task : command.running()) {
    if (!task.has_ended()) stopping.insert(lease_of(task));
  }
  for (const auto& task : outcome.kept()) stopping.erase(lease_of(task));
  return stopping;
}

bool is_end(const v1::TaskReport& report) {
  if (report.has_suspended() || report.has_restarted() || report.has_parked()) return true;
  return report.has_completed() || report.has_failed() || report.has_canceled() || report.has_returned();
}

}  // namespace

void account_slots(credit_book& book, const v1::Command& command, const v1::Outcome& outcome,
                   std::span<const core::freed_slot> freed, bool has_session) {
  // First what came free: a new session says itself what is stopping.
  const v1::TaskReport& report = command.report();
  for (const auto& slot : freed) {
    const bool is_by_worker = command.has_report() ? slot.task.value == report.task_id() : command.has_reclaim_leases();
    if (!is_by_worker) book.add_stopping(slot.worker, {slot.task, slot.attempt_number});
    book.free_unstarted(slot.worker, {slot.task, slot.attempt_number});
  }
  if (command.has_report()) {
    const worker_id reporter{command.reporting_worker_id()};
    const credit_book::lease reported{{report.task_id()}, {report.attempt()}};
    book.free_unstarted(reporter, reported);
    // Refused if the attempt is not the worker's any more: that it has ended is news all the same.
    if (is_end(report)) book.free_stopping(reporter, reported);
  }
  if (!is_ok(outcome.status())) return;
  switch (command.body_case()) {
    case v1::Command::kRegisterWorker: {
      const v1::Worker& worker = outcome.worker();
      if (has_session) {
        book.open({worker.id()}, {worker.session()}, stopping_of(command.register_worker(), outcome));
      } else {
        book.close({worker.id()});
      }
      return;
    }
    case v1::Command::kReclaimLeases:
      for (const auto& task : command.reclaim_leases().tasks())
        book.free_stopping({command.reclaim_leases().worker_id()}, lease_of(task));
      return;
    case v1::Command::kEndWorker:
      book.close({command.end_worker().worker_id()});
      return;
    default:
      return;
  }
}

std::optional<v1::Command> reclaim_if_abandoned(const core::table_reader& tables, const v1::Command& command) {
  const v1::TaskReport& report = command.report();
  const worker_id worker{command.reporting_worker_id()};
  if (!is_end(report) ||
      !tables.get(core::table::meta, core::abandoned_key(worker, {report.task_id()}, report.attempt())))
    return std::nullopt;
  const auto record = core::views::read_record<v1::Worker>(tables, core::table::worker, core::key{}.u64(worker.value));
  v1::Command reclaim;
  v1::ReclaimLeases& body = *reclaim.mutable_reclaim_leases();
  body.set_worker_id(worker.value);
  body.set_session(record ? record->session() : 0);
  v1::TaskAttempt& ended = *body.add_tasks();
  ended.set_task_id(report.task_id());
  ended.set_attempt(report.attempt());
  return reclaim;
}

void update_sessions(session_table& sessions, const entry_result& entry) {
  for (const pending_write& write : entry.writes) {
    if (!write.request->session_actor) continue;
    for (const auto& outcome : write.outcomes) {
      if (!is_ok(outcome.status()) || !outcome.has_worker()) continue;
      const v1::Worker& worker = outcome.worker();
      sessions.open({worker.id()}, {worker.session()}, write.request->session_actor, worker.spec().slots());
    }
  }
  for (const auto& [worker, figures] : entry.slots)
    sessions.set_used(worker, figures.used, figures.stopping, figures.health);
}

}  // namespace hive
