// The part of task_model about parking, and about the units that workflows keep.
#include <algorithm>
#include <vector>

#include "tests/core/model/model_answers.hpp"

namespace hive::test {
namespace {

bool has_used_its_journal(const model_task& task) {
  const auto is_own = [](const auto& one) { return kind_of(one.first) != v1::JournalKey::KIND_SIGNAL; };
  return task.run.is_fixed || task.has_woken || std::ranges::any_of(task.journal.entries, is_own);
}

bool keeps_units(const model_task& task) {
  return test::is_held(task.state) && task.worker != 0 ? task.run.keeps_limits : task.has_kept_units;
}

}  // namespace

bool task_model::park(std::uint64_t id, const v1::TaskReport& report) {
  model_task& task = tasks_.at(id);
  if (task.is_cancel_requested || task.reason == v1::REASON_TIMED_OUT) return false;
  const bool is_rejected = reject_signal(id, report);
  if (!is_rejected && !has_used_its_journal(task)) return false;
  task.workers_lost = 0;
  task.returns = 0;
  task.journal.is_waking = true;
  task.journal.failed_number = 0;
  if (is_rejected) {
    requeue(id, v1::REASON_RESUMED);
    return true;
  }
  keep_units(id, v1::REASON_PARKED);
  task.state = v1::TASK_STATE_SCHEDULED;
  task.reason = v1::REASON_PARKED;
  task.worker = 0;
  task.journal.is_active = true;
  task.journal.parked_tries = 0;
  task.due = now_ + std::min<std::int64_t>(600'000, 1000LL << std::min(task.journal.bugs++, 10U));
  arm(task.due, core::timer_kind::ready, id);
  if (task.plan != 0) admit(id);
  return true;
}

void task_model::park_caller(std::uint64_t child) {
  const model_task& failing = tasks_.at(child);
  model_task* const caller = visible_task(failing.parent.task);
  if (caller == nullptr || !caller->journal.is_active) return;
  const auto call = caller->journal.entries.find(failing.parent.call);
  if (call == caller->journal.entries.end() || call->second.child != child || !call->second.is_open()) return;
  if (!call->second.is_persistent) call->second.parked_in_attempt = caller->attempt;
  call->second.is_persistent = true;
  call->second.tries = failing.failures;
  if (caller->journal.bugs == 0) caller->journal.parked_tries = failing.failures;
  const auto is_news = [&](const auto& one) {
    const bool is_own =
        kind_of(one.first) == v1::JournalKey::KIND_STEP && one.second.outcome == v1::JournalEntry::OUTCOME_COMPLETED;
    return one.second.number > caller->journal.seen_number && !is_own;
  };
  const bool must_look =
      call->second.parked_in_attempt == caller->attempt || std::ranges::any_of(caller->journal.entries, is_news);
  if (caller->reason == v1::REASON_SUSPENDED && must_look) wake(failing.parent.task);
}

bool task_model::hurry_steps(std::uint64_t id) {
  model_task& task = tasks_.at(id);
  if (task.reason != v1::REASON_SUSPENDED) return false;
  std::set<std::pair<std::int64_t, model_entry_key>> due;
  for (const auto& [key, entry] : task.journal.entries) {
    if (entry.is_open() && entry.due != 0) due.emplace(entry.due, key);
  }
  while (due.size() > limits_.sweep_steps_max) due.erase(std::prev(due.end()));
  std::erase_if(due, [](const auto& one) { return kind_of(one.second) != v1::JournalKey::KIND_STEP; });
  for (const auto& [time, key] : due) {
    task.journal.entries.at(key).due = 0;
    arrive(id, key);
  }
  return !due.empty();
}

bool task_model::hurry_children(std::uint64_t id) {
  if (!tasks_.at(id).journal.has_failing_entry()) return false;
  std::vector<std::uint64_t> children = children_of(id);
  std::erase_if(children, [this](std::uint64_t child) {
    return !tasks_.at(child).parent.is_persistent || tasks_.at(child).reason != v1::REASON_RETRY_BACKOFF;
  });
  for (const std::uint64_t child : children) make_ready(child, v1::REASON_RETRIED_BY_CLIENT);
  return !children.empty();
}

expectation task_model::retry_parked(std::uint64_t id) {
  model_task& task = tasks_.at(id);
  const bool is_pausing = task.state == v1::TASK_STATE_SCHEDULED && task.reason != v1::REASON_WAITS_TO_RUN_ALONE;
  if (is_pausing) {
    task.spec.clear_not_before_unix_ms();
    task.spec.clear_delay_ms();
    make_ready(id, v1::REASON_RETRIED_BY_CLIENT);
  }
  const bool has_steps = hurry_steps(id);
  const bool has_children = hurry_children(id);
  return accept(id, !is_pausing && !has_steps && !has_children);
}

bool task_model::bounds_concurrency(const v1::LimitUse& use) const {
  return limits_and_queues_.settings_of({use.name(), use.key()}).max_running != 0 ||
         limits_and_queues_.total_of(use.name()) != 0;
}

void task_model::choose_keeping(model_task& task, const v1::WorkerSpec& worker) {
  if (task.run.is_fixed || !task.run.has_new_keys) return;
  task.run.keeps_limits = std::ranges::any_of(worker.workflows(), [&task](const v1::WorkflowType& one) {
    return one.type() == task.spec.type() && one.keeps_limits();
  });
}

void task_model::keep_units(std::uint64_t id, v1::Reason next) {
  model_task& task = tasks_.at(id);
  if (!is_held(task.state)) return;
  const bool is_untouched = task.state == v1::TASK_STATE_LEASED && next == v1::REASON_LEASE_RETURNED;
  task.has_kept_units =
      keeps_units(task) && (!is_untouched || task.has_kept_units) &&
      std::ranges::any_of(task.spec.limits(), [this](const v1::LimitUse& use) { return bounds_concurrency(use); });
}

bool task_model::needs_kept_units(std::uint64_t caller, const v1::TaskSpec& child) const {
  const auto found = tasks_.find(caller);
  if (found == tasks_.end() || is_final(found->second.state)) return false;
  const model_task& task = found->second;
  const bool is_keeper = keeps_units(task) || task.has_kept_units;  // also if this attempt's code keeps none
  for (const v1::LimitUse& asked : child.limits()) {
    for (const v1::LimitUse& kept : task.spec.limits()) {  // at most one for each limit
      if (!is_keeper || kept.name() != asked.name()) continue;
      const std::uint32_t total = limits_and_queues_.total_of(asked.name());
      if (kept.key() == asked.key() && bounds_concurrency(asked)) return true;
      if (total != 0 && kept.units() + asked.units() > total) return true;
    }
  }
  if (task.plan != 0) return needs_kept_units(task.plan, child);
  return !task.parent.is_detached && needs_kept_units(task.parent.task, child);
}

}  // namespace hive::test
