#include "actors/workers/worker_registry.hpp"

#include <algorithm>
#include <cstdlib>
#include <iterator>
#include <set>
#include <utility>

#include <caf/actor_cast.hpp>
#include <caf/send.hpp>

#include "actors/front/front_actor.hpp"
#include "actors/front/ledger_facade.hpp"
#include "actors/workers/registration.hpp"
#include "base/utf8.hpp"
#include "core/listing/scope_view.hpp"
#include "core/queries/queries.hpp"
#include "core/queries/version_queries.hpp"
#include "core/records/abandoned_rows.hpp"
#include "core/tables/keys.hpp"
#include "core/workers/attempts_max.hpp"

namespace hive {
namespace {

using lease = std::pair<task_id, attempt>;

/// The leases of a worker.
std::set<lease> leases_of(const core::table_reader& tables, worker_id worker) {
  std::vector<std::uint64_t> tasks;
  tables.scan(core::table::lease, core::key().u64(worker.value), [&](std::string_view at, std::string_view) {
    if (core::read_u64(at, 0) != worker.value) return false;
    tasks.push_back(core::read_u64(at, 8));
    return true;
  });
  std::set<lease> leases;
  v1::TaskStatus status;
  for (const std::uint64_t task : tasks) {
    const auto stored = tables.get(core::table::task_status, core::key().u64(task));
    if (stored && status.ParseFromArray(stored->data(), static_cast<int>(stored->size())))
      leases.insert({{task}, {status.attempt()}});
  }
  return leases;
}

/// The session that a command has just changed, or null if that is over. The writer answers the registrations of an
/// entry first, so the worker may already have its next session.
live_worker* changed_session(worker_registry_state& state, const v1::Outcome& outcome) {
  const auto found = state.workers.find({outcome.worker().id()});
  if (outcome.is_remembered() || found == state.workers.end()) return nullptr;
  return found->second.session.value <= outcome.worker().session() ? &found->second : nullptr;
}

/// Sends one command that ends work. If it succeeds, `respond` makes the response of its outcome, in this actor.
template <class Response, class Respond>
caf::result<Response> change_workers(worker_registry_state& state, ledger_request_ptr work, std::uint64_t bytes,
                                     Respond respond) {
  if (auto admitted = admit(*state.context, *work, bytes, /*is_ending_work=*/true); !admitted)
    return refuse(*state.context, worker_registry_state::name, admitted.failure());
  auto promise = state.self->make_response_promise<Response>();
  when_answered(
      state.self, state.self->request(state.writer, caf::infinite, std::move(work)),
      [promise, respond](ledger_reply_ptr& reply) mutable {
        const v1::Outcome& outcome = reply->outcomes.front();
        if (is_ok(outcome.status())) {
          promise.deliver(respond(outcome));
        } else {
          promise.deliver(make_error(to_error(outcome.status())));
        }
      },
      [promise](caf::error& failure) mutable { promise.deliver(std::move(failure)); });
  return promise;
}

}  // namespace

caf::result<v1::RegisterWorkerResponse> worker_registry_state::serve(v1::RegisterWorkerRequest& request) {
  if (auto checked = prepare_registration(*context, request); !checked)
    return refuse(*context, name, checked.failure());
  auto work = change_asked_by({self, *context, request});
  auto& command = *work->commands.front().mutable_register_worker();
  const bool is_relayed = request.is_executor() && !request.on_behalf_of().empty();
  const std::uint64_t bytes = request.ByteSizeLong();
  command.mutable_spec()->Swap(request.mutable_spec());
  command.mutable_running()->Swap(request.mutable_running());
  if (request.is_executor()) {
    work->session_actor = self->current_sender();
    work->call.reset();  // the session belongs to this sender, so an earlier answer is of no use
  }
  if (request.is_executor() && !work->session_actor) {
    return refuse(*context, name, {errc::invalid_argument, "an executor must register from its actor", "is_executor"});
  }
  if (auto admitted = admit(*context, *work, bytes, true); !admitted) {
    return refuse(*context, name, admitted.failure());
  }
  work->respond = [shared = context, me = caf::actor_cast<caf::actor>(self->address()), actor = work->session_actor,
                   is_relayed](std::vector<v1::Outcome>&& outcomes) {
    v1::Outcome& outcome = outcomes.front();
    if (!is_ok(outcome.status())) return caf::make_message(make_error(to_error(outcome.status())));
    outcome.mutable_worker()->set_is_connected(actor != nullptr);
    // Sent before the answer, so that the worker's first heartbeat finds its session.
    const session_opened opened{outcome.worker(), actor, is_relayed};
    if (!outcome.is_remembered()) caf::anon_send(me, session_opened_ptr(std::make_shared<session_opened>(opened)));
    return caf::make_message(describe_registration(*shared, std::move(outcome)));
  };
  return delegate_to<v1::RegisterWorkerResponse>(self, writer, std::move(work));
}

void worker_registry_state::on_opened(const session_opened& opened) {
  const worker_id worker{opened.worker.id()};
  if (const auto before = workers.find(worker); before != workers.end() && before->second.actor) {
    const auto older = before->second.actor;
    self->demonitor(caf::actor_cast<caf::actor_addr>(older));
    by_actor.erase(caf::actor_cast<caf::actor_addr>(older));
    if (older != opened.actor) {
      v1::SessionEnded ended;
      ended.set_why("a newer session of this worker was opened; are two processes using the same worker name?");
      config::logger(name)->warn("a connected worker is replaced by a newer session worker={} name=\"{}\" session={}",
                                 to_string(worker), opened.worker.spec().name(), opened.worker.session());
      self->send(caf::actor_cast<worker_session_actor>(older), std::move(ended));
    }
  }
  live_worker live;
  live.session = {opened.worker.session()};
  live.actor = opened.actor;
  live.state = opened.worker.state();
  live.is_executor = opened.actor != nullptr;
  live.attempts_max = core::held_attempts_max(opened.worker.spec(), context->limits);
  live.is_relayed = opened.is_relayed;
  live.grace = grace_of(*context, opened.worker.spec());
  live.last_heartbeat_unix_ms = context->now_unix_ms();
  live.expires_at = self->clock().now() + live.silence_max();
  workers[worker] = live;
  if (live.actor) {
    by_actor[caf::actor_cast<caf::actor_addr>(live.actor)] = worker;
    self->monitor(caf::actor_cast<caf::actor>(live.actor));
  }
  config::logger(name)->info("worker registered worker={} name=\"{}\" session={} slots={}", to_string(worker),
                             opened.worker.spec().name(), opened.worker.session(), opened.worker.spec().slots());
}

void worker_registry_state::disconnect(worker_id worker, live_worker& live) {
  if (!live.actor) return;
  self->demonitor(caf::actor_cast<caf::actor_addr>(live.actor));
  by_actor.erase(caf::actor_cast<caf::actor_addr>(live.actor));
  live.actor = nullptr;
  context->sessions->close(worker, live.session);
  self->send(writer, session_closed{worker, live.session});
}

void worker_registry_state::on_down(const caf::down_msg& down) {
  const auto found = by_actor.find(down.source);
  if (found == by_actor.end()) return;
  const worker_id worker = found->second;
  auto& live = workers.at(worker);
  disconnect(worker, live);
  // Without an error, the relaying node has ended the session itself, so that node is not the silent one.
  if (!down.reason) live.is_relayed = false;
  live.expires_at = self->clock().now() + live.silence_max();
  config::logger(name)->info("connection of a worker is gone worker={} session={}", to_string(worker),
                             live.session.value);
}

caf::error worker_registry_state::session_over(std::uint64_t worker, std::uint64_t session) {
  v1::SessionEnded ended;
  ended.set_why("session " + std::to_string(session) + " of " + to_string(worker_id{worker}) +
                " has ended: register again");
  const error failure{errc::failed_precondition, ended.why(), "session"};
  if (const auto& sender = self->current_sender(); sender && session != 0) {
    self->send(caf::actor_cast<worker_session_actor>(sender), std::move(ended));
  }
  return refuse(*context, name, failure);
}

caf::result<v1::HeartbeatResponse> worker_registry_state::serve(v1::HeartbeatRequest& request) {
  const auto found = workers.find({request.worker_id()});
  if (found == workers.end()) {
    auto stored = core::get_worker(*context->store->read(), {request.worker_id()});
    if (!stored) return refuse(*context, name, stored.failure());
    return session_over(request.worker_id(), request.session());
  }
  auto& live = found->second;
  const bool is_other = request.session() != 0 && request.session() != live.session.value;
  const bool must_register = live.is_executor && !live.actor;
  if (is_other || must_register || (live.is_restored && request.session() != 0)) {
    return session_over(request.worker_id(), request.session());
  }
  if (static_cast<std::uint32_t>(request.running_size()) > std::max(live.attempts_max, context->limits.slots_max)) {
    return refuse(*context, name,
                  {errc::invalid_argument, "lists more tasks than the maximum number of slots", "running"});
  }
  if (static_cast<std::uint32_t>(request.hung_size()) > context->limits.slots_max) {
    const std::string most = std::to_string(context->limits.slots_max);
    return refuse(*context, name, {errc::invalid_argument, "has more than " + most + " entries", "hung"});
  }
  live.is_restored = false;
  live.last_heartbeat_unix_ms = context->now_unix_ms();
  if (request.wall_unix_ms() != 0) compare_clocks({request.worker_id()}, live, request.wall_unix_ms());
  live.expires_at = self->clock().now() + live.silence_max();
  v1::HeartbeatResponse response;
  response.set_state(live.state);
  reconcile({request.worker_id()}, live, request, response);
  // A heartbeat without a number was sent by hand, and knows nothing of the worker's handlers.
  if (live.actor && request.number() != 0) note_health({request.worker_id()}, live, request);
  return response;
}

void worker_registry_state::note_health(worker_id worker, live_worker& live, const v1::HeartbeatRequest& request) {
  worker_health health;
  health.is_blocked = request.is_blocked();
  for (const v1::HungHandler& one : request.hung()) {
    const lease id{{one.task_id()}, {one.attempt()}};
    if (!one.step().empty()) {
      health.hung_steps.emplace(id.first, id.second, cut_utf8(one.step(), context->limits.name_bytes_max));
    } else if (!one.keeps_slot()) {
      health.slotless.insert(id);
    }
  }
  if (live.health == health) return;
  auto work = std::make_shared<ledger_request>();
  work->health = {worker, live.session, health == worker_health{} ? nullptr : std::make_shared<worker_health>(health)};
  live.health = std::move(health);
  when_answered(
      self, self->request(writer, caf::infinite, std::move(work)), [](ledger_reply_ptr&) {},
      [this, worker](caf::error&) {
        if (const auto found = workers.find(worker); found != workers.end()) found->second.health.reset();
      });
}

void worker_registry_state::reconcile(worker_id worker, live_worker& live, const v1::HeartbeatRequest& request,
                                      v1::HeartbeatResponse& response) {
  const auto tables = context->store->read();
  const auto leases = leases_of(*tables, worker);
  std::set<lease> named;
  std::set<lease> working;
  for (const auto& task : request.running()) {
    const lease one{{task.task_id()}, {task.attempt()}};
    named.insert(one);
    if (!task.has_ended()) working.insert(one);
    if (!leases.contains(one)) *response.add_cancel() = task;
  }
  if (!live.actor || request.number() == 0) return;
  std::set<lease> missing;
  std::set_difference(leases.begin(), leases.end(), named.begin(), named.end(), std::inserter(missing, missing.end()));
  if (const auto session = context->sessions->find(worker); session && session->number == live.session) {
    std::set_difference(session->stopping.begin(), session->stopping.end(), working.begin(), working.end(),
                        std::inserter(missing, missing.end()));
  }
  core::for_each_abandoned(*tables, core::abandoned_key(worker), [&](task_id id, const v1::TaskStatus& row) {
    if (const lease one{id, {row.attempt()}}; !working.contains(one)) missing.insert(one);
  });
  std::vector<v1::TaskAttempt> lost;
  std::map<lease, std::uint64_t> unnamed;
  for (const auto& one : missing) {
    const auto before = live.unnamed.find(one);
    const std::uint64_t since = before == live.unnamed.end() ? request.number() : before->second;
    // It is on its way, however slow that is, until the answer to the next heartbeat has arrived, which was sent after
    // it.
    if (request.answered_number() <= since || lost.size() >= context->limits.slots_max) {
      unnamed.emplace(one, since);
      continue;
    }
    auto& task = lost.emplace_back();
    task.set_task_id(one.first.value);
    task.set_attempt(static_cast<std::uint32_t>(one.second.value));
  }
  live.unnamed = std::move(unnamed);
  if (!lost.empty()) reclaim(worker, live.session, lost);
}

void worker_registry_state::reclaim(worker_id worker, session_number session,
                                    const std::vector<v1::TaskAttempt>& tasks) {
  auto work = std::make_shared<ledger_request>();
  auto& command = *work->commands.emplace_back().mutable_reclaim_leases();
  command.set_worker_id(worker.value);
  command.set_session(session.value);
  *command.mutable_tasks() = {tasks.begin(), tasks.end()};
  when_answered(
      self, self->request(writer, caf::infinite, std::move(work)),
      [worker](ledger_reply_ptr& reply) {
        const auto& outcome = reply->outcomes.front();
        if (is_ok(outcome.status()) && outcome.count() > 0)
          config::logger(name)->warn(
              "tasks were leased to a worker that does not have them worker={} tasks_requeued={}", to_string(worker),
              outcome.count());
      },
      [worker](caf::error& failure) {
        config::logger(name)->warn("cannot take back leases worker={}: {}", to_string(worker),
                                   to_string(to_error(failure)));
      });
}

caf::result<v1::DrainWorkerResponse> worker_registry_state::serve(v1::DrainWorkerRequest& request) {
  auto work = change_asked_by({self, *context, request});
  work->commands.front().set_expected_revision(request.expected_revision());
  auto& command = *work->commands.front().mutable_drain_worker();
  command.set_worker_id(request.worker_id());
  command.set_undrain(request.undrain());
  const auto respond = [this, undrain = request.undrain()](const v1::Outcome& outcome) {
    v1::DrainWorkerResponse response;
    response.set_state(undrain ? v1::WORKER_STATE_ACTIVE : v1::WORKER_STATE_DRAINING);
    if (live_worker* const live = changed_session(*this, outcome)) {
      live->state = response.state();
      v1::DrainNotice notice;
      notice.set_undrain(undrain);
      if (live->actor) self->send(caf::actor_cast<worker_session_actor>(live->actor), std::move(notice));
    }
    return response;
  };
  return change_workers<v1::DrainWorkerResponse>(*this, std::move(work), request.ByteSizeLong(), respond);
}

caf::result<v1::DeregisterWorkerResponse> worker_registry_state::serve(v1::DeregisterWorkerRequest& request) {
  auto work = change_asked_by({self, *context, request});
  work->commands.front().set_expected_revision(request.expected_revision());
  auto& command = *work->commands.front().mutable_end_worker();
  command.set_worker_id(request.worker_id());
  command.set_session(request.session());
  command.set_blocker_task_id(request.blocker_task_id());
  const auto respond = [this, worker = worker_id{request.worker_id()}](const v1::Outcome& outcome) {
    if (changed_session(*this, outcome) != nullptr) forget(worker, {});
    v1::DeregisterWorkerResponse response;
    response.set_tasks_requeued(outcome.count());
    return response;
  };
  return change_workers<v1::DeregisterWorkerResponse>(*this, std::move(work), request.ByteSizeLong(), respond);
}

void worker_registry_state::forget(worker_id worker, const std::string& why) {
  const auto found = workers.find(worker);
  if (found == workers.end()) return;
  if (found->second.actor && !why.empty()) {
    v1::SessionEnded ended;
    ended.set_why(why);
    self->send(caf::actor_cast<worker_session_actor>(found->second.actor), std::move(ended));
  }
  disconnect(worker, found->second);
  workers.erase(found);
}

void worker_registry_state::compare_clocks(worker_id worker, live_worker& live, std::int64_t wall_unix_ms) const {
  const auto is_far = [](std::int64_t skew_ms) { return std::abs(skew_ms) > core::log_clock::far_ms; };
  const bool was_far = is_far(std::exchange(live.clock_skew_ms, wall_unix_ms - live.last_heartbeat_unix_ms));
  if (is_far(live.clock_skew_ms) && !was_far)
    config::logger(name)->warn("the clock of a worker differs from this node's ahead_s={:.1f} worker={}",
                               static_cast<double>(live.clock_skew_ms) / 1000.0, to_string(worker));
}

void worker_registry_state::overlay(v1::Worker& worker) const {
  const auto found = workers.find({worker.id()});
  if (found == workers.end()) return;
  context->sessions->add_health(worker);
  // No leases any more, but slots that nobody else gets.
  const auto stopping = static_cast<std::uint32_t>(worker.hung_size());
  worker.set_slots_used(std::min(worker.spec().slots(), worker.slots_used() + stopping));
  worker.set_last_heartbeat_unix_ms(found->second.last_heartbeat_unix_ms);
  worker.set_is_connected(found->second.actor != nullptr);
  worker.set_clock_skew_ms(found->second.clock_skew_ms);
}

caf::result<v1::ListWorkersResponse> worker_registry_state::serve(v1::ListWorkersRequest& request) {
  const auto snapshot = context->store->read();
  auto response = core::list_workers(*snapshot, request);
  if (!response) return make_error(response.failure());
  for (auto& worker : *response->mutable_workers()) overlay(worker);
  return std::move(*response);
}

caf::result<v1::GetWorkerResponse> worker_registry_state::serve(v1::GetWorkerRequest& request) {
  const auto snapshot = context->store->read();
  auto worker = request.worker_id() != 0 ? core::get_worker(*snapshot, {request.worker_id()})
                                         : core::get_worker_by_name(*snapshot, request.name());
  if (!worker) return make_error(worker.failure());
  const v1::Caller& caller = request.caller();
  if (const auto denied = caller.has_scope() ? core::check_own_worker(*snapshot, caller, worker->id()) : std::nullopt)
    return refuse(*context, name, *denied);
  overlay(*worker);
  v1::GetWorkerResponse response;
  response.mutable_worker()->Swap(&*worker);
  return response;
}

caf::result<v1::ListWorkerVersionsResponse> worker_registry_state::serve(v1::ListWorkerVersionsRequest& /*request*/) {
  return core::list_worker_versions(*context->store->read());
}

caf::result<v1::DrainVersionResponse> worker_registry_state::serve(v1::DrainVersionRequest& request) {
  auto work = change_asked_by({self, *context, request});
  auto& command = *work->commands.front().mutable_drain_version();
  command.set_version(request.version());
  command.set_undrain(request.undrain());
  const auto respond = [this](const v1::Outcome& outcome) {
    v1::DrainVersionResponse response;
    *response.mutable_version() = outcome.worker_version();
    core::count_version_workers(*context->store->read(), *response.mutable_version());
    return response;
  };
  return change_workers<v1::DrainVersionResponse>(*this, std::move(work), request.ByteSizeLong(), respond);
}

void worker_registry_state::on_leadership(leadership_changed changed) {
  if (changed.is_leader) {
    workers.clear();
    last_tick = self->clock().now();
    is_restore_due = true;
    return restore();
  }
  is_restore_due = false;
  while (!workers.empty()) forget(workers.begin()->first, "this node is no longer the leader");
}

worker_registry_service::behavior_type worker_registry(
    worker_registry_service::stateful_pointer<worker_registry_state> self, service_context_ptr context,
    ledger_actor writer) {
  auto& state = self->state;
  state.self = self;
  state.context = std::move(context);
  state.writer = std::move(writer);
  state.last_tick = self->clock().now();
  if (!state.context->cluster) state.restore();
  self->set_down_handler(guarded(self, [&state](caf::scheduled_actor*, caf::down_msg& down) { state.on_down(down); }));
  self->delayed_send(self, state.tick_interval(), caf::tick_atom::value);
  return serve_operations<worker_registry_actor>(
      state, guarded(self, [&state](const session_opened_ptr& opened) { state.on_opened(*opened); }),
      guarded(self, [&state](leadership_changed changed) { state.on_leadership(changed); }),
      guarded(self, [&state](caf::tick_atom) { state.on_tick(); }));
}

}  // namespace hive
