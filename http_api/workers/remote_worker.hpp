#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "client/calls/channel.hpp"
#include "client/network/requester.hpp"
#include "hive/v1/api.pb.h"
#include "http_api/requests/json_pool.hpp"
#include "http_api/workers/silence_clock.hpp"

namespace hive::gateway {

/// All attempts that a worker holds, including those whose end has not been acknowledged.
using held_list = google::protobuf::RepeatedPtrField<v1::TaskAttempt>;

using hung_list = google::protobuf::RepeatedPtrField<v1::HungHandler>;

/// The node's news for a worker. The pointers are valid only during the callback.
struct work {
  std::vector<const v1::TaskAssignment*> tasks;
  std::vector<v1::TaskAttempt> canceled;  // the worker stops these, and still reports their end
  bool is_draining = false;
  /// Keep it until the response is written. Until then the worker is not silent, and cannot have lost these tasks.
  silence_clock::hold hold;
  std::vector<std::shared_ptr<const v1::TaskAssignment>> resolved;  // owns those of `tasks` whose markers were replaced
  std::size_t resolved_bytes = 0;
};

/// How a session treats the markers in payloads (base/markers.hpp).
struct marker_policy {
  bool is_kept = false;  // the worker replaces them, unless the assignment has is_payload_resolved
  json_pool_ptr pool;    // for large values; required unless no payload has markers
};

/// The session actor of a worker that speaks HTTP. The worker's messages pass through unchanged. This class adds only
/// what a long poll lacks: it keeps pushed messages until they are fetched, sends heartbeats while the worker waits,
/// repeats the registration at a new leader, and replaces the markers in payloads. Use it only on the thread of
/// runtime::post, where callbacks also run.
class remote_worker : public link_observer, public std::enable_shared_from_this<remote_worker> {
 public:
  template <class Response>
  using callback = std::function<void(const result<Response>&)>;
  using work_callback = std::function<void(const work&)>;
  using report_callback = std::function<void(const result<v1::ReportTasksResponse>&, const work&)>;

  /// `on_over` is called once, when the session has ended for any reason. Every request of the session carries the
  /// `caller` of `request`.
  remote_worker(std::shared_ptr<channel> node, v1::RegisterWorkerRequest request, std::function<void()> on_over,
                marker_policy markers = {});

  /// `done` receives the outcome of the first registration.
  void start(callback<v1::RegisterWorkerResponse> done);
  /// Answers as soon as there is news, or after `wait`. Ends an earlier claim, and returns the number of this one.
  /// Without `held`, it takes no longer for a worker with many tasks, but does not repeat lost deliveries.
  std::uint64_t claim(const std::optional<held_list>& held, std::size_t tasks_max, std::chrono::milliseconds wait,
                      work_callback done);
  /// Call when the connection of that claim is gone.
  void forget_claim(std::uint64_t number);
  /// Returns the news without tasks.
  work beat(const std::optional<held_list>& held);
  /// Passes on what a heartbeat says about the worker's handlers. Without `hung`, the last list stays.
  void set_health(const std::optional<hung_list>& hung, bool is_blocked);
  /// The attempts that the worker holds although the node has ended them.
  [[nodiscard]] std::vector<v1::TaskAttempt> list_ended() const;
  /// The answer brings up to `tasks_max` new tasks. Fails with unavailable while no node leads.
  void report(v1::ReportTasksRequest request, std::size_t tasks_max, report_callback done);
  void drain();
  /// Deregisters the worker, which requeues its tasks. `blocker`: the task that has blocked its process, or 0.
  void leave(std::uint64_t blocker = 0);
  /// Ends the session without telling the node, so that the worker can keep its tasks by opening another.
  void end(const error& why = {errc::unavailable, "a newer session of this worker replaced this one", {}});
  /// Whether the first registration has yet to be answered.
  [[nodiscard]] bool is_opening() const { return on_first_ != nullptr; }
  /// True when the leader has not answered for a quarter of the grace. The worker can then still keep its tasks by
  /// opening a session at another node.
  [[nodiscard]] bool is_cut_off() const;
  /// Keep the result while the worker waits for the node, so that this time does not count as silence.
  [[nodiscard]] silence_clock::hold take_hold() { return silence_->take_hold(); }

  void on_link_up(const link_session_ptr& session) override;
  void on_link_down(const error& why) override;

 private:
  using key = std::pair<std::uint64_t, std::uint32_t>;
  struct held_task {
    v1::TaskAssignment assignment;  // empty if the task came with an earlier session
    bool is_delivered = false;
    bool was_sent = false;                    // the worker may have it, even if it does not list it
    silence_clock::hold::weak_type delivery;  // lasts while the response with this task is being written
    bool is_canceled = false;
    bool is_ended = false;         // the node no longer leases it to this worker
    bool is_lost = false;          // a registration has found that the node no longer leases it to this worker
    bool is_leased_again = false;  // see return_repeated_lease
    steady_time told_at;           // of the cancel
  };
  struct waiting_claim {
    work_callback done;
    std::size_t tasks_max = 0;
    steady_time due;
    timer_queue::timer_id timer = 0;
  };

  static v1::TaskAttempt describe(const key& id);
  /// Wraps `step` so that any thread can start it. It is skipped once the session has ended.
  std::function<void()> posting(std::function<void()> step);
  /// Sends a request to a front actor of the linked node. `done` runs even if the session has ended.
  template <class Response, class Request>
  void ask(caf::strong_actor_ptr node_directory::*to, Request request, callback<Response> done);
  /// `lateness`: how long after its time this tick runs.
  void tick(std::chrono::steady_clock::duration lateness = {});
  void follow_link();
  void send_registration();
  void on_registered(const result<v1::RegisterWorkerResponse>& reply);
  void send_heartbeat();
  void on_push(caf::message& content);
  void list_held(held_list& list) const;
  void set_draining(bool is_draining);

  void cancel(const key& id, bool is_ended = false);
  /// Gives back the tasks that a blocked worker has never been sent.
  void return_unsent();
  void return_repeated_lease(const key& id, held_task& task);
  void compare(const held_list& held);
  [[nodiscard]] work take_tasks(std::size_t tasks_max);
  [[nodiscard]] work take_work(std::size_t tasks_max);
  void answer_claim_within(std::chrono::milliseconds wait);
  /// Answers the waiting claim if there is news or `is_due`.
  void serve_claim(bool is_due = false);

  /// The assignment as the worker gets it. Null if its markers take time: the task then returns to fresh_ later.
  const v1::TaskAssignment* prepare(const key& id, const v1::TaskAssignment& stored, work& taken);
  [[nodiscard]] bool awaits_delivery(const key& id) const;
  /// Starts to resolve the next task, unless the worker has yet to take the last one. That bounds the memory.
  void resolve_next();
  void on_resolved(const result<std::shared_ptr<v1::TaskAssignment>>& outcome);

  /// A response that a worker does not act on may have been lost, and is repeated after this time.
  static constexpr std::chrono::milliseconds tell_again_after{1'000};
  /// A response takes no further task once its resolved ones have this size.
  static constexpr std::size_t resolved_bytes_max = std::size_t{4} << 20U;

  const std::shared_ptr<channel> node_;
  v1::RegisterWorkerRequest registration_;
  std::function<void()> on_over_;  // empty once the session has ended
  const marker_policy markers_;
  callback<v1::RegisterWorkerResponse> on_first_;
  link_session_ptr link_;
  enum class stage : std::uint8_t { unregistered, registering, registered };
  stage stage_ = stage::unregistered;  // at link_
  std::uint64_t worker_id_ = 0;
  std::uint64_t session_ = 0;
  bool is_draining_ = false;
  bool is_drain_news_ = false;  // no claim has told of the last change
  hung_list hung_;
  bool is_blocked_ = false;
  std::chrono::milliseconds heartbeat_interval_{500};
  std::chrono::milliseconds grace_{2'000};
  std::uint64_t heartbeat_number_ = 0;
  std::uint64_t heartbeat_answered_ = 0;
  std::map<key, held_task> held_;
  // These two spare a claim the scan of held_.
  std::set<key> canceled_;                                  // may still name tasks that have ended since
  std::vector<silence_clock::hold::weak_type> deliveries_;  // every held_task::delivery that has not expired
  std::deque<key> fresh_;       // in order of arrival; may still name tasks that were delivered or dropped since
  std::deque<key> unresolved_;  // taken from fresh_, to be resolved one after the other
  std::optional<key> resolving_;
  bool is_resolving_ = false;                     // a job for resolving_ is under way
  std::shared_ptr<v1::TaskAssignment> resolved_;  // its result, until the worker takes it
  std::optional<waiting_claim> claim_;
  std::uint64_t claims_ = 0;
  std::size_t claiming_reports_ = 0;  // under way; their answers take new tasks before the waiting claim does
  const std::shared_ptr<silence_clock> silence_ = std::make_shared<silence_clock>();
  bool was_overdue_ = false;                     // at the last tick
  std::optional<steady_time> unanswered_since_;  // the oldest heartbeat without an answer, or the loss of the link
  std::optional<requester> requester_;
};

}  // namespace hive::gateway
