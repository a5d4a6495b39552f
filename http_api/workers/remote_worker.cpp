// The side of remote_worker that faces the node.
#include "http_api/workers/remote_worker.hpp"
#include "base/call_id.hpp"

#include <algorithm>
#include <set>

#include <spdlog/logger.h>

#include "base/trace_context.hpp"
#include "client/network/runtime.hpp"
#include "config/logging.hpp"
#include "http_api/workers/report_parts.hpp"

namespace hive::gateway {
namespace {

using std::chrono::milliseconds;
using std::chrono::steady_clock;

constexpr milliseconds request_timeout{5'000};
constexpr milliseconds register_pause{100};
constexpr int running_max = 4096;  // what the node takes in one list

bool is_end(const v1::TaskReport& body) {
  return !body.has_started() && !body.has_progress() && !body.has_log() && !body.has_record() && !body.has_emit();
}

/// Whether the worker will hold the task although it has reported the end, and report again.
bool needs_another_end(const v1::Status& answer) {
  const auto code = static_cast<errc>(answer.code());
  return code == errc::resource_exhausted || code == errc::unavailable || code == errc::not_leader ||
         code == errc::invalid_argument;
}

/// Whether the worker must see this refusal of its registration. Others are retried here.
bool is_for_worker(const error& refusal) {
  const errc code = refusal.code;
  if (refusal.field == call_id_header || refusal.field == "spec.version" || refusal.field.starts_with("spec.workflows"))
    return true;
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
const error no_leader{
    errc::unavailable, "the worker is not registered at the moment, because the cluster has no leader", {}};

}  // namespace

remote_worker::remote_worker(std::shared_ptr<channel> node, v1::RegisterWorkerRequest request,
                             std::function<void()> on_over, marker_policy markers)
    : node_(std::move(node)),
      registration_(std::move(request)),
      on_over_(std::move(on_over)),
      markers_(std::move(markers)) {
  for (const auto& one : registration_.running()) held_[{one.task_id(), one.attempt()}].is_delivered = true;
  registration_.clear_running();
  registration_.set_is_executor(true);
  registration_.mutable_call_identity()->set_sent_unix_ms(node_->connection().log_time().now_unix_ms());
}

std::function<void()> remote_worker::posting(std::function<void()> step) {
  return [weak = weak_from_this(), shared = node_->connection().shared_ptr(), step = std::move(step)] {
    shared->post([weak, step] {
      if (const auto self = weak.lock(); self && self->on_over_) step();
    });
  };
}

template <class Response, class Request>
void remote_worker::ask(caf::strong_actor_ptr node_directory::*to, Request request, callback<Response> done) {
  if (registration_.has_caller()) *request.mutable_caller() = registration_.caller();
  auto on_reply = [self = shared_from_this(), link = link_,
                   done = std::move(done)](result<caf::message> reply) mutable {
    // Timeouts arrive on another thread.
    self->node_->connection().shared().post([self, link, done = std::move(done), reply = std::move(reply)]() mutable {
      if (!reply && reply.failure().code == errc::not_leader)
        self->node_->connection().on_not_leader(link->generation, reply.failure().field);
      done(channel::extract<Response>(std::move(reply)));
    });
  };
  requester_->request(link_->directory.*to, pack_message(std::make_unique<Request>(std::move(request))),
                      steady_clock::now() + request_timeout, std::move(on_reply));
}

void remote_worker::start(callback<v1::RegisterWorkerResponse> done) {
  on_first_ = std::move(done);
  requester_.emplace(node_->connection().shared_ptr(), [weak = weak_from_this()](caf::message content) {
    // Queued like the responses, so that it stays in order with them.
    if (const auto self = weak.lock())
      self->posting(
          [raw = self.get(), kept = std::make_shared<caf::message>(std::move(content))] { raw->on_push(*kept); })();
  });
  node_->connection().observe(weak_from_this());
  tick();
}

void remote_worker::on_link_up(const link_session_ptr&) {
  posting([this] { follow_link(); })();
}

void remote_worker::on_link_down(const error&) { on_link_up(nullptr); }

void remote_worker::tick(steady_clock::duration lateness) {
  // While this thread was busy or starved, the worker's next request may have waited unread.
  silence_->discount(lateness);
  const auto silence = silence_->silence();
  if (on_first_ && silence > request_timeout) return end(no_leader);
  const bool is_overdue = !on_first_ && !claim_ && silence > grace_;
  // The session ends at a second look, when this thread has had time to read a request that is already waiting.
  if (std::exchange(was_overdue_, is_overdue) && is_overdue && lateness < register_pause) {
    config::logger("worker")->warn("the session of a silent HTTP worker has ended name=\"{}\" grace_ms={}",
                                   registration_.spec().name(), grace_.count());
    return end();
  }
  follow_link();
  if (stage_ == stage::registered) send_heartbeat();
  auto pause = stage_ == stage::registered ? heartbeat_interval_ : std::min(register_pause, heartbeat_interval_);
  // Look again as soon as the worker can have been silent for too long.
  const auto left = claim_ || on_first_ ? grace_ : grace_ - std::chrono::duration_cast<milliseconds>(silence);
  pause = std::min(pause, std::max(left, register_pause));
  const auto due = steady_clock::now() + pause;
  node_->timers().at(due, posting([this, due] { tick(steady_clock::now() - due); }));
}

void remote_worker::follow_link() {
  if (auto current = node_->connection().current(); current != link_) {
    link_ = std::move(current);
    stage_ = stage::unregistered;
    requester_->fail_all({errc::unavailable, "the connection to the leader was lost", {}});
  }
  if (stage_ != stage::unregistered) return;
  if (!unanswered_since_) unanswered_since_ = steady_clock::now();
  if (link_) send_registration();
}

void remote_worker::list_held(held_list& list) const {
  for (const auto& [id, task] : held_) {
    if (list.size() < running_max) *list.Add() = describe(id);
  }
}

void remote_worker::send_registration() {
  stage_ = stage::registering;
  v1::RegisterWorkerRequest request = registration_;
  // The worker may have moved to another node while this one was frozen or cut off. Registering then would displace
  // the new session, with a stale list of tasks.
  request.set_continues_session(session_);
  list_held(*request.mutable_running());
  ask<v1::RegisterWorkerResponse>(&node_directory::worker_registry, std::move(request),
                                  [this, link = link_](const auto& reply) {
                                    // Even a late answer tells the session that the next registration continues.
                                    if (link == link_) stage_ = reply ? stage::registered : stage::unregistered;
                                    if (on_over_) on_registered(reply);
                                  });
}

void remote_worker::on_registered(const result<v1::RegisterWorkerResponse>& reply) {
  if (!reply && reply.failure().field == "continues_session") return end();
  if (!reply && is_for_worker(reply.failure())) return end(reply.failure());
  if (!reply) return;
  unanswered_since_.reset();
  worker_id_ = reply->worker().id();
  session_ = reply->worker().session();
  registration_.clear_call_identity();  // from now on, continues_session tells a late registration
  heartbeat_interval_ = milliseconds(std::clamp<std::int64_t>(reply->heartbeat_interval_ms(), 10, 60'000));
  grace_ = milliseconds(std::max<std::int64_t>(reply->grace_ms(), 100));
  if (reply->worker().state() == v1::WORKER_STATE_DRAINING) set_draining(true);
  std::set<key> lost;
  for (const auto& [id, task] : held_) {
    if (task.assignment.session() != session_) lost.insert(id);
  }
  for (const auto& task : reply->kept()) lost.erase({task.task_id(), task.attempt()});
  for (const key& id : lost) {
    held_task& task = held_.at(id);
    task.is_lost = true;
    return_repeated_lease(id, task);
    cancel(id, /*is_ended=*/true);
  }
  // A new leader knows nothing of the worker's hung handlers.
  if (stage_ == stage::registered && (is_blocked_ || !hung_.empty())) send_heartbeat();
  return_unsent();
  if (const auto first = std::exchange(on_first_, nullptr)) {
    silence_->note_heard();
    first(reply);
  }
  serve_claim();
}

/// A node that was restored from a backup can lease an attempt with the same number as one that the worker has lost
/// and is still stopping. Reports cannot tell the two apart, so the task goes back and gets the next number.
void remote_worker::return_repeated_lease(const key& id, held_task& task) {
  if (stage_ != stage::registered || !task.is_lost || !std::exchange(task.is_leased_again, false)) return;
  v1::ReportTasksRequest request;
  request.set_worker_id(worker_id_);
  request.set_session(session_);
  v1::TaskReport& returned = *request.add_reports();
  returned.set_task_id(id.first);
  returned.set_attempt(id.second);
  returned.mutable_returned()->set_why("the worker still had an earlier run with this attempt number");
  returned.mutable_returned()->set_is_untouched(true);
  ask<v1::ReportTasksResponse>(&node_directory::dispatcher, std::move(request), [](const auto&) {});
}

void remote_worker::send_heartbeat() {
  if (!unanswered_since_) unanswered_since_ = steady_clock::now();
  v1::HeartbeatRequest request;
  request.set_worker_id(worker_id_);
  request.set_session(session_);
  request.set_number(++heartbeat_number_);
  request.set_answered_number(heartbeat_answered_);
  list_held(*request.mutable_running());
  *request.mutable_hung() = hung_;
  request.set_is_blocked(is_blocked_);
  ask<v1::HeartbeatResponse>(
      &node_directory::worker_registry, std::move(request), [this, number = heartbeat_number_](const auto& reply) {
        if (!reply) {
          const errc code = reply.failure().code;
          if (code == errc::failed_precondition || code == errc::not_found || code == errc::permission_denied) end();
          return;
        }
        unanswered_since_.reset();
        heartbeat_answered_ = std::max(heartbeat_answered_, number);
        for (const auto& task : reply->cancel()) cancel({task.task_id(), task.attempt()}, /*is_ended=*/true);
        serve_claim();
      });
}

bool remote_worker::is_cut_off() const {
  return unanswered_since_ && steady_clock::now() - *unanswered_since_ > grace_ / 4;
}

void remote_worker::on_push(caf::message& content) {
  if (content.match_elements<v1::AssignTasks>()) {
    for (auto& assignment : *content.get_mutable_as<v1::AssignTasks>(0).mutable_assignments()) {
      // Of an older session: the node has queued it again. A newer one is that of a registration not answered yet.
      if (assignment.session() < session_) continue;
      const auto [at, is_new] = held_.try_emplace({assignment.task_id(), assignment.attempt()});
      if (!is_new) {
        at->second.is_leased_again = true;
        return_repeated_lease(at->first, at->second);
        continue;
      }
      add_trace_parent(assignment);
      at->second.assignment = std::move(assignment);
      fresh_.push_back(at->first);
    }
    return_unsent();
  } else if (content.match_elements<v1::CancelAssignments>()) {
    for (const auto& task : content.get_as<v1::CancelAssignments>(0).tasks()) cancel({task.task_id(), task.attempt()});
  } else if (content.match_elements<v1::DrainNotice>()) {
    set_draining(!content.get_as<v1::DrainNotice>(0).undrain());
  } else if (content.match_elements<v1::SessionEnded>()) {
    end();
  }
  serve_claim();
}

void remote_worker::report(v1::ReportTasksRequest request, std::size_t tasks_max, report_callback done) {
  silence_->note_heard();
  if (stage_ != stage::registered) return done(no_leader, {});
  std::vector<std::pair<int, key>> ends;
  for (int i = 0; i < request.reports_size(); ++i) {
    const auto& one = request.reports(i);
    if (is_end(one)) ends.emplace_back(i, key{one.task_id(), one.attempt()});
  }
  if (tasks_max > 0) ++claiming_reports_;
  auto on_reply = [this, ends = std::move(ends), tasks_max, done = std::move(done),
                   hold = take_hold()](const auto& reply) {
    if (tasks_max > 0) --claiming_reports_;
    if (!reply && reply.failure().code == errc::failed_precondition) {
      end();
      return done(session_over, {});
    }
    for (const auto& [item, id] : ends) {
      if (reply && item < reply->items_size() && !needs_another_end(reply->items(item).status())) held_.erase(id);
    }
    work taken = take_tasks(reply ? tasks_max : 0);
    if (!taken.hold) taken.hold = hold;
    // If this answer is lost, the next claim does not list its tasks, and gets them.
    if (!taken.tasks.empty()) answer_claim_within(tell_again_after);
    done(reply, taken);
    if (!fresh_.empty()) serve_claim();
  };
  // `ask` keeps this object alive until the next part is sent.
  const auto send_part = [this](v1::ReportTasksRequest part, reports_callback on_part) {
    if (stage_ != stage::registered) return on_part(no_leader);
    part.set_worker_id(worker_id_);
    part.set_session(session_);
    ask<v1::ReportTasksResponse>(&node_directory::dispatcher, std::move(part), std::move(on_part));
  };
  send_reports_in_parts(std::move(request), send_part, std::move(on_reply));
}

void remote_worker::drain() {
  silence_->note_heard();
  set_draining(true);
  serve_claim();
  if (stage_ != stage::registered) return;
  v1::DrainWorkerRequest request;
  request.set_worker_id(worker_id_);
  ask<v1::DrainWorkerResponse>(&node_directory::worker_registry, std::move(request), [](const auto&) {});
}

void remote_worker::leave(std::uint64_t blocker) {
  v1::DeregisterWorkerRequest request;
  request.set_worker_id(worker_id_);
  request.set_session(session_);
  request.set_blocker_task_id(blocker);
  if (stage_ == stage::registered)
    ask<v1::DeregisterWorkerResponse>(&node_directory::worker_registry, std::move(request), [](const auto&) {});
  end();
}

void remote_worker::end(const error& why) {
  const auto on_over = std::exchange(on_over_, nullptr);
  if (!on_over) return;
  const auto self = shared_from_this();  // on_over drops the owner's reference
  on_over();
  if (const auto first = std::exchange(on_first_, nullptr)) first(why);
  fresh_.clear();
  serve_claim(true);
}

}  // namespace hive::gateway
