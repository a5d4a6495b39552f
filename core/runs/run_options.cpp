#include "core/runs/run_options.hpp"

#include <algorithm>
#include <string_view>

#include "core/records/run_kinds.hpp"
#include "core/records/version_rows.hpp"
#include "core/runs/version_counts.hpp"
#include "core/validation/worker_versions.hpp"

namespace hive::core {
namespace {

/// The lease of a plain task sets only a flag, because most tasks never need a `run`.
v1::RunOptions& run_of_lease(v1::TaskStatus& status) {
  v1::RunOptions& run = *status.mutable_run();
  if (status.has_key_prefix()) {
    run.set_has_digests(true);
    run.set_journal_level(std::max(run.journal_level(), workflow_journal_level));
  }
  status.clear_has_key_prefix();
  return run;
}

const v1::WorkflowType* find_workflow(const v1::WorkerSpec& worker, const std::string& type) {
  const auto found = std::ranges::find(worker.workflows(), type, &v1::WorkflowType::type);
  return found == worker.workflows().end() ? nullptr : &*found;
}

bool has_older_worker(const machine_state& state, std::string_view type) {
  const auto& older = state.older_workers;
  return !older.empty() && (older.begin()->first.empty() || older.contains(type));
}

/// For a worker that knows workflows.
std::uint32_t journal_level_of(const v1::WorkerSpec& worker) {
  return std::min(worker.journal_level(), persistent_journal_level);
}

void choose_options(const context& on, v1::TaskStatus& status, const v1::WorkerSpec& worker, const std::string& type) {
  const bool has_digests = status.has_run() && status.run().has_digests();
  if (!has_digests && status.has_journal() && has_begun_run(status)) return;
  if (const v1::WorkflowType* const workflow = find_workflow(worker, type)) {
    status.set_has_key_prefix(true);
    v1::RunOptions& run = run_of_lease(status);
    run.set_is_structured(workflow->is_structured());
    run.set_keeps_limits(workflow->keeps_limits());
    run.set_is_guarded(workflow->is_guarded() && workflow->is_structured() &&
                       journal_level_of(worker) >= guarded_journal_level);
    if (run.is_guarded()) run.set_journal_level(guarded_journal_level);
  } else if (has_digests) {
    status.mutable_run()->clear_is_structured();
    status.mutable_run()->clear_keeps_limits();
    status.mutable_run()->clear_is_guarded();
  } else {
    status.set_has_key_prefix(!has_older_worker(on.state, type));
  }
}

/// The report with which the task's worker is ending its attempt, if there is one.
const v1::TaskReport* find_last_report(const context& on, task_id id) {
  const v1::TaskReport* const report = on.report;
  if (report == nullptr || report->task_id() != id.value) return nullptr;
  const bool goes_on = report->has_record() || report->has_emit() || report->has_started() || report->has_progress() ||
                       report->has_log();
  return goes_on ? nullptr : report;
}

/// Whether the attempt may have ended in the middle of a step.
bool was_interrupted(const v1::TaskStatus& status, const v1::TaskReport* report) {
  if (report == nullptr || is_timed_out(status) || report->failed().is_time_over()) return true;
  return (report->has_returned() || report->has_canceled()) && status.state() == v1::TASK_STATE_RUNNING;
}

/// Nothing was recorded, but a step may have used its key. Later attempts must give it the same one.
void end_unrecorded_attempt(context& on, v1::TaskStatus& status, const v1::TaskReport* report, v1::TaskState to) {
  if (!has_new_keys(status)) {
    // The keys began with the task's id, as does the prefix of a task without a seed. So any worker can go on.
    const bool has_no_step = report != nullptr && (report->has_completed() || report->has_restarted() ||
                                                   (report->has_returned() && status.state() == v1::TASK_STATE_LEASED));
    if (!has_no_step) set_seed(status, {});
    return;
  }
  const bool may_keep_signals = is_final(to) && status.run().is_guarded() && status.has_keyed();
  const bool keeps_kind = report == nullptr || report->has_journal() || report->has_parked() ||
                          status.run().has_lost_attempt() || status.journal().is_active() || may_keep_signals;
  if (!keeps_kind) return drop_run(on, status);
  run_of_lease(status).set_has_lost_attempt(true);
}

void end_run_attempt(context& on, task_id id, v1::TaskStatus& status, v1::TaskState to) {
  if (to == v1::TASK_STATE_COMPLETED && !status.has_journal()) {
    status.clear_has_key_prefix();
    if (status.has_run()) status.clear_run();
    // Only a step can run again, when its plan is retried.
    if (status.plan_id() == 0 || status.array_id() != 0) set_seed(status, {});
    return;
  }
  const v1::TaskReport* const report = find_last_report(on, id);
  // Its first step may have had an effect, so a cancel must let the function undo that.
  if (status.run().is_structured() && !is_final(to) && was_interrupted(status, report))
    status.mutable_journal()->set_is_active(true);
  if (!status.run().is_fixed()) return end_unrecorded_attempt(on, status, report, to);
  if (status.run().has_digests() && was_interrupted(status, report))
    status.mutable_journal()->set_lost_after_number(status.journal().last_number());
}

}  // namespace

void begin_run_attempt(const context& on, task_id id, v1::TaskStatus& status, const v1::WorkerSpec& worker,
                       v1::TaskAssignment& message) {
  if (!knows_workflows(worker)) return;
  message.set_journal_level(journal_level_of(worker));
  if (message.journal_level() >= guarded_journal_level) message.set_failures(status.failures());
  if (!status.has_run() || !status.run().is_fixed()) choose_options(on, status, worker, message.spec().type());
  if (has_new_keys(status)) message.set_step_key_prefix(step_key_prefix(id, status));
  if (status.has_run()) message.set_is_structured(status.run().is_structured());
  if (!status.run().is_guarded()) return;
  message.set_is_guarded(true);
  message.set_is_version_draining(is_version_draining(on.tables, status.run().version()));
  status.mutable_run()->set_knows_of_drain(message.is_version_draining());
}

void fix_run(context& on, v1::TaskStatus& status) {
  if (status.run().is_fixed()) return;
  run_of_lease(status).set_is_fixed(true);
  const auto holder = on.state.workers.find(status.worker_id());
  if (holder == on.state.workers.end() || !status.run().version().empty()) return;
  const std::string& version = holder->second.record.spec().version();
  // A leader of an earlier release stores a worker's version without checking it.
  if (!version.empty() && check_version(version, {})) pin_run(on, status, version);
}

void require_journal_level(v1::TaskStatus& status, std::uint32_t level) {
  v1::RunOptions& run = run_of_lease(status);
  run.set_journal_level(std::max(run.journal_level(), level));
}

void note_run_transition(context& on, task_id id, v1::TaskStatus& status, v1::TaskState to) {
  const v1::TaskState from = status.state();
  if (is_held(from) && !is_held(to) && status.worker_id() != 0) end_run_attempt(on, id, status, to);
  if (status.has_run() && is_final(from) != is_final(to))
    count_pinned_run(on, status.run().version(), is_final(to) ? -1 : 1);
}

void pin_run(context& on, v1::TaskStatus& status, const std::string& version) {
  v1::RunOptions& run = run_of_lease(status);
  if (!is_final(status.state())) {
    count_pinned_run(on, run.version(), -1);
    count_pinned_run(on, version, 1);
  }
  run.set_version(version);
}

void drop_run(context& on, v1::TaskStatus& status) {
  if (!is_final(status.state())) count_pinned_run(on, status.run().version(), -1);
  status.clear_run();
  status.clear_has_key_prefix();
}

void inherit_journal_kind(const v1::TaskStatus& earlier, v1::TaskStatus& status) {
  if (earlier.run().journal_level() == 0) return;
  v1::RunOptions& run = *status.mutable_run();
  run.set_journal_level(earlier.run().journal_level());
  run.set_has_digests(earlier.run().has_digests());
  run.set_has_lost_attempt(run.has_digests());
}

void count_older_worker(machine_state& state, const v1::WorkerSpec& worker, int delta) {
  if (knows_workflows(worker)) return;
  const auto count = [&](const std::string& type) {
    if ((state.older_workers[type] += static_cast<std::uint32_t>(delta)) == 0) state.older_workers.erase(type);
  };
  if (worker.task_types().empty()) count({});
  for (const std::string& type : worker.task_types()) count(type);
}

}  // namespace hive::core
