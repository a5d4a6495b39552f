// The worker part of task_model.
#include <algorithm>

#include "base/ids.hpp"
#include "tests/core/model/model_answers.hpp"

namespace hive::test {
namespace {

constexpr std::int64_t patience_ms = 300'000;  // how long a suspect waits for an empty worker

bool fits(const v1::TaskSpec& task, const v1::WorkerSpec& worker) {
  const auto has = [](const auto& list, const std::string& value) {
    return std::find(list.begin(), list.end(), value) != list.end();
  };
  if (worker.task_types_size() > 0 && !has(worker.task_types(), task.type())) return false;
  for (const auto& capability : task.required_capabilities()) {
    if (!has(worker.capabilities(), capability)) return false;
  }
  for (const auto& wanted : task.worker_selector()) {
    bool is_there = false;
    for (const auto& label : worker.labels()) {
      is_there = is_there || (label.key() == wanted.key() && label.value() == wanted.value());
    }
    if (!is_there) return false;
  }
  return worker.queues().empty() || has(worker.queues(), task.queue().empty() ? "default" : task.queue());
}

}  // namespace

expectation task_model::report(std::uint64_t worker, const v1::TaskReport& report) {
  if (report.has_emit()) return emit(worker, report);
  const auto body = report.body_case();
  if (body == v1::TaskReport::BODY_NOT_SET || worker == 0) return refuse(errc::invalid_argument);
  if (report.has_progress() && report.progress().ppm() > 1'000'000) return refuse(errc::invalid_argument);
  if (report.has_log() && report.log().data().empty()) return refuse(errc::invalid_argument);
  const auto id = report.task_id();
  const bool is_last = report.has_completed() || report.has_failed() || report.has_canceled() ||
                       report.has_returned() || report.has_parked();
  if (is_last && end_lingering(worker, id, report.attempt())) return accept(id);
  auto* task = visible_task(id);
  if (task == nullptr) return refuse(errc::not_found);
  if (task->worker != worker || task->attempt != report.attempt()) return refuse(errc::failed_precondition);
  const auto state = task->state;
  const bool is_repeated = (report.has_started() && state == v1::TASK_STATE_RUNNING) ||
                           (report.has_completed() && state == v1::TASK_STATE_COMPLETED) ||
                           ((report.has_failed() || report.has_parked()) &&
                            (state == v1::TASK_STATE_FAILED || state == v1::TASK_STATE_CANCELED)) ||
                           (report.has_canceled() && state == v1::TASK_STATE_CANCELED);
  if (is_repeated) return accept(id, true);
  if (!is_held(state)) return refuse(errc::failed_precondition);
  return end_by_worker(id, report);
}

expectation task_model::end_by_worker(std::uint64_t id, const v1::TaskReport& report) {
  auto& task = tasks_.at(id);
  if (!report.has_canceled() && !report.has_returned()) start_attempt(id);
  take_note(id, report);
  task.has_exception = report.failed().has_error() || report.parked().has_error();
  if (end_undoing(id, report)) return accept(id);
  const bool is_timed_out = task.reason == v1::REASON_TIMED_OUT;
  if (is_timed_out && task.timeout == v1::REASON_RUN_TIMEOUT && report.returned().is_untouched() &&
      task.state == v1::TASK_STATE_LEASED && task.returns < 3) {
    return_task(id, true);
    return accept(id);
  }
  if (is_timed_out && (report.has_canceled() || report.has_returned() || report.has_completed())) {
    end_timed_out(id, task.timeout);
    return accept(id);
  }
  if (report.has_canceled() || report.has_returned()) {
    if (task.is_cancel_requested) {
      finish(id, v1::TASK_STATE_CANCELED, task.cancel_reason);
    } else if (report.returned().is_untouched() && task.state == v1::TASK_STATE_LEASED) {
      if (!task.journal.is_waking) limits_and_queues_.refund(task.spec, now_);
      requeue(id, v1::REASON_LEASE_RETURNED);
    } else {
      return_task(id, true);
    }
    return accept(id);
  }
  if (report.has_completed()) finish(id, v1::TASK_STATE_COMPLETED, v1::REASON_UNSPECIFIED);
  if (report.has_parked() ? park(id, report) : !report.has_failed()) return accept(id);
  for (const auto& [name, units] : limit_model::asks_of(task.spec)) {
    const auto hold_ms = report.failed().hold_limits_ms();
    if (hold_ms > 0 && limit_model::is_key(name)) limits_and_queues_.hold(name, now_ + hold_ms, now_);
  }
  const auto& timeouts = task.spec.timeouts();
  const bool has_run = timeouts.run_ms() > 0;
  const bool has_total = timeouts.total_ms() > 0 && task.total_since != 0 && !task.journal.is_active;
  const auto run_end = task.leased + timeouts.run_ms();
  const auto total_end = task.total_since + timeouts.total_ms();
  if (is_timed_out) {
    end_timed_out(id, task.timeout);
  } else if (report.failed().is_time_over() && has_total && (!has_run || total_end <= run_end)) {
    finish(id, v1::TASK_STATE_FAILED, v1::REASON_TOTAL_TIMEOUT);
  } else if (report.failed().is_time_over() && has_run) {
    fail_attempt(id, v1::REASON_RUN_TIMEOUT, true);
  } else {
    const bool is_error = (task.has_exception || !report.failed().result().empty()) && !report.failed().is_time_over();
    fail_attempt(id, v1::REASON_HANDLER_ERROR, report.failed().is_retryable() || report.parked().is_retryable(),
                 is_error);
  }
  if (report.has_failed() && task.state == v1::TASK_STATE_FAILED) reject_signal(id, report);
  return accept(id);
}

expectation task_model::register_worker(const v1::RegisterWorker& command) {
  if (command.spec().name().empty()) return refuse(errc::invalid_argument);
  std::uint64_t id = 0;
  for (const auto& [known, worker] : workers_) {
    if (worker.spec.name() == command.spec().name()) id = known;
  }
  const bool is_known = id != 0;
  if (!is_known) id = make_id(1, next_worker_++);
  auto& worker = workers_[id];
  const bool is_same_process = is_known && worker.spec.incarnation() == command.spec().incarnation();
  if (!is_same_process || worker.state != v1::WORKER_STATE_DRAINING) worker.state = v1::WORKER_STATE_ACTIVE;
  const auto pools = worker.spec.resources();
  worker.spec = command.spec();
  if (is_same_process && !pools.empty()) *worker.spec.mutable_resources() = pools;
  if (!is_same_process) worker.retires = 0;
  if (worker.retires == 0 && worker.spec.lifetime_ms() > 0) worker.retires = now_ + worker.spec.lifetime_ms();
  ++worker.session;
  if (!is_same_process) worker.isolated_task = 0;
  const bool was_alone = leases_of(id) == 1;
  for (auto& [task_id, task] : tasks_) {
    if (!is_held(task.state) || task.worker != id) continue;
    bool is_claimed = false;
    for (const auto& claim : command.running()) {
      is_claimed = is_claimed || (claim.task_id() == task_id && claim.attempt() == task.attempt);
    }
    if (!is_same_process || !is_claimed) take_away(task_id, !is_same_process, was_alone);
  }
  const auto has_stopped = [&](const auto& one) {
    const bool is_claimed = std::any_of(command.running().begin(), command.running().end(), [&](const auto& claim) {
      return claim.task_id() == one.task && claim.attempt() == one.attempt && !claim.has_ended();
    });
    return one.worker == id && !(is_same_process && is_claimed);
  };
  std::erase_if(lingering_, has_stopped);
  std::erase_if(abandoned_, has_stopped);
  return accept(id);
}

expectation task_model::drain_worker(const v1::DrainWorker& command) {
  const auto found = workers_.find(command.worker_id());
  if (found == workers_.end()) return refuse(errc::not_found);
  auto& state = found->second.state;
  if (state != v1::WORKER_STATE_ACTIVE && state != v1::WORKER_STATE_DRAINING) return refuse(errc::failed_precondition);
  const auto wanted = command.undrain() ? v1::WORKER_STATE_ACTIVE : v1::WORKER_STATE_DRAINING;
  const bool is_replay = state == wanted;
  state = wanted;
  return accept(command.worker_id(), is_replay);
}

expectation task_model::end_worker(const v1::EndWorker& command) {
  const auto found = workers_.find(command.worker_id());
  if (found == workers_.end()) return refuse(errc::not_found);
  auto& worker = found->second;
  if (command.session() != 0 && command.session() != worker.session) return refuse(errc::failed_precondition);
  if (worker.state != v1::WORKER_STATE_ACTIVE && worker.state != v1::WORKER_STATE_DRAINING) {
    return accept(command.worker_id(), true);
  }
  worker.state = command.is_lost() ? v1::WORKER_STATE_LOST : v1::WORKER_STATE_GONE;
  worker.ended = now_;
  worker.isolated_task = 0;
  const bool was_alone = leases_of(command.worker_id()) == 1;
  arm(now_ + limits_.retention_ms, core::timer_kind::worker_retention, command.worker_id());
  for (auto& [id, task] : tasks_) {
    if (!is_held(task.state) || task.worker != command.worker_id()) continue;
    if (command.is_lost()) abandon(id);
    if (id == command.blocker_task_id()) task.runs_alone_until = task.attempt + 2;
    take_away(id, command.is_lost(), was_alone);
  }
  if (!command.is_lost())
    std::erase_if(abandoned_, [&](const model_abandoned& one) { return one.worker == command.worker_id(); });
  std::erase_if(lingering_, [&](const model_lingering& one) { return one.worker == command.worker_id(); });
  return accept(command.worker_id());
}

expectation task_model::reclaim_leases(const v1::ReclaimLeases& command) {
  const auto found = workers_.find(command.worker_id());
  if (found == workers_.end()) return refuse(errc::not_found);
  if (command.session() != found->second.session) return refuse(errc::failed_precondition);
  for (const auto& lease : command.tasks()) {
    end_lingering(command.worker_id(), lease.task_id(), lease.attempt());
    release_abandoned(command.worker_id(), lease.task_id(), lease.attempt());
    const auto task = tasks_.find(lease.task_id());
    if (task == tasks_.end() || !is_held(task->second.state)) continue;
    if (task->second.worker != command.worker_id() || task->second.attempt != lease.attempt()) continue;
    take_away(lease.task_id(), false);
  }
  return accept(command.worker_id());
}

void task_model::abandon(std::uint64_t id) {
  const model_task& task = tasks_.at(id);
  if (!is_held(task.state) || task.worker == 0 || !has_request(task.spec)) return;
  abandoned_.push_back({id, task.worker, task.attempt, now_ + 86'400'000, task.grant});
  arm(abandoned_.back().due, core::timer_kind::worker_retention, task.worker);
}

void task_model::release_abandoned(std::uint64_t worker, std::uint64_t id, std::uint32_t attempt) {
  std::erase_if(abandoned_, [&](const model_abandoned& one) {
    return one.worker == worker && one.task == id && one.attempt == attempt;
  });
}

std::size_t task_model::leases_of(std::uint64_t worker) const {
  return static_cast<std::size_t>(std::count_if(tasks_.begin(), tasks_.end(), [worker](const auto& one) {
    return is_held(one.second.state) && one.second.worker == worker;
  }));
}

std::optional<model_grant> task_model::find_room(std::uint64_t worker, const model_task& task) const {
  const model_worker& taker = workers_.at(worker);
  const auto run_ms = task.spec.timeouts().run_ms();
  if (taker.retires != 0 && run_ms > 0 && now_ + run_ms > taker.retires) return std::nullopt;
  model_grant taken;
  if (!has_request(task.spec)) return taken;
  for (const auto& [id, other] : tasks_) {
    if (is_held(other.state) && other.worker == worker) taken.add(other.grant);
  }
  for (const model_abandoned& one : abandoned_) {
    if (one.worker == worker) taken.add(one.grant);
  }
  return allot(task.spec, task.failures, taker.spec, taken);
}

bool task_model::is_suspect(const model_task& task) const { return task.workers_lost >= limits_.poison_workers_lost; }

bool task_model::takes_tasks(std::uint64_t worker) {
  std::uint64_t& isolated = workers_.at(worker).isolated_task;
  const model_task* const task = visible_task(isolated);
  if (task != nullptr && is_held(task->state) && task->worker == worker) return false;
  const bool is_put_off = task != nullptr && task->reason == v1::REASON_WAITS_TO_RUN_ALONE;
  const bool is_queued = task != nullptr && task->state == v1::TASK_STATE_QUEUED && is_suspect(*task);
  if ((is_put_off || is_queued) && leases_of(worker) > 0 && now_ < task->requeued + patience_ms) return false;
  if (is_put_off) requeue(isolated, v1::REASON_WORKER_LOST);
  isolated = 0;
  return true;
}

bool task_model::admit_suspect(std::uint64_t worker, std::uint64_t id) {
  auto& task = tasks_.at(id);
  if (!is_suspect(task) && task.attempt >= task.runs_alone_until) return true;
  const bool is_empty = leases_of(worker) == 0;
  if (!is_empty && now_ >= task.requeued + patience_ms) return true;
  const bool has_worker = std::any_of(workers_.begin(), workers_.end(), [id](const auto& one) {
    return one.second.isolated_task == id && one.second.state == v1::WORKER_STATE_ACTIVE;
  });
  if (is_empty || (is_suspect(task) && !has_worker)) workers_.at(worker).isolated_task = id;
  if (is_empty) return true;
  task.state = v1::TASK_STATE_SCHEDULED;
  task.reason = v1::REASON_WAITS_TO_RUN_ALONE;
  task.due = now_ + 5'000;
  arm(task.due, core::timer_kind::ready, id);
  return false;
}

expectation task_model::offer_slots(const v1::OfferSlots& command) {
  const auto found = workers_.find(command.worker_id());
  if (found == workers_.end() || found->second.state != v1::WORKER_STATE_ACTIVE ||
      found->second.session != command.session()) {
    return refuse(errc::failed_precondition);
  }
  expectation answer = accept(command.worker_id());
  if (command.slots() == 0 || !takes_tasks(command.worker_id())) return answer;
  // So many steps of paused or ending plans are moved out of the way by one offer.
  auto held_back_left = limits_.sweep_steps_max;
  while (answer.leased.size() < command.slots() && held_back_left > 0 && found->second.isolated_task == 0) {
    std::uint64_t best = 0;
    const auto held = used();
    for (const auto& [id, task] : tasks_) {
      if (task.state != v1::TASK_STATE_QUEUED || !fits(task.spec, found->second.spec)) continue;
      if (!may_continue(task, found->second.spec)) continue;
      if (!limits_and_queues_.has_room(task.spec, held, task.journal.is_waking, task.has_kept_units) ||
          !find_room(command.worker_id(), task))
        continue;
      if (best == 0 || task.spec.priority() > tasks_.at(best).spec.priority()) best = id;
    }
    if (best == 0) break;
    auto& task = tasks_.at(best);
    if ((task.plan != 0 && !admit(best)) || hold_for_cancel(best) || !admit_suspect(command.worker_id(), best)) {
      --held_back_left;
      continue;
    }
    limits_and_queues_.spend(task.spec, now_, task.journal.is_waking);
    task.grant = find_room(command.worker_id(), task).value();
    choose_run(task, found->second.spec);
    choose_keeping(task, found->second.spec);
    task.state = v1::TASK_STATE_LEASED;
    task.reason = v1::REASON_ASSIGNED;
    task.worker = command.worker_id();
    ++task.attempt;
    task.leased = now_;
    const auto run_ms = task.spec.timeouts().run_ms();
    if (run_ms > 0) arm(now_ + run_ms, core::timer_kind::run_timeout, best);
    v1::TaskAttempt lease;
    lease.set_task_id(best);
    lease.set_attempt(task.attempt);
    answer.leased.push_back(lease);
  }
  return answer;
}

}  // namespace hive::test
