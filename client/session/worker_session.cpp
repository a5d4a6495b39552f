#include "client/session/worker_session.hpp"

#include <algorithm>
#include <set>
#include <utility>
#include <vector>

#include <spdlog/logger.h>
#include <caf/make_message.hpp>

#include "base/wall_clock.hpp"
#include "client/calls/newer_fields.hpp"
#include "config/logging.hpp"

namespace hive {
namespace {

using std::chrono::steady_clock;

constexpr milliseconds register_timeout{5'000};
constexpr milliseconds register_pause_min{50};
constexpr milliseconds register_pause_max{2'000};
constexpr milliseconds heartbeat_timeout{5'000};
constexpr milliseconds goodbye_timeout{2'000};
constexpr const char* component = "worker";

/// A live worker of another token or certificate has the name, which is free again once that worker is lost.
bool is_name_taken(const error& failure) {
  return failure.code == errc::permission_denied && (failure.field == "name" || failure.field == "spec.name");
}

/// The same registration will be refused again.
bool is_refused_for_good(const error& failure) {
  if (is_name_taken(failure)) return false;
  if (failure.code == errc::resource_exhausted) return failure.field == "quota";
  if (failure.field == rules_level_field) return false;
  return failure.code == errc::invalid_argument || failure.code == errc::permission_denied ||
         failure.code == errc::already_exists;
}

stop_cause cause_of(const v1::CancelAssignments& cancel) {
  const v1::Reason reason = cancel.reason();
  const bool is_timeout = reason == v1::REASON_RUN_TIMEOUT || reason == v1::REASON_TOTAL_TIMEOUT;
  return is_timeout ? stop_cause::time_over : stop_cause::asked;
}

}  // namespace

worker_session::worker_session(std::shared_ptr<channel> calls, worker_options options, handler_table handlers,
                               task_handler any_handler, std::shared_ptr<const app_rules> app)
    : calls_(std::move(calls)),
      link_(calls_->connection_ptr()),
      options_(std::move(options)),
      handlers_(std::move(handlers)),
      any_handler_(std::move(any_handler)),
      app_(std::move(app)),
      incarnation_(random_number() | 1) {}

worker_session::~worker_session() {
  {
    std::lock_guard lock(mutex_);
    is_stopping_ = true;
  }
  work_.notify_all();
  settled_.notify_all();
  for (auto& thread : threads_) thread.join();
}

void worker_session::start() {
  {
    std::lock_guard lock(mutex_);
    status_ = worker_status::connecting;
  }
  requester_ = std::make_unique<requester>(link_->shared_ptr(), [weak = weak_from_this()](caf::message content) {
    if (auto self = weak.lock()) self->on_push(content);
  });
  link_->observe(weak_from_this());
  register_now();
  watch_retirement();
  watch_handlers();
}

/// Everything held, also what has ended and is not acknowledged: its report is still to be accepted. And what takes a
/// slot although it is not held any more.
template <class List>
void worker_session::add_running(List& list) const {
  // New assignments arrive before the answer to the reports that made room for them, so more can be held than a list
  // takes. Those left out are the first whose end was sent: the node has applied it, even if its answer was lost.
  std::vector<const running_task*> listed;
  listed.reserve(held_.size());
  for (const auto& [key, task] : held_) listed.push_back(task.get());
  if (std::ssize(listed) > running_max) {
    std::stable_sort(listed.begin(), listed.end(), [](const running_task* a, const running_task* b) {
      return a->end_sent_at.value_or(steady_time::max()) < b->end_sent_at.value_or(steady_time::max());
    });
    listed.erase(listed.begin(), listed.end() - running_max);
  }
  for (const running_task* task : listed) *list.Add() = describe(*task);
  for (const auto& task : stopping_) {
    if (list.size() < running_max) *list.Add() = describe(*task);
  }
}

v1::TaskAttempt worker_session::describe(const running_task& task) {
  v1::TaskAttempt description;
  description.set_task_id(task.assignment.task_id());
  description.set_attempt(task.assignment.attempt());
  description.set_has_ended(task.is_ended);
  return description;
}

void worker_session::on_link_up(const link_session_ptr&) { register_now(); }

void worker_session::on_link_down(const error& why) {
  // A worker waits for the upgrade of a node that is too old.
  const bool is_refused = link_->last_trouble().is_refused && why.field != rules_level_field;
  bool was_registered = false;
  std::string node;
  {
    std::lock_guard lock(mutex_);
    was_registered = link_session_ != nullptr;
    was_disconnected_ = was_disconnected_ || was_registered;
    if (was_registered) node = link_session_->endpoint;
    link_session_ = nullptr;
    if (status_ == worker_status::active) status_ = worker_status::connecting;
    if (is_refused) refusal_ = why;
  }
  if (was_registered)
    config::logger(component)->warn("lost the connection to a node endpoint={}: {}; trying again", node, why.message);
  changed_.notify_all();
  requester_->fail_all({errc::unavailable, why.message, {}});
  if (!is_refused) return;
  if (app_)  // worker::run() returns the error instead
    config::logger(component)->error("the node has refused the worker name=\"{}\": {}", options_.name, to_string(why));
  finish();
}

void worker_session::register_now() {
  const auto session = link_->current();
  if (!session) return;
  v1::RegisterWorkerRequest request;
  std::uint64_t number = 0;
  {
    std::lock_guard lock(mutex_);
    if (is_registering_ || link_session_ || is_deregistering_ || status_ == worker_status::stopped) return;
    is_registering_ = true;
    number = ++registration_;
    registering_at_ = steady_clock::now();
    early_.clear();
    add_running(*request.mutable_running());
    *request.mutable_spec() = make_spec();
    withdrawn_when_registering_ = withdrawn_;
  }
  request.set_is_executor(true);
  request.mutable_call_identity()->set_sent_unix_ms(link_->log_time().now_unix_ms());
  if (const auto known = check_known_at_level(request, release_level(session->hello)); !known)
    return on_registered(session, known.failure());
  const auto sent = requester_->request(
      session->directory.worker_registry, caf::make_message(std::move(request)), steady_clock::now() + register_timeout,
      [weak = weak_from_this(), session, number](result<caf::message> reply) {
        auto self = weak.lock();
        if (!self) return;
        {
          std::lock_guard lock(self->mutex_);
          if (number != self->registration_) return;
        }
        self->on_registered(session, channel::extract<v1::RegisterWorkerResponse>(std::move(reply)));
      });
  if (link_->current() != session) requester_->fail(sent, {errc::unavailable, "the connection was lost", {}});
}

void worker_session::register_after(milliseconds pause) {
  link_->shared().timers().after(pause, [weak = weak_from_this()] {
    if (auto self = weak.lock()) self->register_now();
  });
}

void worker_session::on_registered(const link_session_ptr& session, result<v1::RegisterWorkerResponse> reply) {
  if (!reply) {
    const bool is_follower = reply.failure().code == errc::not_leader;
    if (is_follower) link_->on_not_leader(session->generation, reply.failure().field);
    milliseconds pause{0};
    {
      std::lock_guard lock(mutex_);
      is_registering_ = false;
    }
    // The link has left the node: on_link_up registers at the next one, or has found this registration still under way.
    if (link_->current() != session) {
      check_done();
      return register_now();
    }
    {
      std::lock_guard lock(mutex_);
      if (is_refused_for_good(reply.failure())) refusal_ = reply.failure();
      pause = register_pause_;
      register_pause_ = std::min(register_pause_ * 2, register_pause_max);
    }
    const char* const advice = is_name_taken(reply.failure())
                                   ? "; trying again until that worker is gone, unless you choose another name"
                                   : "";
    config::logger(component)->warn("the node did not register the worker name=\"{}\": {}", options_.name,
                                    to_string(reply.failure()) + advice);
    if (is_refused_for_good(reply.failure())) return finish();
    check_done();
    return register_after(pause);
  }
  std::uint64_t generation = 0;
  bool must_drain = false;
  bool must_undrain = false;
  bool is_back = false;
  {
    lock_type lock(mutex_);
    is_registering_ = false;
    if (status_ == worker_status::stopped) return;  // stop() did not wait this long
    link_session_ = session;
    busy_at_ = steady_clock::now();
    worker_id_ = reply->worker().id();
    session_ = reply->worker().session();
    generation = registration_;
    prefetch_ = 0;
    heartbeat_interval_ = milliseconds(std::clamp<std::int64_t>(reply->heartbeat_interval_ms(), 10, 60'000));
    grace_ = milliseconds(reply->grace_ms());
    heard_at_ = registering_at_;
    must_drain = is_drain_requested_ || is_resting_;
    must_undrain = must_undrain_ && !must_drain;
    own_drains_ = 0;
    if (!is_resting_ && !must_undrain_) is_drained_ = reply->worker().state() == v1::WORKER_STATE_DRAINING;
    is_back = std::exchange(was_disconnected_, false);
    status_ = is_drain_requested_ ? worker_status::draining : worker_status::active;
    std::set<std::pair<std::uint64_t, std::uint32_t>> kept;
    for (const auto& task : reply->kept()) kept.emplace(task.task_id(), task.attempt());
    std::vector<running_task_ptr> lost;
    for (const auto& [key, task] : held_) {
      // A task that came with this very session is in no list.
      if (!kept.contains(key) && task->assignment.session() != session_) lost.push_back(task);
    }
    for (const auto& task : lost) drop(lock, task);
    auto early = std::move(early_);
    early_.clear();
    for (auto& assignment : early) accept(lock, std::move(assignment));
  }
  // The link may have left the node while the answer was on its way, and have said so before there was a session.
  if (link_->current() != session) {
    {
      std::lock_guard lock(mutex_);
      if (link_session_ == session) {
        link_session_ = nullptr;
        if (status_ == worker_status::active) status_ = worker_status::connecting;
      }
    }
    check_done();
    return register_now();
  }
  config::logger(component)->info("registered worker={} name=\"{}\" session={} slots={} endpoint={}",
                                  to_string(worker_id{reply->worker().id()}), options_.name, reply->worker().session(),
                                  options_.slots, session->endpoint);
  if (!is_back) {
    for (const std::string& warning : reply->warnings())
      config::logger(component)->warn("the worker may not get the tasks that it is meant for: {}", warning);
  }
  if (is_back) config::logger(component)->warn("connected again to a node endpoint={}", session->endpoint);
  changed_.notify_all();
  if (must_drain) request_drain();
  if (must_undrain) request_drain(true);
  schedule_heartbeat(generation);
  // Soon after a registration a new one is suspicious (two processes with one name): the pause grows.
  link_->shared().timers().after(register_pause_max * 2, [weak = weak_from_this(), generation] {
    auto self = weak.lock();
    if (!self) return;
    std::lock_guard lock(self->mutex_);
    if (self->registration_ == generation) self->register_pause_ = register_pause_min;
  });
  send_reports();
  check_done();
  renew_offer();
}

void worker_session::schedule_heartbeat(std::uint64_t generation) {
  lock_type lock(mutex_);
  const milliseconds interval = heartbeat_interval_;
  lock.unlock();
  link_->shared().timers().after(interval, [weak = weak_from_this(), generation] {
    if (auto self = weak.lock()) self->heartbeat(generation);
  });
}

void worker_session::heartbeat(std::uint64_t generation) {
  v1::HeartbeatRequest request;
  link_session_ptr session;
  std::uint64_t number = 0;
  {
    lock_type lock(mutex_);
    if (generation != registration_ || !link_session_ || is_deregistering_) return;
    session = link_session_;
    request.set_worker_id(worker_id_);
    request.set_session(session_);
    number = ++heartbeat_number_;
    request.set_number(number);
    request.set_answered_number(heartbeat_answered_);
    request.set_slots_free(count_free_slots(lock));
    request.set_has_slots_free(true);
    request.set_wall_unix_ms(wall_clock_ms());
    add_hung(request);
    add_running(*request.mutable_running());
  }
  requester_->request(session->directory.worker_registry, caf::make_message(std::move(request)),
                      steady_clock::now() + heartbeat_timeout,
                      [weak = weak_from_this(), generation, number, sent_at = steady_clock::now(),
                       link_generation = session->generation](result<caf::message> reply) {
                        auto self = weak.lock();
                        if (!self) return;
                        auto answer = channel::extract<v1::HeartbeatResponse>(std::move(reply));
                        if (answer) {
                          const std::lock_guard lock(self->mutex_);
                          self->heartbeat_answered_ = std::max(self->heartbeat_answered_, number);
                        }
                        if (!answer) self->leave_follower(link_generation, answer.failure());
                        self->on_heartbeat(generation, sent_at, std::move(answer));
                      });
  schedule_heartbeat(generation);
}

void worker_session::on_heartbeat(std::uint64_t generation, steady_time sent_at, result<v1::HeartbeatResponse> reply) {
  if (!reply) {
    const errc code = reply.failure().code;
    // permission_denied: another owner has taken the name. The next registration says so.
    if (code != errc::failed_precondition && code != errc::not_found && code != errc::permission_denied) return;
    lock_type lock(mutex_);
    if (generation == registration_) session_ended(lock);
    return;
  }
  for (const auto& task : reply->cancel()) {
    lock_type lock(mutex_);
    auto found = held_.find({task.task_id(), task.attempt()});
    // What has ended is settled by the answer to its report.
    if (found != held_.end() && !found->second->is_ended) drop(lock, found->second);
  }
  {
    const std::lock_guard lock(mutex_);
    heard_at_ = std::max(heard_at_, sent_at);
  }
  check_done();
}

void worker_session::leave_follower(std::uint64_t link_generation, const error& refusal) {
  if (refusal.code != errc::not_leader) return;
  {
    std::lock_guard lock(mutex_);
    if (!link_session_ || link_session_->generation != link_generation) return;
    link_session_ = nullptr;
    if (status_ == worker_status::active) status_ = worker_status::connecting;
  }
  changed_.notify_all();
  link_->on_not_leader(link_generation, refusal.field);
}

void worker_session::session_ended(lock_type& lock) {
  link_session_ = nullptr;
  if (status_ == worker_status::active) status_ = worker_status::connecting;
  const auto pause = register_pause_;
  register_pause_ = std::min(register_pause_ * 2, register_pause_max);
  lock.unlock();
  register_after(pause);
}

void worker_session::on_push(caf::message& content) {
  if (content.match_elements<v1::AssignTasks>()) return on_assign(content.get_mutable_as<v1::AssignTasks>(0));
  if (content.match_elements<v1::CancelAssignments>()) {
    const auto& message = content.get_as<v1::CancelAssignments>(0);
    for (const auto& task : message.tasks()) cancel(task, cause_of(message));
    return;
  }
  if (content.match_elements<v1::DrainNotice>()) {
    std::lock_guard lock(mutex_);
    if (!content.get_as<v1::DrainNotice>(0).undrain()) {  // the node offers nothing more; the tasks go on
      if (own_drains_ == 0) is_drained_ = true;
      if (own_drains_ > 0) --own_drains_;
      return;
    }
    is_drained_ = false;
    if (!is_drain_requested_ && link_session_) status_ = worker_status::active;
    return;
  }
  if (content.match_elements<v1::SessionEnded>()) {
    const bool is_leaving = [this] {
      std::lock_guard lock(mutex_);
      return is_deregistering_;
    }();
    if (!is_leaving)
      config::logger(component)->warn("the node ended the session of the worker name=\"{}\": {}", options_.name,
                                      content.get_as<v1::SessionEnded>(0).why());
    lock_type lock(mutex_);
    if (link_session_) session_ended(lock);
  }
}

void worker_session::request_drain(bool is_undone) {
  link_session_ptr session;
  v1::DrainWorkerRequest request;
  {
    std::lock_guard lock(mutex_);
    // Meanwhile it may be over.
    if (is_undone ? !must_undrain_ || is_drain_requested_ : !is_resting_ && !is_drain_requested_) return;
    session = link_session_;
    if (!session) return;  // asked again after the next registration
    if (!is_undone && !is_drain_requested_) ++own_drains_;
    request.set_worker_id(worker_id_);
    request.set_undrain(is_undone);
  }
  requester_->request(session->directory.worker_registry, caf::make_message(std::move(request)),
                      steady_clock::now() + heartbeat_timeout, [weak = weak_from_this(), is_undone](const auto& reply) {
                        const auto self = weak.lock();
                        if (self && is_undone) self->on_undrained(reply.has_value());
                      });
}

void worker_session::stop() {
  {
    lock_type lock(mutex_);
    if (status_ == worker_status::stopped || status_ == worker_status::idle) return;
    is_drain_requested_ = true;
    is_leaving_ = true;
    give_back_waiting(lock, "the worker is stopping");
    for (const auto& [key, task] : held_) ask_to_stop(task, stop_cause::worker_stops);
    // The handlers are let finish; then whatever could not be reported is given up with the session.
    settled_.wait(lock, [this] { return !has_running_handlers(); });
    if (!link_session_) {
      held_.clear();
      reports_.clear();
      report_bytes_ = 0;
    }
  }
  send_reports();
  check_done();
  if (!wait(goodbye_timeout)) finish();
}

/// Leaves when nothing is held any more and leaving was asked for.
void worker_session::check_done() {
  {
    std::lock_guard lock(mutex_);
    if (!is_drain_requested_ || !held_.empty() || has_stopping_handlers() || !reports_.empty() ||
        report_messages_ > 0 || is_deregistering_)
      return;
    if (status_ == worker_status::stopped) return;
    if (is_registering_) return;  // the node may already have a session, which only its answer can name
    is_deregistering_ = true;
  }
  deregister();
}

void worker_session::deregister() {
  link_session_ptr session;
  v1::DeregisterWorkerRequest request;
  {
    std::lock_guard lock(mutex_);
    session = link_session_;
    request.set_worker_id(worker_id_);
    request.set_session(session_);
  }
  if (!session) return finish();
  requester_->request(session->directory.worker_registry, caf::make_message(std::move(request)),
                      steady_clock::now() + goodbye_timeout, [weak = weak_from_this()](const result<caf::message>&) {
                        if (auto self = weak.lock()) self->finish();
                      });
}

void worker_session::finish() {
  {
    std::lock_guard lock(mutex_);
    status_ = worker_status::stopped;
    is_stopping_ = true;
    is_deregistering_ = true;
    link_session_ = nullptr;
    for (const auto& [key, task] : held_) ask_to_stop(task);
  }
  work_.notify_all();
  changed_.notify_all();
  settled_.notify_all();
}

bool worker_session::wait(milliseconds timeout) {
  lock_type lock(mutex_);
  return changed_.wait_for(lock, timeout, [this] { return status_ == worker_status::stopped; });
}

bool worker_session::wait_active(milliseconds timeout) {
  lock_type lock(mutex_);
  changed_.wait_for(lock, timeout,
                    [this] { return status_ == worker_status::active || status_ == worker_status::stopped; });
  return status_ == worker_status::active;
}

worker_id worker_session::id() const {
  std::lock_guard lock(mutex_);
  return {worker_id_};
}

worker_status worker_session::status() const {
  std::lock_guard lock(mutex_);
  return status_;
}

error worker_session::refusal() const {
  std::lock_guard lock(mutex_);
  return refusal_;
}

}  // namespace hive
