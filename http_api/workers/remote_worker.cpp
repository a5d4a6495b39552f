#include "http_api/workers/remote_worker.hpp"

#include <algorithm>
#include <set>

#include <spdlog/logger.h>
#include <caf/make_message.hpp>

#include "client/network/runtime.hpp"
#include "config/logging.hpp"

namespace hive::gateway {
namespace {

using std::chrono::milliseconds;
using std::chrono::steady_clock;

constexpr milliseconds request_timeout{5'000};
constexpr milliseconds register_pause{100};
/// A worker that goes on with what it was told to stop may never have got that answer.
constexpr milliseconds tell_again_after{1'000};
constexpr int running_max = 4096;  // what the node takes in one list

bool is_end(const v1::TaskReport& body) {
  return body.has_completed() || body.has_failed() || body.has_canceled() || body.has_returned();
}

/// The same registration will be refused again.
bool is_refused_for_good(errc code) {
  return code == errc::invalid_argument || code == errc::permission_denied || code == errc::already_exists;
}

v1::TaskAttempt describe(std::uint64_t task, std::uint32_t attempt) {
  v1::TaskAttempt made;
  made.set_task_id(task);
  made.set_attempt(attempt);
  return made;
}

const error session_over{
    errc::not_found, "the session has ended; open a new one and list the tasks that are still running", "session_id"};
const error displaced{errc::unavailable, "a newer session of this worker replaced this one", {}};
const error no_leader{
    errc::unavailable, "the worker is not registered at the moment, because the cluster has no leader", {}};

}  // namespace

remote_worker::remote_worker(std::shared_ptr<channel> node, v1::WorkerSpec spec, const held_list& running,
                             std::string asker)
    : node_(std::move(node)), spec_(std::move(spec)), asker_(std::move(asker)), heard_(steady_clock::now()) {
  for (const auto& one : running) {
    held_task& task = held_[{one.task_id(), one.attempt()}];
    task.assignment.set_task_id(one.task_id());
    task.assignment.set_attempt(one.attempt());
    task.is_delivered = true;
  }
}

void remote_worker::start(registered_callback done) {
  {
    const lock_type lock(mutex_);
    if (!is_ended_) on_first_.swap(done);
  }
  if (done) return done(displaced);
  requester_ = std::make_unique<requester>(node_->connection().shared_ptr(),
                                           [weak = weak_from_this()](const caf::message& content) {
                                             if (const auto self = weak.lock()) self->on_push(content);
                                           });
  node_->timers().after(request_timeout, [weak = weak_from_this()] {
    const auto self = weak.lock();
    if (!self) return;
    registered_callback first;
    {
      const lock_type lock(self->mutex_);
      first.swap(self->on_first_);
    }
    if (first) first(no_leader);
  });
  node_->connection().observe(weak_from_this());
  register_now();
}

void remote_worker::on_link_up(const link_session_ptr&) { register_now(); }

void remote_worker::on_link_down(const error& why) {
  {
    const lock_type lock(mutex_);
    link_session_ = nullptr;
  }
  requester_->fail_all({errc::unavailable, why.message, {}});
}

template <class List>
void remote_worker::add_running(List& list) const {
  for (const auto& [id, task] : held_) {
    if (list.size() < running_max) *list.Add() = describe(id.first, id.second);
  }
}

void remote_worker::register_now() {
  const auto session = node_->connection().current();
  if (!session) return;
  v1::RegisterWorkerRequest request;
  std::uint64_t number = 0;
  {
    const lock_type lock(mutex_);
    if (is_registering_ || link_session_ || is_ended_) return;
    is_registering_ = true;
    number = ++registration_;
    add_running(*request.mutable_running());
  }
  *request.mutable_spec() = spec_;
  request.set_is_executor(true);
  request.add_on_behalf_of(asker_);
  const auto sent = requester_->request(
      session->directory.worker_registry, caf::make_message(std::move(request)), steady_clock::now() + request_timeout,
      [weak = weak_from_this(), session, number](result<caf::message> reply) {
        const auto self = weak.lock();
        if (!self) return;
        {
          const lock_type lock(self->mutex_);
          if (number != self->registration_) return;
          self->is_registering_ = false;
        }
        self->on_registered(session, channel::extract<v1::RegisterWorkerResponse>(std::move(reply)));
      });
  if (node_->connection().current() != session)
    requester_->fail(sent, {errc::unavailable, "the connection was lost", {}});
}

void remote_worker::register_after(milliseconds pause) {
  node_->timers().after(pause, [weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->register_now();
  });
}

void remote_worker::on_registered(const link_session_ptr& session, result<v1::RegisterWorkerResponse> reply) {
  registered_callback first;
  if (!reply) {
    if (reply.failure().code == errc::not_leader) leave_follower(session, reply.failure());
    if (!is_refused_for_good(reply.failure().code)) return register_after(register_pause);
    {
      const lock_type lock(mutex_);
      is_ended_ = true;
      first.swap(on_first_);
    }
    if (first) first(reply.failure());
    return;
  }
  std::uint64_t registration = 0;
  {
    lock_type lock(mutex_);
    link_session_ = session;
    worker_id_ = reply->worker().id();
    session_ = reply->worker().session();
    registration = registration_;
    heartbeat_interval_ = milliseconds(std::clamp<std::int64_t>(reply->heartbeat_interval_ms(), 10, 60'000));
    grace_ = milliseconds(std::max<std::int64_t>(reply->grace_ms(), 100));
    set_draining(lock, is_draining_ || reply->worker().state() == v1::WORKER_STATE_DRAINING);
    std::set<key> kept;
    for (const auto& task : reply->kept()) kept.emplace(task.task_id(), task.attempt());
    std::vector<v1::TaskAttempt> lost;
    for (const auto& [id, task] : held_) {
      // A task that came with this very session is in no list.
      if (!kept.contains(id) && task.assignment.session() != session_) lost.push_back(describe(id.first, id.second));
    }
    for (const auto& one : lost) cancel(lock, one);
    first.swap(on_first_);
  }
  if (first) first(std::move(reply));
  // The link may have left the node while the answer was on its way, and have said so before there was a session.
  if (node_->connection().current() != session) {
    {
      const lock_type lock(mutex_);
      if (link_session_ == session) link_session_ = nullptr;
    }
    return register_now();
  }
  node_->timers().after(heartbeat_interval_, [weak = weak_from_this(), registration] {
    if (const auto self = weak.lock()) self->heartbeat(registration);
  });
  serve_claim();
}

void remote_worker::heartbeat(std::uint64_t registration) {
  v1::HeartbeatRequest request;
  link_session_ptr session;
  std::uint64_t number = 0;
  {
    const lock_type lock(mutex_);
    if (registration != registration_ || !link_session_ || is_ended_) return;
    session = link_session_;
    request.set_worker_id(worker_id_);
    request.set_session(session_);
    number = ++heartbeat_number_;
    request.set_number(number);
    request.set_answered_number(heartbeat_answered_);
    add_running(*request.mutable_running());
  }
  requester_->request(session->directory.worker_registry, caf::make_message(std::move(request)),
                      steady_clock::now() + request_timeout,
                      [weak = weak_from_this(), session, number](result<caf::message> reply) {
                        const auto self = weak.lock();
                        if (!self) return;
                        const auto answer = channel::extract<v1::HeartbeatResponse>(std::move(reply));
                        if (!answer) {
                          const errc code = answer.failure().code;
                          if (code == errc::not_leader) self->leave_follower(session, answer.failure());
                          if (code == errc::failed_precondition || code == errc::not_found) self->give_up();
                          return;
                        }
                        {
                          lock_type lock(self->mutex_);
                          self->heartbeat_answered_ = std::max(self->heartbeat_answered_, number);
                          for (const auto& task : answer->cancel()) self->cancel(lock, task);
                        }
                        self->serve_claim();
                      });
  node_->timers().after(heartbeat_interval_, [weak = weak_from_this(), registration] {
    if (const auto self = weak.lock()) self->heartbeat(registration);
  });
}

void remote_worker::leave_follower(const link_session_ptr& session, const error& refusal) {
  {
    const lock_type lock(mutex_);
    if (link_session_ == session) link_session_ = nullptr;
  }
  node_->connection().on_not_leader(session->generation, refusal.field);
}

void remote_worker::give_up() {
  registered_callback first;
  {
    const lock_type lock(mutex_);
    is_ended_ = true;
    link_session_ = nullptr;
    first.swap(on_first_);
  }
  if (first) first(displaced);
  serve_claim();
}

bool remote_worker::is_over() const {
  const lock_type lock(mutex_);
  return is_ended_;
}

void remote_worker::on_push(const caf::message& content) {
  if (content.match_elements<v1::AssignTasks>()) return on_assign(content.get_as<v1::AssignTasks>(0));
  if (content.match_elements<v1::CancelAssignments>()) {
    {
      lock_type lock(mutex_);
      for (const auto& task : content.get_as<v1::CancelAssignments>(0).tasks()) cancel(lock, task);
    }
    return serve_claim();
  }
  if (content.match_elements<v1::DrainNotice>()) {
    {
      lock_type lock(mutex_);
      set_draining(lock, !content.get_as<v1::DrainNotice>(0).undrain());
    }
    return serve_claim();
  }
  if (content.match_elements<v1::SessionEnded>()) give_up();
}

void remote_worker::on_assign(const v1::AssignTasks& message) {
  {
    const lock_type lock(mutex_);
    for (const auto& assignment : message.assignments()) {
      // Of an older session: the node has queued it again. A newer one is that of a registration not answered yet.
      if (assignment.session() < session_ || is_ended_) continue;
      const key id{assignment.task_id(), assignment.attempt()};
      const auto [at, is_new] = held_.try_emplace(id);
      if (!is_new) continue;
      at->second.assignment = assignment;
      fresh_.push_back(id);
    }
  }
  serve_claim();
}

void remote_worker::set_draining(lock_type&, bool is_draining) {
  is_drain_news_ = is_drain_news_ || is_draining != is_draining_;
  is_draining_ = is_draining;
}

/// A task that the worker never got takes no slot there: its end is reported for it.
void remote_worker::cancel(lock_type&, const v1::TaskAttempt& which) {
  const auto found = held_.find({which.task_id(), which.attempt()});
  if (found == held_.end()) return;
  if (found->second.is_delivered) {
    found->second.is_canceled = true;
    return;
  }
  std::erase(fresh_, found->first);
  held_.erase(found);
  v1::TaskReport ended;
  ended.set_task_id(which.task_id());
  ended.set_attempt(which.attempt());
  ended.mutable_canceled();
  node_->timers().after(milliseconds{0}, [weak = weak_from_this(), ended] {
    if (const auto self = weak.lock()) self->report({ended}, 0, [](const result<v1::ReportTasksResponse>&) {});
  });
}

/// What the worker does not name it never got, or has stopped.
void remote_worker::compare(lock_type&, const held_list& held) {
  std::set<key> named;
  for (const auto& one : held) named.emplace(one.task_id(), one.attempt());
  for (auto at = held_.begin(); at != held_.end();) {
    held_task& task = at->second;
    if (!task.is_delivered || named.contains(at->first)) {
      ++at;
    } else if (task.is_canceled || !task.assignment.has_spec()) {
      at = held_.erase(at);
    } else {
      task.is_delivered = false;
      fresh_.push_back(at->first);
      ++at;
    }
  }
}

work remote_worker::take_work(lock_type&, std::size_t tasks_max) {
  work taken;
  taken.is_draining = is_draining_;
  is_drain_news_ = false;
  const auto now = steady_clock::now();
  for (auto& [id, task] : held_) {
    if (!task.is_canceled || now - task.told_at < tell_again_after) continue;
    task.told_at = now;
    taken.canceled.push_back(describe(id.first, id.second));
  }
  while (!fresh_.empty() && taken.tasks.size() < tasks_max) {
    held_task& task = held_.at(fresh_.front());
    fresh_.pop_front();
    task.is_delivered = true;
    taken.tasks.push_back(task.assignment);
  }
  return taken;
}

std::uint64_t remote_worker::claim(const std::optional<held_list>& held, std::size_t tasks_max, milliseconds wait,
                                   work_callback done) {
  std::optional<waiting_claim> before;
  std::uint64_t number = 0;
  {
    lock_type lock(mutex_);
    heard_ = steady_clock::now();
    before.swap(claim_);
    if (held) compare(lock, *held);
    const auto is_canceled = [](const auto& one) { return one.second.is_canceled; };
    if (std::any_of(held_.begin(), held_.end(), is_canceled)) wait = std::min(wait, tell_again_after);
    number = ++claims_;
    claim_ = waiting_claim{std::move(done), tasks_max, number};
  }
  if (before) before->done({});
  serve_claim();
  node_->timers().after(wait, [weak = weak_from_this(), number] {
    const auto self = weak.lock();
    if (!self) return;
    std::optional<waiting_claim> over;
    work taken;
    {
      lock_type lock(self->mutex_);
      if (!self->claim_ || self->claim_->number != number) return;
      over.swap(self->claim_);
      self->heard_ = steady_clock::now();
      taken = self->take_work(lock, over->tasks_max);
    }
    over->done(std::move(taken));
  });
  return number;
}

void remote_worker::forget_claim(std::uint64_t number) {
  const lock_type lock(mutex_);
  if (!claim_ || claim_->number != number) return;
  claim_.reset();
  heard_ = steady_clock::now();  // until now the connection was there
}

void remote_worker::serve_claim() {
  std::optional<waiting_claim> served;
  work taken;
  {
    lock_type lock(mutex_);
    if (!claim_) return;
    const bool has_news = is_drain_news_ || is_ended_;
    taken = take_work(lock, claim_->tasks_max);
    if (taken.tasks.empty() && taken.canceled.empty() && !has_news) return;
    served.swap(claim_);
    heard_ = steady_clock::now();
  }
  served->done(std::move(taken));
}

work remote_worker::beat(const std::optional<held_list>& held) {
  lock_type lock(mutex_);
  heard_ = steady_clock::now();
  if (held) compare(lock, *held);
  return take_work(lock, 0);
}

void remote_worker::report(std::vector<v1::TaskReport> reports, std::uint32_t prefetch, report_callback done) {
  v1::ReportTasksRequest request;
  link_session_ptr session;
  {
    const lock_type lock(mutex_);
    heard_ = steady_clock::now();
    session = link_session_;
    request.set_worker_id(worker_id_);
    request.set_session(session_);
  }
  if (!session) return done(is_over() ? session_over : no_leader);
  for (const auto& one : reports) *request.add_reports() = one;
  request.set_prefetch(prefetch);
  const auto sent = requester_->request(session->directory.dispatcher, caf::make_message(std::move(request)),
                                        steady_clock::now() + request_timeout,
                                        [weak = weak_from_this(), session, reports = std::move(reports),
                                         done = std::move(done)](result<caf::message> reply) {
                                          auto answer = channel::extract<v1::ReportTasksResponse>(std::move(reply));
                                          if (const auto self = weak.lock()) {
                                            if (answer)
                                              self->settle(reports, *answer);
                                            else if (answer.failure().code == errc::not_leader)
                                              self->leave_follower(session, answer.failure());
                                            else if (answer.failure().code == errc::failed_precondition)
                                              self->give_up();
                                          }
                                          if (!answer && answer.failure().code == errc::failed_precondition)
                                            return done(session_over);
                                          done(std::move(answer));
                                        });
  if (node_->connection().current() != session)
    requester_->fail(sent, {errc::unavailable, "the connection was lost", {}});
}

void remote_worker::settle(const std::vector<v1::TaskReport>& reports, const v1::ReportTasksResponse& response) {
  const lock_type lock(mutex_);
  for (int i = 0; i < response.items_size() && i < static_cast<int>(reports.size()); ++i) {
    const auto& report = reports[static_cast<std::size_t>(i)];
    const auto code = static_cast<errc>(response.items(i).status().code());
    const bool is_for_now = code == errc::resource_exhausted || code == errc::unavailable || code == errc::not_leader;
    if (is_end(report) && !is_for_now && code != errc::invalid_argument)
      held_.erase({report.task_id(), report.attempt()});
  }
}

void remote_worker::drain() {
  link_session_ptr session;
  v1::DrainWorkerRequest request;
  {
    lock_type lock(mutex_);
    heard_ = steady_clock::now();
    set_draining(lock, true);
    session = link_session_;
    request.set_worker_id(worker_id_);
  }
  if (session)
    requester_->request(session->directory.worker_registry, caf::make_message(std::move(request)),
                        steady_clock::now() + request_timeout, [](const result<caf::message>&) {});
  serve_claim();
}

void remote_worker::end() {
  link_session_ptr session;
  v1::DeregisterWorkerRequest request;
  {
    const lock_type lock(mutex_);
    is_ended_ = true;
    session = std::exchange(link_session_, nullptr);
    request.set_worker_id(worker_id_);
    request.set_session(session_);
  }
  if (session)
    requester_->request(session->directory.worker_registry, caf::make_message(std::move(request)),
                        steady_clock::now() + request_timeout, [](const result<caf::message>&) {});
  serve_claim();
}

milliseconds remote_worker::silence() const {
  const lock_type lock(mutex_);
  if (claim_ || on_first_) return milliseconds{0};  // it waits for our answer
  return std::chrono::duration_cast<milliseconds>(steady_clock::now() - heard_);
}

milliseconds remote_worker::grace() const {
  const lock_type lock(mutex_);
  return grace_;
}

}  // namespace hive::gateway
