// The part of task_model that says which workers may continue a run: journal levels, versions and drains.
#include <algorithm>
#include <utility>

#include "tests/core/model/model_answers.hpp"

namespace hive::test {
namespace {

bool has_begun(const model_task& task) {
  const auto is_used = [](const auto& one) { return !one.second.is_untaken; };
  return task.run.is_fixed || task.journal.is_active || std::ranges::any_of(task.journal.entries, is_used);
}

bool is_bad_version(const std::string& version) { return version.find('/') != std::string::npos; }

}  // namespace

bool task_model::may_continue(const model_task& task, const v1::WorkerSpec& worker) const {
  if (task.run.level > worker.journal_level()) return false;
  return task.run.version.empty() ? !draining_versions_.contains(worker.version())
                                  : task.run.version == worker.version();
}

void task_model::choose_run(model_task& task, const v1::WorkerSpec& worker) const {
  if (worker.journal_level() < 21 || task.run.has_new_keys || has_begun(task)) return;
  const std::string& type = task.spec.type();
  const auto is_older = [&](const auto& one) {
    const model_worker& other = one.second;
    const auto& types = other.spec.task_types();
    return (other.state == v1::WORKER_STATE_ACTIVE || other.state == v1::WORKER_STATE_DRAINING) &&
           other.spec.journal_level() < 21 && (types.empty() || std::ranges::count(types, type) != 0);
  };
  const bool is_workflow = std::ranges::count(worker.workflows(), type, &v1::WorkflowType::type) != 0;
  if (!is_workflow && std::ranges::any_of(workers_, is_older)) return;
  task.run.has_new_keys = true;
  task.run.level = 21;
}

void task_model::fix_run(model_task& task) const {
  if (task.run.is_fixed) return;
  task.run.is_fixed = true;
  if (task.run.version.empty()) task.run.version = workers_.at(task.worker).spec.version();
}

void task_model::end_runs(const v1::Command& command) {
  for (auto& [id, task] : tasks_) {
    model_run& run = task.run;
    const bool was_held = std::exchange(run.is_held, is_held(task.state) && task.worker != 0);
    if (!was_held || run.is_held || run.is_fixed || !run.has_new_keys) continue;
    const bool is_reported = command.report().task_id() == id;
    const bool is_done = task.state == v1::TASK_STATE_COMPLETED && !task.journal.exists;
    run.keeps_kind = !is_done && (run.keeps_kind || !is_reported || command.report().has_journal() ||
                                  command.report().has_parked() || task.journal.is_active);
    if (!run.keeps_kind) run = {};
  }
}

expectation task_model::drain_version(const v1::DrainVersion& command) {
  if (command.version().empty() || is_bad_version(command.version())) return refuse(errc::invalid_argument);
  const bool is_changed = command.undrain() ? draining_versions_.erase(command.version()) != 0
                                            : draining_versions_.insert(command.version()).second;
  return accept(0, !is_changed);
}

expectation task_model::move_to_version(const v1::MoveTask& command) {
  if (is_bad_version(command.to_version())) return refuse(errc::invalid_argument);
  auto* task = visible_task(command.task_id());
  if (task == nullptr) return refuse(errc::not_found);
  if (task->is_parent || !has_begun(*task) || task->state == v1::TASK_STATE_COMPLETED ||
      task->state == v1::TASK_STATE_SKIPPED)
    return refuse(errc::failed_precondition);
  task->run.version = command.to_version();
  return accept(command.task_id());
}

}  // namespace hive::test
