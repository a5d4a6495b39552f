#include "http_api/workers/remote_worker.hpp"

#include <algorithm>
#include <set>

#include <spdlog/logger.h>
#include <caf/make_message.hpp>

#include "base/trace_context.hpp"
#include "client/network/runtime.hpp"
#include "config/logging.hpp"

namespace hive::gateway {
namespace {

using std::chrono::milliseconds;
using std::chrono::steady_clock;

constexpr milliseconds request_timeout{5'000};
constexpr milliseconds register_pause{100};
constexpr int running_max = 4096;  // what the node takes in one list

bool is_end(const v1::TaskReport& body) {
  return body.has_completed() || body.has_failed() || body.has_canceled() || body.has_returned();
}

/// The same registration will be refused again.
bool is_refused_for_good(const error& refusal) {
  const errc code = refusal.code;
  if (code == errc::resource_exhausted) return refusal.field == "quota";  // otherwise the node is only busy or full
  return code == errc::invalid_argument || code == errc::permission_denied || code == errc::already_exists;
}

/// The span of the attempt, as the node will export it.
void add_trace_parent(v1::TaskAssignment& assignment) {
  auto trace = parse_trace_parent(assignment.spec().trace_parent());
  if (!trace) return;
  trace->span_id = span_id_of(trace->trace_id, assignment.task_id(), assignment.attempt(), span_part::run);
  assignment.set_trace_parent(to_trace_parent(*trace));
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
    lock_type lock(mutex_);
    link_session_ = nullptr;
    start_waiting_for_leader(lock);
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
    lock_type lock(mutex_);
    if (is_registering_ || link_session_ || is_ended_) return;
    start_waiting_for_leader(lock);
    is_registering_ = true;
    number = ++registration_;
    // The worker may have moved to another node while this one was frozen or cut off. Registering then would displace
    // the new session, with a stale list of tasks.
    request.set_continues_session(session_);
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
    if (reply.failure().field == "continues_session") return give_up();
    if (!is_refused_for_good(reply.failure())) return register_after(register_pause);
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
    unanswered_since_.reset();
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
    lock_type lock(mutex_);
    if (registration != registration_ || is_ended_) return;
    start_waiting_for_leader(lock);
    if (!link_session_) return;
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
                          self->unanswered_since_.reset();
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

void remote_worker::start_waiting_for_leader(lock_type&) {
  if (!unanswered_since_) unanswered_since_ = steady_clock::now();
}

bool remote_worker::is_cut_off() const {
  const lock_type lock(mutex_);
  return unanswered_since_ && steady_clock::now() - *unanswered_since_ > grace_ / 4;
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
      add_trace_parent(at->second.assignment);
      fresh_.push_back(id);
    }
  }
  serve_claim();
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
