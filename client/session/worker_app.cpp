// What only the worker of an app does: deferred tasks, and withdrawing a type.
#include <algorithm>
#include <utility>

#include <spdlog/logger.h>

#include "base/worker_features.hpp"
#include "client/session/worker_session.hpp"
#include "config/logging.hpp"

namespace hive {

void worker_session::add_app_fields(v1::WorkerSpec& spec) const {
  spec.set_version(app_->version);
  spec.add_features(std::string{worker_feature::declared_workflows});
  spec.add_features(std::string{worker_feature::strict_calls});
  for (const std::string& type : spec.task_types()) {
    if (!app_->workflows.contains(type)) continue;
    v1::WorkflowType& added = *spec.add_workflows();
    added.set_type(type);
    added.set_is_structured(true);
    added.set_keeps_limits(true);
    added.set_is_guarded(true);
  }
}

bool worker_session::is_app_workflow(const running_task& task) const {
  return app_ && app_->workflows.contains(task.assignment.spec().type());
}

bool worker_session::could_run(channel& calls, const v1::TaskSpec& spec) const {
  // One node has many spellings, and a worker may not be connected.
  const link_session_ptr ours = link_->current();
  const link_session_ptr theirs = calls.connection().current();
  const bool is_same_node = ours && theirs && ours->hello.incarnation() == theirs->hello.incarnation();
  if (!is_same_node && calls.settings().endpoint != calls_->settings().endpoint) return false;
  const auto has = [](const auto& list, const auto& one) { return std::ranges::find(list, one) != list.end(); };
  const auto is_capable = [&](const std::string& name) { return has(options_.capabilities, name); };
  const auto is_offered = [&](const v1::Label& request) {
    const auto is_its_pool = [&](const auto& pool) { return pool.first == request.key(); };
    return request.value() == "0" || std::ranges::any_of(options_.resources, is_its_pool);
  };
  if (!std::ranges::all_of(spec.required_capabilities(), is_capable) ||
      !std::ranges::all_of(spec.resources(), is_offered))
    return false;
  const auto has_label = [&](const v1::Label& one) { return has(options_.labels, std::pair{one.key(), one.value()}); };
  const std::lock_guard lock(mutex_);
  return handlers_.contains(spec.type()) && !withdrawn_.contains(spec.type()) &&
         (options_.queues.empty() || has(options_.queues, spec.queue().empty() ? "default" : spec.queue())) &&
         std::ranges::all_of(spec.worker_selector(), has_label);
}

void worker_session::complete(const running_task_ptr& task, task_outcome outcome) {
  {
    const std::lock_guard lock(mutex_);
    if (task->has_outcome || task->early_reply) return;
    if (task->thread != std::thread::id{}) {
      task->early_reply = std::move(outcome);
      return;
    }
    task->has_outcome = true;
  }
  end_attempt(task, std::move(outcome), task->started_at);
}

void worker_session::withdraw(const std::string& type, const std::string& why) {
  bool is_last = false;
  std::uint64_t resumptions = 0;
  {
    lock_type lock(mutex_);
    if (status_ == worker_status::stopped || withdrawn_.contains(type)) return;
    withdrawn_.insert(type);
    is_last = has_no_type_left();
    resumptions = resumptions_;
    // An offer without types would mean any type, so the worker rests instead.
    if (is_last) is_resting_ = true;
    if (is_last) must_undrain_ = false;
    for (const auto& [key, task] : held_) {
      if (task->assignment.spec().type() == type && !task->is_started && waiting_.remove(task))
        give_back(lock, {task}, type_withdrawn);
    }
  }
  config::logger("worker")->warn("the worker takes no more tasks of a type name=\"{}\" type={}: {}", options_.name,
                                 type, why);
  send_reports();
  if (!is_last) return renew_offer();
  request_drain();
  if (!app_->owns_process) return;
  constexpr std::chrono::seconds time_to_respawn{5};
  link_->shared().timers().after(time_to_respawn, [weak = weak_from_this(), resumptions, why] {
    const auto self = weak.lock();
    if (self && self->resumptions_ == resumptions)
      self->give_up({errc::failed_precondition, "no task type is left: " + why, "task_types"});
  });
}

void worker_session::resume(const std::string& type) {
  lock_type lock(mutex_);
  const bool was_resting = has_no_type_left();
  if (withdrawn_.erase(type) == 0) return;
  ++resumptions_;
  lock.unlock();
  if (was_resting) end_rest();
  renew_offer();
}

/// Registers again if the node has other types than the worker serves. The new session keeps the tasks of the old one.
void worker_session::renew_offer() {
  {
    const std::lock_guard lock(mutex_);
    if (!link_session_ || is_drain_requested_ || has_no_type_left() || withdrawn_when_registering_ == withdrawn_)
      return;
    link_session_ = nullptr;
    status_ = worker_status::connecting;
  }
  register_now();
}

}  // namespace hive
