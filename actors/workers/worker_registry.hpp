#pragma once

#include <chrono>
#include <map>
#include <optional>

#include <caf/actor_addr.hpp>
#include <caf/actor_clock.hpp>
#include <caf/stateful_actor.hpp>
#include <caf/typed_event_based_actor.hpp>

#include "actors/context/local_messages.hpp"
#include "actors/context/service_context.hpp"
#include "config/repeated_line.hpp"

namespace hive {

/// What the tables do not say of a worker: whether it lives.
struct live_worker {
  session_number session;
  caf::strong_actor_ptr actor;  // null: by hand, disconnected, or not back yet since the node started
  v1::WorkerState state = v1::WORKER_STATE_ACTIVE;
  bool is_executor = false;
  /// Was active before the node started; an executor must register anew.
  bool is_restored = false;
  /// It speaks HTTP, and the node that it is connected to sends its heartbeats.
  bool is_relayed = false;
  /// EndWorker is on its way to the ledger.
  bool is_ending = false;
  std::uint32_t attempts_max = 0;  // that a heartbeat may list, if that is more than limits.slots_max
  std::int64_t last_heartbeat_unix_ms = 0;
  std::chrono::milliseconds grace{0};  // its own, or else the node's
  /// Leases and stopping slots that the worker does not name, and the number of the heartbeat that showed it first.
  std::map<std::pair<task_id, attempt>, std::uint64_t> unnamed;
  std::int64_t clock_skew_ms = 0;  // its wall clock less ours, at its last heartbeat
  caf::actor_clock::time_point expires_at;
  std::optional<worker_health> health{std::in_place};  // as the writer was told; not set if that has failed

  /// How long it may send no heartbeat before it is lost.
  [[nodiscard]] caf::timespan silence_max() const;
};

/// Sessions: registration, heartbeats, drain, and who is lost. A connection that ends, or a heartbeat that stays out
/// for the grace period, leads to EndWorker(is_lost): the worker's tasks are queued again. Heartbeats touch no disk.
struct worker_registry_state {
  static inline const char* const name = "worker_registry";
  using pointer = worker_registry_service::stateful_pointer<worker_registry_state>;

  HIVE_WORKER_REGISTRY_HANDLERS(caf::result)
  void on_opened(const session_opened& opened);
  void on_down(const caf::down_msg& down);
  /// Declares silent workers lost. Time in which this node did not listen does not count as silence.
  void on_tick();
  /// Fine enough that a lost worker is found soon after its grace, coarse enough to cost nothing.
  [[nodiscard]] caf::timespan tick_interval() const;
  /// Sessions live at the leader: a new one awaits the workers, a deposed one sends them away.
  void on_leadership(leadership_changed changed);

  /// Compares what a worker names in a heartbeat with its leases, both ways: names in `response` what it does not hold,
  /// and takes back what it does not have.
  void reconcile(worker_id worker, live_worker& live, const v1::HeartbeatRequest& request,
                 v1::HeartbeatResponse& response);
  void reclaim(worker_id worker, session_number session, const std::vector<v1::TaskAttempt>& tasks);
  /// Tells the writer if the heartbeat says something new about hung handlers.
  void note_health(worker_id worker, live_worker& live, const v1::HeartbeatRequest& request);
  /// Workers that were active when the node stopped get one grace period to come back.
  void restore();
  /// The grace is over: what the worker held is queued again.
  void declare_lost(worker_id worker);
  void forget(worker_id worker, const std::string& why);
  void disconnect(worker_id worker, live_worker& live);
  /// Tells the sender of the message in hand that it must register anew, and describes it.
  caf::error session_over(std::uint64_t worker, std::uint64_t session);
  void overlay(v1::Worker& worker) const;
  void compare_clocks(worker_id worker, live_worker& live, std::int64_t wall_unix_ms) const;

  pointer self = nullptr;
  service_context_ptr context;
  ledger_actor writer;
  std::map<worker_id, live_worker> workers;
  std::map<caf::actor_addr, worker_id> by_actor;
  caf::actor_clock::time_point last_tick;
  caf::actor_clock::time_point last_probe;  // of the listening_watch
  config::repeated_line failure_line;
  bool is_restore_due = false;  // the workers of this leadership could not be read yet
};

worker_registry_service::behavior_type worker_registry(
    worker_registry_service::stateful_pointer<worker_registry_state> self, service_context_ptr context,
    ledger_actor writer);

}  // namespace hive
