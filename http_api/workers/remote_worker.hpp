#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/calls/channel.hpp"
#include "client/network/requester.hpp"
#include "hive/v1/api.pb.h"

namespace hive::gateway {

/// What a remote worker says that it works on: all that it holds, ended tasks too until their report was answered.
using held_list = std::vector<v1::TaskAttempt>;

/// What it gets.
struct work {
  std::vector<v1::TaskAssignment> tasks;
  std::vector<v1::TaskAttempt> canceled;  // to be stopped; their end is reported all the same, which frees the slot
  bool is_draining = false;
};

/// The node's end of a worker that speaks HTTP: an actor session like that of hive::worker, with the same leases,
/// attempts and grace, whose work is fetched instead of pushed. Follows the leader, and registers there with what is
/// held. A lost answer loses no task: what the worker does not name the next time it gets again. Thread-safe; callbacks
/// run on any thread.
class remote_worker : public link_observer, public std::enable_shared_from_this<remote_worker> {
 public:
  using registered_callback = std::function<void(result<v1::RegisterWorkerResponse>)>;
  using work_callback = std::function<void(work)>;
  using report_callback = std::function<void(result<v1::ReportTasksResponse>)>;

  /// `running`: from an earlier session. `asker`: on whose behalf it registers.
  remote_worker(std::shared_ptr<channel> node, v1::WorkerSpec spec, const held_list& running, std::string asker);

  /// `done` hears of the first registration.
  void start(registered_callback done);
  /// At most `tasks_max` tasks and all cancellations, as soon as there is one or the other, else nothing after `wait`.
  /// Ends a claim that waits. `held`: nothing if the worker does not say. Answers the claim's number.
  std::uint64_t claim(const std::optional<held_list>& held, std::size_t tasks_max, std::chrono::milliseconds wait,
                      work_callback done);
  /// Nobody is there to take the answer of that claim.
  void forget_claim(std::uint64_t number);
  /// Cancellations only; without waiting.
  work beat(const std::optional<held_list>& held);
  /// Each item is durable when it is answered. unavailable while no node leads: to be said again.
  void report(std::vector<v1::TaskReport> reports, std::uint32_t prefetch, report_callback done);
  void drain();
  /// Leaves: what is held is queued again.
  void end();
  /// This session is not the worker's any more: another one took its place, or it was lost. Its worker opens a new one,
  /// if it lives; to register again here would only displace that.
  void give_up();
  [[nodiscard]] bool is_over() const;
  /// True when the leader has not answered for a quarter of the grace. The worker can then still keep its tasks by
  /// opening a session at another node.
  [[nodiscard]] bool is_cut_off() const;

  /// For how long nothing was heard of the worker, while it was not waiting for an answer.
  [[nodiscard]] std::chrono::milliseconds silence() const;
  [[nodiscard]] std::chrono::milliseconds grace() const;
  [[nodiscard]] std::string name() const { return spec_.name(); }

  void on_link_up(const link_session_ptr& session) override;
  void on_link_down(const error& why) override;

 private:
  using lock_type = std::unique_lock<std::mutex>;
  using key = std::pair<std::uint64_t, std::uint32_t>;
  struct held_task {
    v1::TaskAssignment assignment;  // without a spec: known from an earlier session only
    bool is_delivered = false;
    bool is_canceled = false;  // not this worker's any more, and it has not said that it stopped
    steady_time told_at;       // of that
  };
  struct waiting_claim {
    work_callback done;
    std::size_t tasks_max = 0;
    std::uint64_t number = 0;
  };

  static v1::TaskAttempt describe(std::uint64_t task, std::uint32_t attempt);
  void register_now();
  void register_after(std::chrono::milliseconds pause);
  void on_registered(const link_session_ptr& session, result<v1::RegisterWorkerResponse> reply);
  void heartbeat(std::uint64_t registration);
  void on_push(const caf::message& content);
  void on_assign(const v1::AssignTasks& message);
  void cancel(lock_type& lock, const v1::TaskAttempt& which);
  /// The node of that link session refuses changes.
  void leave_follower(const link_session_ptr& session, const error& refusal);
  void start_waiting_for_leader(lock_type& lock);
  [[nodiscard]] work take_cancels(lock_type& lock);
  void compare(lock_type& lock, const held_list& held);
  /// Answers the waiting claim if there is something for it.
  void serve_claim();
  void set_draining(lock_type& lock, bool is_draining);
  [[nodiscard]] work take_work(lock_type& lock, std::size_t tasks_max);
  void settle(const std::vector<v1::TaskReport>& reports, const v1::ReportTasksResponse& response);
  template <class List>
  void add_running(List& list) const;

  const std::shared_ptr<channel> node_;
  const v1::WorkerSpec spec_;
  const std::string asker_;
  mutable std::mutex mutex_;
  registered_callback on_first_;
  link_session_ptr link_session_;  // set while registered
  std::uint64_t worker_id_ = 0;
  std::uint64_t session_ = 0;
  std::uint64_t registration_ = 0;  // tells a late answer from the current one
  bool is_registering_ = false;
  bool is_ended_ = false;
  bool is_draining_ = false;
  bool is_drain_news_ = false;  // the worker has not been told since it changed
  std::chrono::milliseconds heartbeat_interval_{500};
  std::chrono::milliseconds grace_{2'000};
  std::uint64_t heartbeat_number_ = 0;
  std::uint64_t heartbeat_answered_ = 0;
  std::map<key, held_task> held_;
  std::deque<key> fresh_;  // not delivered, in the order in which they came
  std::optional<waiting_claim> claim_;
  std::uint64_t claims_ = 0;
  steady_time heard_;
  std::optional<steady_time> unanswered_since_;  // the oldest heartbeat without an answer, or the loss of the link
  std::unique_ptr<requester> requester_;
};

}  // namespace hive::gateway
