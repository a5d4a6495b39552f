#include "client/worker.hpp"

#include <array>
#include <atomic>
#include <csignal>
#include <cstdlib>
#include <mutex>

#include <unistd.h>

#include "base/worker_features.hpp"
#include "client/calls/text_rules.hpp"
#include "client/network/forks.hpp"
#include "client/network/process_settings.hpp"
#include "client/network/threads.hpp"
#include "client/session/worker_session.hpp"
#include "client/types.hpp"

namespace hive {
namespace {

constexpr std::uint32_t slots_max = 4096;
/// How soon a signal is noticed.
constexpr milliseconds signal_slice{50};

/// Counts SIGTERM, SIGINT and SIGHUP for all workers of the process, while any watch lives. SIGHUP stays ignored where
/// it was (nohup). A handler and not sigwait, because threads that were started before may have the signals unblocked.
class signal_watch {
 public:
  signal_watch() {
    const std::lock_guard lock(mutex_);
    if (watches_++ > 0) return;
    received_ = 0;
    owner_ = ::getpid();
    struct sigaction action {};
    action.sa_handler = on_signal;
    action.sa_flags = SA_RESTART;
    for (std::size_t i = 0; i < signals.size(); ++i) {
      ::sigaction(signals[i], nullptr, &old_[i]);
      if (signals[i] != SIGHUP || old_[i].sa_handler != SIG_IGN) ::sigaction(signals[i], &action, nullptr);
    }
  }
  ~signal_watch() {
    const std::lock_guard lock(mutex_);
    if (--watches_ == 0) restore();
  }
  signal_watch(const signal_watch&) = delete;
  signal_watch& operator=(const signal_watch&) = delete;

  static unsigned received() { return received_; }

 private:
  static void restore() {
    for (std::size_t i = 0; i < signals.size(); ++i) ::sigaction(signals[i], &old_[i], nullptr);
  }

  static void on_signal(int number) {
    ++received_;
    if (::getpid() == owner_) return;
    // A forked child has no worker, so the signal does what it would do without one.
    restore();
    ::raise(number);
  }

  static constexpr std::array<int, 3> signals{SIGTERM, SIGINT, SIGHUP};
  static inline std::mutex mutex_;
  static inline int watches_ = 0;
  static inline std::array<struct sigaction, 3> old_{};
  static inline std::atomic<pid_t> owner_{0};
  static inline std::atomic<unsigned> received_{0};
  const program_signals unblocked_;  // the program may have blocked them since, and no thread of ours takes them
};

/// The thread that has called exit(), or 0.
std::atomic<pid_t> exiting_thread{0};

/// Blocks the main thread for ever if another one is in exit(). Returning from main() would replace its exit status.
void yield_to_exit() {
  while (::gettid() == ::getpid() && exiting_thread != 0 && exiting_thread != ::gettid()) ::pause();
}

/// What of the options the node reads as text.
v1::WorkerSpec texts_of(const worker_options& options) {
  v1::WorkerSpec spec;
  spec.set_name(options.name);
  spec.set_role(options.role);
  for (const auto& one : options.capabilities) spec.add_capabilities(one);
  for (const auto& one : options.queues) spec.add_queues(one);
  for (const auto& [key, value] : options.labels) *spec.add_labels() = make_label(key, value);
  for (const auto& [name, pool] : options.resources) *spec.add_resources() = make_label(name, pool);
  return spec;
}

}  // namespace

v1::WorkerSpec worker_session::make_spec() const {
  v1::WorkerSpec spec;
  spec.set_name(options_.name);
  spec.set_role(options_.role);
  for (const auto& capability : options_.capabilities) spec.add_capabilities(capability);
  for (const auto& [key, value] : options_.labels) *spec.add_labels() = make_label(key, value);
  for (const auto& queue : options_.queues) spec.add_queues(queue);
  if (!any_handler_) {
    const bool has_type_left = withdrawn_.size() < handlers_.size();  // an empty list would mean any type
    for (const auto& [type, handler] : handlers_) {
      if (!has_type_left || !withdrawn_.contains(type)) spec.add_task_types(type);
    }
  }
  spec.set_slots(options_.slots);
  spec.set_grace_ms(options_.grace.count());
  spec.set_metadata(options_.metadata);
  spec.set_supports_files(options_.supports_files);
  spec.mutable_features()->Assign(options_.features.begin(), options_.features.end());
  if (options_.supports_files) spec.add_features(std::string{worker_feature::folder_parts});
  for (const auto& [name, pool] : options_.resources) *spec.add_resources() = make_label(name, pool);
  spec.set_grants_max(grants_max());
  spec.set_lifetime_ms(lifetime_left_ms());
  spec.set_incarnation(incarnation_);
  spec.set_journal_level(journal_level());
  if (app_) add_app_fields(spec);
  return spec;
}

worker::worker(worker_options options) : options_(std::move(options)) {}

worker::~worker() { stop(); }

worker& worker::on(std::string task_type, task_handler handler) {
  handlers_.emplace_back(std::move(task_type), std::move(handler));
  return *this;
}

worker& worker::on_any(task_handler handler) {
  any_handler_ = std::move(handler);
  return *this;
}

worker_session* worker::session() const {
  if (is_forked_child()) return nullptr;
  const std::lock_guard lock(start_mutex_);
  return session_.get();
}

result<void> worker::start() {
  if (is_forked_child()) return forked_child_error();
  const std::lock_guard lock(start_mutex_);
  if (session_) return error{errc::failed_precondition, "the worker has already been started", {}};
  if (options_.name.empty()) return error{errc::invalid_argument, "a worker needs a name", "name"};
  if (options_.prefetch_max > slots_max)
    return error{errc::invalid_argument, "must be 0 to " + std::to_string(slots_max), "prefetch_max"};
  if (options_.grants_max > slots_max)
    return error{errc::invalid_argument, "must be 0 to " + std::to_string(slots_max), "grants_max"};
  if (options_.idle_exit < milliseconds{0}) return error{errc::invalid_argument, "must not be negative", "idle_exit"};
  if (options_.lifetime < milliseconds{0}) return error{errc::invalid_argument, "must not be negative", "lifetime"};
  if (options_.kill_grace < milliseconds{0} || options_.kill_grace > std::chrono::days{365})
    return error{errc::invalid_argument, "must be from 0 to 365 days", "kill_grace"};
  if (options_.slots < 1 || options_.slots > slots_max)
    return error{errc::invalid_argument, "must be 1 to " + std::to_string(slots_max), "slots"};
  if (handlers_.empty() && !any_handler_)
    return error{errc::invalid_argument, "a worker needs at least one handler", "on"};
  v1::WorkerSpec texts = texts_of(options_);
  for (const auto& [type, handler] : handlers_) texts.add_task_types(type);
  if (app_) texts.set_version(app_->version);
  if (auto checked = check_texts(texts); !checked) return checked;
  if (!options_.connection) {
    auto settings = process_settings();
    if (!settings) return settings.failure();
    options_.connection = std::move(*settings);
  }
  options_.connection->prefer = "leader";  // nobody else gives tasks out
  auto calls = channel::open(*options_.connection);
  if (!calls) return calls.failure();
  (*calls)->connection().note_worker();
  worker_session::handler_table table;
  for (const auto& [type, handler] : handlers_) table[type] = handler;
  session_ = make_shared_in_parent<worker_session>(*calls, options_, std::move(table), any_handler_, app_);
  session_->start();
  return {};
}

result<void> worker::run() {
  return run_started(options_.install_signal_handling, [this]() -> result<worker*> {
    if (const auto started = start(); !started) return started.failure();
    return this;
  });
}

result<void> worker::run_started(bool handles_signals, const std::function<result<worker*>()>& begin) {
  if (is_forked_child()) return forked_child_error();
  // Registered after a static worker was constructed, so it runs before that worker's destructor.
  [[maybe_unused]] static const int registered = std::atexit([] { exiting_thread = ::gettid(); });
  std::optional<signal_watch> signals;
  if (handles_signals) signals.emplace();
  const result<worker*> started = begin();
  if (!started) return started.failure();
  const auto kept = (*started)->session_;  // exit() on another thread may destroy the worker
  worker_session& running = *kept;
  const milliseconds drain_timeout = (*started)->options_.drain_timeout;
  std::optional<std::chrono::steady_clock::time_point> give_up;
  while (!running.wait(signal_slice)) {
    const unsigned signals_received = signals ? signal_watch::received() : 0;
    if (signals_received > 0) running.drain();
    // Also without a connection, when a drain does not get far. A worker that retires lets its tasks finish first.
    const bool is_draining = running.status() == worker_status::draining;
    const bool is_leaving =
        signals_received > 0 || (running.is_retiring() ? running.running_count() == 0 : is_draining);
    if (is_leaving && !give_up) give_up = std::chrono::steady_clock::now() + drain_timeout;
    const bool is_late = give_up && std::chrono::steady_clock::now() >= *give_up;
    if (signals_received > 1 || is_late) running.stop();
  }
  yield_to_exit();
  const error refusal = running.refusal();
  if (refusal.code != errc::none) return refusal;
  return {};
}

void worker::drain() {
  if (session()) session_->drain();
}

void worker::stop() {
  if (session()) session_->stop();
}

bool worker::wait(milliseconds timeout) { return !session() || session_->wait(timeout); }
bool worker::wait_active(milliseconds timeout) { return session() && session_->wait_active(timeout); }
worker_id worker::id() const { return session() ? session_->id() : worker_id{}; }
worker_status worker::status() const { return session() ? session_->status() : worker_status::idle; }
std::uint32_t worker::running_count() const { return session() ? session_->running_count() : 0; }

}  // namespace hive
