#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <stdexcept>
#include <stop_token>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "client/types.hpp"
#include "config/config.hpp"
#include "hive/v1/plan.pb.h"

namespace hive {

class worker_session;
struct app_rules;
struct running_task;

/// What a task brings back.
struct task_output {
  std::string payload;
  std::string content_type = "application/json";
  /// The task's outputs and the files that the payload names, uploaded with file_client (client/files.hpp).
  std::vector<v1::NamedFile> files{};
  /// For a step: why its result may be wrong or go out of date. Each plan that gets the result shows it.
  std::string cache_warning{};
};

/// Why it did not work. A retryable failure is tried again as the task's retry policy says.
struct task_failure {
  std::string message;
  bool is_retryable = true;
  std::string result;  // what there is of it, e.g. an exit code and output
  std::string content_type = "application/json";
  /// What it called has said to come back later: the keys of limits that it asked for rest so long, at most 1 h.
  /// Nothing else that asks for them starts meanwhile.
  std::chrono::milliseconds hold_limits{0};
  /// The delay before the retry, at most 30 days; 0: the backoff of the task's retry policy.
  std::chrono::milliseconds retry_after{0};
  /// The outputs to keep although the task failed.
  std::vector<v1::NamedFile> files{};
  /// The class of the exception, such as "std::out_of_range". The node groups errors by it.
  std::string error_type{};
};

/// The handler stopped because it was asked to. If nobody had asked it is a retryable failure. A handler that has seen
/// the request (is_canceled() or cancel_token()) and returns an empty or null result has stopped, too.
struct task_canceled {};

/// The handler did not start the work and gives it back to the queue.
struct task_returned {
  std::string why;
  /// The cause lies in this worker or its machine (a full disk, say), so that the next task would meet it as well: the
  /// worker takes nothing for 1 s, and twice as long, up to 30 s, each time that it happens again.
  bool must_rest = false;
};

/// What a handler answers; built from any of its parts. A hive::error is retryable unless its code says that the
/// same input will fail again (invalid_argument, not_found, already_exists, failed_precondition, permission_denied).
class task_outcome {
 public:
  using variant = std::variant<task_output, task_failure, task_canceled, task_returned>;

  task_outcome(task_output output) : value_(std::move(output)) {}                 // NOLINT(google-explicit-constructor)
  task_outcome(std::string payload) : value_(task_output{std::move(payload)}) {}  // NOLINT(google-explicit-constructor)
  task_outcome(const char* payload) : value_(task_output{payload}) {}             // NOLINT(google-explicit-constructor)
  task_outcome(task_failure failure) : value_(std::move(failure)) {}              // NOLINT(google-explicit-constructor)
  task_outcome(const error& failure);                                             // NOLINT(google-explicit-constructor)
  task_outcome(task_canceled canceled) : value_(canceled) {}                      // NOLINT(google-explicit-constructor)
  task_outcome(task_returned returned) : value_(std::move(returned)) {}           // NOLINT(google-explicit-constructor)

  [[nodiscard]] const variant& value() const { return value_; }
  variant& value() { return value_; }

 private:
  variant value_;
};

/// Thrown by a handler to fail its task. Any other exception is a retryable failure with its what().
class task_error : public std::runtime_error {
 public:
  explicit task_error(const std::string& message, bool is_retryable = true)
      : std::runtime_error(message), is_retryable_(is_retryable) {}
  /// A retryable failure; see task_failure::retry_after.
  task_error(const std::string& message, std::chrono::milliseconds retry_after)
      : std::runtime_error(message), is_retryable_(true), retry_after_(retry_after) {}
  [[nodiscard]] bool is_retryable() const { return is_retryable_; }
  [[nodiscard]] std::chrono::milliseconds retry_after() const { return retry_after_; }

 private:
  bool is_retryable_;
  std::chrono::milliseconds retry_after_{0};
};

/// A handler's view of its task. Valid until the handler returns; its functions may be called from any thread.
class task_context {
 public:
  task_context(worker_session& session, std::shared_ptr<running_task> task);

  [[nodiscard]] task_id id() const;
  [[nodiscard]] hive::attempt attempt() const;
  [[nodiscard]] const v1::TaskSpec& spec() const;
  [[nodiscard]] const std::string& payload() const;
  /// Steps of a plan: the step's name.
  [[nodiscard]] const std::string& step_name() const;
  /// Of an item of an array: its value as JSON; empty for all other tasks.
  [[nodiscard]] const std::string& item() const;
  /// The item as it was written, if it is a number whose spelling JSON lacks, such as "007"; otherwise empty.
  [[nodiscard]] const std::string& item_text() const;
  /// Its number, from 0.
  [[nodiscard]] std::uint32_t item_index() const;
  /// How many items the array has; 0 for all other tasks.
  [[nodiscard]] std::uint32_t item_count() const;
  /// For a cached step: the variables, such as HIVE_ITEM_INDEX, that its key does not cover. Its result must not depend
  /// on their values.
  [[nodiscard]] const google::protobuf::RepeatedPtrField<std::string>& withheld_variables() const;
  /// What came with the assignment of the results of the steps that this one needs, in the order of the needs: at most
  /// 10,000, with 256 KiB of results together. What is larger has is_truncated and no payload. read_inputs() reads all.
  [[nodiscard]] const google::protobuf::RepeatedPtrField<v1::StepInput>& inputs() const;
  /// One of inputs(); nullptr if it is not there.
  [[nodiscard]] const v1::StepInput* input(std::string_view step_name) const;
  /// The result of every step that this one needs, each whole and once, in the order of the needs: those that did not
  /// come with the assignment are fetched from the node, some at a time, so that they need not fit into memory
  /// together. Fails as a call of the client does when the node cannot be reached for its total timeout, with
  /// failed_precondition once somebody else has the task, and with unavailable once the task is to stop; some have been
  /// visited then.
  result<void> read_inputs(const std::function<void(const v1::StepInput&)>& visit) const;

  /// The resources that this attempt may use; no shares if the task asked for none.
  [[nodiscard]] const v1::ResourceGrant& resources() const;
  /// Records what the attempt has used, which is shown with the task. Call it before the handler returns.
  void set_usage(std::uint64_t peak_memory_bytes, milliseconds cpu_time);

  /// 0..1. The newest one that has not been sent yet wins.
  void progress(double fraction, std::string message = {});
  /// Appends output of the task. Large pieces are split; blocks while much waits to be sent (4 MiB a worker), and is
  /// lost instead once the task is to stop.
  void log(v1::TaskLogChunk::Stream stream, std::string_view bytes);

  /// True once somebody canceled the task, its run time is over, or this worker no longer holds it.
  [[nodiscard]] bool is_canceled() const;
  /// True if it is canceled because its run time is over: what the handler then returns is not retried as its own
  /// failure, but as a run timeout (or it is the end, for a total timeout). The result of a task_failure is kept.
  [[nodiscard]] bool is_time_over() const;
  /// The same for std::stop_callback and std::condition_variable_any. Stop callbacks of all tasks of the process run on
  /// one thread, one after the other: they may call this context, but should not take long.
  [[nodiscard]] std::stop_token cancel_token() const;
  /// When the node ends this attempt, for its run or total timeout; none if it has neither. By the steady clock, so
  /// that no wrong wall clock matters.
  [[nodiscard]] std::optional<std::chrono::steady_clock::time_point> deadline() const;
  /// deadline() on this machine's system clock.
  [[nodiscard]] std::optional<std::chrono::system_clock::time_point> system_deadline() const;

 private:
  friend class app_attempt;

  worker_session& session_;
  std::shared_ptr<running_task> task_;
};

using task_handler = std::function<task_outcome(task_context&)>;

struct worker_options {
  std::string name{};  // required; unique in the cluster: the same name is the same worker
  std::string role{};
  std::vector<std::string> capabilities{};
  std::vector<std::pair<std::string, std::string>> labels{};
  std::vector<std::string> queues{};  // it takes tasks of these alone; none: of all
  std::uint32_t slots = 1;            // tasks at a time, 1..4096; one thread each
  // Tasks assigned ahead, beyond the slots. The worker asks for as many as it works off in 20 ms, judging by how long
  // its handlers take, so that short tasks need not wait for the node and long ones are never held back: what waits
  // 200 ms in line goes back to the queue. 0..4096; 0: none.
  std::uint32_t prefetch_max = 4'000;
  // How to reach the node; none: as get_client(), from the file that HIVE_CONFIG names or ./hive.toml, then the
  // environment (HIVE_ENDPOINT, ...). In a cluster the worker goes to the leader.
  std::optional<config::client_config> connection{};
  bool install_signal_handling = true;  // run(): SIGTERM, SIGINT and SIGHUP drain, a second one stops
  milliseconds drain_timeout{30'000};   // run() stops what still runs this long after a drain began
  // How long the worker may be silent or disconnected before the node requeues its tasks. At most 1 h; 0: as the node's
  // setting workers.grace_ms says.
  milliseconds grace{0};
  std::string metadata{};  // JSON for people and tools, at most 64 KiB
  // The handlers fetch TaskSpec.files and input_files, and store TaskSpec.outputs. Other workers get no such tasks.
  bool supports_files = false;
  // The pools that it offers, such as {"memory", "8GiB"} and {"gpus", "[0,1]"}. A worker without pools gets no task
  // that asks for resources.
  std::vector<std::pair<std::string, std::string>> resources{};
  // Tasks that ask for resources take no slot: up to this many run at once, as the pools allow, each on its own thread.
  // 0..4096; 0: they take slots.
  std::uint32_t grants_max = 256;
  // The worker drains after this long without a task; 0: never. While it reaches no node, it waits at least 30 s.
  milliseconds idle_exit{0};
  // The worker drains this long after its start, and takes no task whose run timeout ends later; 0: never.
  // drain_timeout does not apply, so running tasks finish.
  milliseconds lifetime{0};
  // Handlers get the payload as it is stored: markers such as {"hive_result_of": "fetch"} are not replaced by values.
  bool keeps_markers = false;
  // The worker features that the handlers implement, such as "output_globs"; see
  // docs/reference/worker-features.md. With supports_files, "folder_parts" is added, because file_client implements it.
  std::vector<std::string> features{};
  // How long a handler has to notice a request to stop, before it can count as hung. At most 365 days.
  milliseconds kill_grace{2'000};
};

enum class worker_status { idle, connecting, active, draining, stopped };

/// Executes tasks: registers, takes what the node assigns within its slots, calls the handlers on its own threads,
/// reports, and keeps its tasks over a lost connection and a change of the leader (the node gives it a grace period):
/// handlers run on meanwhile, and what they report is told to the next leader. Workflows need a hive::app: this worker
/// parks a run that has a journal.
///
///   hive::worker worker({.name = "w1", .slots = 4});
///   worker.on("greet", [](hive::task_context& task) { return "\"hello " + task.payload() + "\""; });
///   if (const auto done = worker.run(); !done) std::cerr << to_string(done.failure()) << "\n";
///
/// A handler is hung if it still runs after the node has ended its attempt for a timeout or cancel. It is logged, and
/// gives its slot back. When as many are hung as there are slots, but at least 4, the worker takes no more tasks, and
/// ends once the others have finished. It never ends the process, so a hung handler can outlive the worker.
///
/// What goes wrong meanwhile, such as no connection for some seconds, is logged (to stderr, from level warn, unless the
/// settings say otherwise).
class worker {
 public:
  explicit worker(worker_options options);
  /// Stops.
  ~worker();
  worker(const worker&) = delete;
  worker& operator=(const worker&) = delete;

  /// Before start(). A type that nobody handles is given back to the queue.
  worker& on(std::string task_type, task_handler handler);
  /// Takes every type that has no handler of its own; the worker then registers for any type.
  worker& on_any(task_handler handler);

  /// Begins to connect and work; does not wait. invalid_argument names the option, or the setting.
  result<void> start();
  /// start(), then blocks until drained or stopped. Fails if the node refuses the worker for good, or if it has too
  /// many hung handlers.
  result<void> run();

  /// Takes nothing new, finishes what runs, deregisters. Returns at once; wait() tells when it is done.
  void drain();
  /// Cancels what runs, waits for the handlers that are not hung, deregisters (the tasks are queued again).
  void stop();
  /// True when drained or stopped within `timeout`.
  bool wait(milliseconds timeout);

  /// True once registered, within `timeout`.
  bool wait_active(milliseconds timeout);
  [[nodiscard]] worker_id id() const;  // not set before the first registration
  [[nodiscard]] worker_status status() const;
  [[nodiscard]] std::uint32_t running_count() const;

 private:
  friend class app_worker;

  /// The rest of run(), for the worker that `begin` starts. No signal is missed while it does.
  static result<void> run_started(bool handles_signals, const std::function<result<worker*>()>& begin);
  /// Null before start(). Waits for a start() that another thread has begun.
  [[nodiscard]] worker_session* session() const;

  worker_options options_;
  std::vector<std::pair<std::string, task_handler>> handlers_;
  task_handler any_handler_;
  std::shared_ptr<const app_rules> app_;  // null unless it works for an app
  mutable std::mutex start_mutex_;
  std::shared_ptr<worker_session> session_;  // set once, under start_mutex_
};

}  // namespace hive
