#pragma once

#include <atomic>
#include <condition_variable>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>
#include <thread>
#include <vector>

#include "base/resources.hpp"
#include "client/calls/channel.hpp"
#include "client/durable.hpp"
#include "client/network/link.hpp"
#include "client/session/app_rules.hpp"
#include "client/session/task_line.hpp"
#include "client/worker.hpp"

namespace hive {

/// A report on its way; the body may still change until it is sent.
struct queued_report {
  v1::TaskReport body;
  std::shared_ptr<running_task> task;
  std::function<void(const v1::TaskResultItem&)> answered{};  // for a record; called under the session's mutex
  bool is_replacement = false;  // a failure in place of a refused end; it is not replaced again
  int losses = 0;               // connections that were lost while it led a message
  int slow_tries = 0;           // messages with it that were too slow for the link; after the first, it travels alone
};
using queued_report_ptr = std::shared_ptr<queued_report>;

/// Why a task was asked to stop; what comes first counts.
enum class stop_cause : std::uint8_t { none, asked, time_over, worker_stops };

/// A task that this worker holds: from its assignment until the node has acknowledged its end.
struct running_task {
  v1::TaskAssignment assignment;
  std::optional<v1::ResourceUsage> usage;  // of the handler's thread
  std::stop_source stop;
  std::atomic<stop_cause> cause{stop_cause::none};
  std::atomic<bool> may_know_stop{false};  // the handler has read the stop flag as true, or has taken the token
  std::atomic<bool> is_dropped{false};     // no longer ours: nothing is reported but the end of its handler
  std::atomic<durable::replayer*> journal{nullptr};  // set when a workflow begins, or a task parks its run
  std::atomic<std::int64_t> cancel_pending_at{-1};   // the journal's last number when a cancel was pending
  std::shared_ptr<durable::replayer> journal_owner;
  // Guarded by the session's mutex:
  bool is_ended = false;        // its last report is queued
  bool is_started = false;      // a thread has taken it
  bool has_resources = false;   // it uses its grant
  bool is_start_known = false;  // the node has acknowledged that
  steady_time assigned_at;
  steady_time started_at;
  // When its last report was first sent.
  std::optional<steady_time> end_sent_at;
  bool is_reporting = false;          // reports of it are on their way: later ones wait, so that they stay in order
  queued_report_ptr queued_progress;  // not sent yet: a newer one replaces it
  queued_report_ptr queued_started;   // not sent yet, and nothing was reported since: the end takes its place
  std::uint64_t log_bytes = 0;        // queued of its log
  std::uint64_t log_bytes_lost = 0;   // since then, for want of room
  timer_queue::timer_id deadline_timer = 0;
  bool is_deferred = false;                       // it has started, and ends by complete()
  bool has_outcome = false;                       // its end is decided
  bool is_lost = false;                           // it was dropped before anybody had asked it to stop
  bool is_named_as_long = false;                  // it was logged beside a hung handler
  std::thread::id thread;                         // set while its handler runs
  std::optional<task_outcome> early_reply;        // came before its handler had returned
  std::optional<steady_time> stop_seen_at;        // when the watchdog first saw that it was asked to stop
  std::optional<steady_time> hung_at;             // from then on it is dropped, and has no slot
  std::shared_ptr<worker_session> detached_from;  // keeps the session alive for a thread that has left the pool
  std::shared_ptr<void> thread_life;              // set while a thread runs on after the end of its attempt

  /// 0: the task takes a slot.
  [[nodiscard]] std::uint64_t lane() const { return assignment.grant().lane(); }
  /// Its grant without the lane, for which a resource_book would count several attempts as one.
  [[nodiscard]] v1::ResourceGrant own_grant() const;
  /// When the node ends it; it began to count before it sent the assignment.
  [[nodiscard]] std::optional<steady_time> deadline() const;
  /// False if it had been asked before.
  bool ask(stop_cause why);
};
using running_task_ptr = std::shared_ptr<running_task>;

/// The thread of a workflow that goes on although nobody waits for it.
struct abandoned_thread {
  running_task_ptr task;
  std::string step;
  std::weak_ptr<void> life;  // expires when the thread ends
  steady_time hung_at;
  bool is_hung = false;  // it has been logged
};

/// The `field` of the refusal() of a worker that has ended because of its hung handlers.
constexpr const char* hung_handlers_field = "hung_handlers";
/// Why a task of a withdrawn type goes back.
constexpr const char* type_withdrawn = "the worker no longer runs this type";

/// A started report waits so long for company: usually the end of a short task goes with it.
constexpr milliseconds started_delay{5};

/// The attempts that the node takes in one list.
constexpr int running_max = 4096;

/// The first rest of a worker that cannot run tasks.
constexpr milliseconds rest_min{1'000};

/// The worker's end of its session with the node: registers whenever the link comes up (with what it still runs),
/// sends heartbeats, runs assignments on its threads, and sends reports, those of a task in order, until each is
/// acknowledged. Assignments arrive on the network thread and wake a handler thread directly; reports leave from
/// the handler's thread. A few report messages may be on their way: while one is, the next leaves only when it is
/// worth it, so that short tasks share messages and disk writes. Thread-safe.
class worker_session : public link_observer, public std::enable_shared_from_this<worker_session> {
 public:
  using handler_table = std::map<std::string, task_handler, std::less<>>;

  worker_session(std::shared_ptr<channel> calls, worker_options options, handler_table handlers,
                 task_handler any_handler, std::shared_ptr<const app_rules> app);
  ~worker_session() override;

  void start();
  void drain();
  void stop();
  bool wait(milliseconds timeout);
  bool wait_active(milliseconds timeout);

  [[nodiscard]] worker_id id() const;
  [[nodiscard]] worker_status status() const;
  [[nodiscard]] std::uint32_t running_count() const;
  /// Whether it drains because it was idle or has reached its lifetime.
  [[nodiscard]] bool is_retiring() const;
  /// Why the node refused the worker for good, or why it gave up; code none otherwise.
  [[nodiscard]] error refusal() const;

  // For task_context.
  void report_progress(const running_task_ptr& task, double fraction, std::string message);
  void report_log(const running_task_ptr& task, v1::TaskLogChunk::Stream stream, std::string_view bytes);
  /// From the need at this place on.
  result<void> fetch_inputs(const running_task& task, std::uint32_t first,
                            const std::function<void(const v1::StepInput&)>& visit);

  // For workflows, in worker_journal.cpp.
  /// Creates the task's replayer. Call it once, on the handler's thread.
  durable::replayer& open_journal(const running_task_ptr& task);
  /// Sends records in order and waits for their answers. Once the task is to stop, the rest get stop_attempt.
  std::vector<v1::TaskResultItem> ask(const running_task_ptr& task, std::vector<v1::TaskReport> reports);
  result<v1::GetJournalResponse> read_journal(const v1::GetJournalRequest& request);
  [[nodiscard]] bool is_draining() const;
  [[nodiscard]] bool is_full() const;

  // For an app, in worker_app.cpp.
  [[nodiscard]] bool is_app_workflow(const running_task& task) const;
  /// Whether the worker serves the cluster behind `calls`, and has the type, queue and labels that a task needs.
  [[nodiscard]] bool could_run(channel& calls, const v1::TaskSpec& spec) const;
  /// Ends a deferred task, as soon as its handler has returned. Only the first call counts.
  void complete(const running_task_ptr& task, task_outcome outcome);
  /// Takes no more tasks of `type`, and gives back those that have not started. The worker must have a handler for it.
  void withdraw(const std::string& type, const std::string& why);
  /// Undoes withdraw(), if it has been called for `type`.
  void resume(const std::string& type);

  // For an app, in worker_watchdog.cpp. See app_attempt for the first two.
  void watch_abandoned(running_task_ptr task, std::string step, std::weak_ptr<void> life);
  void end_without_thread(const running_task_ptr& task);
  /// Stops, and joins the threads of the pool. Returns false if a hung thread is left.
  bool close();

  void on_link_up(const link_session_ptr& session) override;
  void on_link_down(const error& why) override;

 private:
  using lock_type = std::unique_lock<std::mutex>;

  // worker_session.cpp: the session with the node
  void register_now();
  void register_after(milliseconds pause);
  void on_registered(const link_session_ptr& session, result<v1::RegisterWorkerResponse> reply);
  void schedule_heartbeat(std::uint64_t generation);
  void heartbeat(std::uint64_t generation);
  void on_heartbeat(std::uint64_t generation, steady_time sent_at, result<v1::HeartbeatResponse> reply);
  void on_push(caf::message& content);
  void session_ended(lock_type& lock);
  /// The node of that link session refuses changes: this session with it is over; the link finds the leader.
  void leave_follower(std::uint64_t link_generation, const error& refusal);
  void request_drain(bool is_undone = false);
  void deregister();
  void finish();
  void check_done();
  [[nodiscard]] v1::WorkerSpec make_spec() const;
  [[nodiscard]] std::uint32_t journal_level() const;
  template <class List>
  void add_running(List& list) const;
  static v1::TaskAttempt describe(const running_task& task);

  // worker_tasks.cpp: assignments and handlers
  void on_assign(v1::AssignTasks& message);
  void accept(lock_type& lock, v1::TaskAssignment&& assignment);
  [[nodiscard]] bool repeats_dropped_run(const v1::TaskAssignment& assignment) const;
  void cancel(const v1::TaskAttempt& task, stop_cause why);
  void ask_to_stop(const running_task_ptr& task, stop_cause why = stop_cause::asked);
  void drop(lock_type& lock, const running_task_ptr& task);
  void give_back(lock_type& lock, const std::vector<running_task_ptr>& tasks, const char* why);
  void give_back_waiting(lock_type& lock, const char* why) { give_back(lock, waiting_.take_all(), why); }
  [[nodiscard]] std::uint32_t grants_max() const { return options_.resources.empty() ? 0 : options_.grants_max; }
  [[nodiscard]] std::uint32_t count_free_slots(lock_type& lock) const;
  void run_tasks();
  void run_one(const running_task_ptr& task);
  bool leave_handler(running_task& task, task_outcome& outcome);
  void end_attempt(const running_task_ptr& task, task_outcome outcome, steady_time started);
  bool confirm_start(const running_task_ptr& task);
  bool await_resources(const running_task_ptr& task);
  void watch_deadline(const running_task_ptr& task);
  task_outcome call_handler(const running_task_ptr& task);
  void wake_thread(lock_type& lock, bool is_overdue = false);
  [[nodiscard]] std::uint32_t prefetch_wish(lock_type& lock) const;
  void note_run_time(lock_type& lock, std::chrono::nanoseconds run_time);
  void watch_line(lock_type& lock);
  void check_line();

  // worker_reports.cpp: what is told of them
  static v1::TaskReport end_report(const running_task& task, task_outcome outcome);
  void report_end(const running_task_ptr& task, task_outcome outcome, std::chrono::nanoseconds run_time);
  void queue_report(lock_type& lock, v1::TaskReport body, const running_task_ptr& task, bool is_end);
  void flush_after(lock_type& lock, std::chrono::microseconds delay);
  bool may_wait(lock_type& lock, const queued_report& report);
  [[nodiscard]] bool may_send(lock_type& lock) const;
  std::vector<queued_report_ptr> take_reports(lock_type& lock, std::size_t items_max);
  void send_reports();
  void on_reports_answered(std::uint64_t session, steady_time sent_at, std::vector<queued_report_ptr> sent,
                           result<v1::ReportTasksResponse> reply);
  /// Counts a lost message against its reports if the link was too slow for it. Returns whether to give up its report.
  bool note_slow_message(lock_type& lock, const std::vector<queued_report_ptr>& sent, steady_time sent_at);
  void settle_report(lock_type& lock, const queued_report_ptr& report, v1::TaskResultItem& item,
                     std::deque<queued_report_ptr>& again);
  static v1::TaskReport make_report(const running_task& task);

  // worker_journal.cpp: returns false if the task has no journal, and so is to be stopped
  bool check_cancel(lock_type& lock, const running_task_ptr& task, stop_cause why);

  // worker_rest.cpp: nothing is taken for a while
  void begin_rest(lock_type& lock, const std::string& why);
  void end_rest();
  void on_undrained(bool is_done);

  // worker_retirement.cpp: idle exit, lifetime and giving up
  void give_up(const error& why);
  void watch_retirement();
  [[nodiscard]] std::int64_t lifetime_left_ms() const;

  // worker_app.cpp
  void add_app_fields(v1::WorkerSpec& spec) const;
  void renew_offer();
  [[nodiscard]] bool has_no_type_left() const { return !withdrawn_.empty() && withdrawn_.size() == handlers_.size(); }

  // worker_watchdog.cpp: hung handlers
  void watch_handlers();
  void give_up_steps();
  [[nodiscard]] bool is_overdue(const running_task& task, steady_time now) const;
  void mark_hung(lock_type& lock, const running_task_ptr& task, steady_time now);
  void detach_thread(running_task& task);
  void add_hung(v1::HeartbeatRequest& request) const;
  std::string judge_hung(steady_time now);
  bool name_long_tasks(steady_time now);
  [[nodiscard]] bool has_running_handlers() const;
  [[nodiscard]] bool has_stopping_handlers() const;

  std::shared_ptr<channel> calls_;  // of handlers, over the link
  std::shared_ptr<hive::link> link_;
  const worker_options options_;
  const handler_table handlers_;
  const task_handler any_handler_;
  const std::shared_ptr<const app_rules> app_;  // null for a hive::worker
  const std::uint64_t incarnation_;
  const steady_time started_at_ = std::chrono::steady_clock::now();

  mutable std::mutex mutex_;
  std::condition_variable work_;     // handler threads
  std::condition_variable changed_;  // wait(): the status
  std::condition_variable settled_;  // report_log(), stop(): reports and ends; nobody waits in the ordinary course
  std::condition_variable resources_freed_;  // await_resources()
  worker_status status_ = worker_status::idle;
  error refusal_{errc::none, {}, {}};
  link_session_ptr link_session_;  // set while registered
  std::uint64_t worker_id_ = 0;
  std::uint64_t session_ = 0;
  std::uint64_t registration_ = 0;  // tells a late answer from the current one
  bool is_registering_ = false;
  bool is_stopping_ = false;
  bool is_drain_requested_ = false;  // by drain(), stop() or the node
  bool is_deregistering_ = false;
  bool is_waking_ = false;           // a handler thread was woken and is not up yet: it wakes the next one if need be
  std::size_t report_messages_ = 0;  // on their way
  bool must_send_again_ = false;     // once a message is answered: there was no room for more, or not for all
  std::optional<steady_time> flush_due_;
  milliseconds heartbeat_interval_{500};
  milliseconds grace_{0};       // how long the node keeps the tasks of a silent worker; 0: not known
  steady_time registering_at_;  // when the last registration was sent
  steady_time heard_at_;        // when the last answered registration or heartbeat was sent
  milliseconds register_pause_{50};
  std::uint64_t heartbeat_number_ = 0;
  std::uint64_t heartbeat_answered_ = 0;
  std::map<std::pair<std::uint64_t, std::uint32_t>, running_task_ptr> held_;
  steady_time busy_at_ = started_at_;  // when it last held a task or registered
  bool is_retiring_ = false;
  std::vector<running_task_ptr> stopping_;  // dropped, and their handlers still run
  std::vector<running_task_ptr> stopped_;   // dropped, and the report of their end is not answered yet
  app_rules::type_set withdrawn_;
  app_rules::type_set withdrawn_when_registering_;
  std::atomic<std::uint64_t> resumptions_{0};
  std::vector<abandoned_thread> abandoned_;
  std::size_t starting_deferred_ = 0;  // threads of the pool that have taken a deferred task
  bool is_leaving_ = false;            // stop() or close() was called
  bool is_paused_ = false;             // it takes no tasks, and will drain because of its hung handlers
  bool is_closed_ = false;
  // What running handlers use, whether the node still counts them or not.
  resource_book used_resources_{make_spec().resources()};
  task_line waiting_{options_.slots};
  std::vector<v1::TaskAssignment> early_;  // of a session whose registration is not answered yet
  std::deque<queued_report_ptr> reports_;
  std::size_t report_bytes_ = 0;
  std::size_t idle_threads_ = 0;
  std::chrono::nanoseconds run_time_mean_{0};     // of the last tasks, moving
  std::uint32_t runs_measured_ = 0;               // up to as many as the mean needs
  std::chrono::nanoseconds answer_time_mean_{0};  // from a report message to its answer, moving
  std::uint32_t prefetch_ = 0;                    // as the node was last told
  bool is_line_watched_ = false;
  bool is_short_of_threads_ = false;
  bool is_resting_ = false;
  bool is_drained_ = false;       // by somebody else
  bool must_undrain_ = false;     // the rest is over, and the node is not known to know
  std::uint32_t own_drains_ = 0;  // sent for a rest; the node's notices of them are still to come
  milliseconds rest_ = rest_min;  // the next one
  bool was_disconnected_ = false;
  std::vector<std::thread> threads_;
  std::unique_ptr<requester> requester_;
};

}  // namespace hive
