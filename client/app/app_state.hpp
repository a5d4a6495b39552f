#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <thread>

#include "base/result.hpp"
#include "client/app.hpp"
#include "client/calls/channel.hpp"
#include "client/calls/task_watcher.hpp"

namespace hive::detail {

/// What an app, its handles and its actors share. It can outlive the app, which closes it. Thread-safe.
class app_state : public std::enable_shared_from_this<app_state> {
 public:
  /// Starts to connect. Throws call_error for a wrong option.
  app_state(std::string app_name, app_options chosen);

  /// Fails once the app is destroyed, and in a forked child. Every call checks this first.
  [[nodiscard]] result<void> check_usable() const;

  /// Queues a job for the callback thread, where users' code may run. Jobs run in order, and an exception is logged.
  void post(std::function<void()> job);

  /// Makes close() post `end`, unless forget_on_close() has been called for `key`. Fails if the app is closed.
  result<void> post_on_close(const void* key, std::function<void(const error&)> end);
  void forget_on_close(const void* key);

  /// Logs a warning from the node about a task. Each text is logged once, because a loop may cause it often.
  void log_warning(std::uint64_t id, const std::string& warning);

  /// Ends all waits and subscriptions, runs their callbacks, and stops the callback thread.
  void close();

  const std::string name;
  const app_options options;
  const std::chrono::system_clock::time_point created_at = std::chrono::system_clock::now();
  /// `hive::client{connection}` has the blocking calls.
  const std::shared_ptr<channel> connection;
  const std::shared_ptr<task_watcher> watcher;
  /// The requests whose callbacks have not started, and the bytes of their payloads that no node has taken yet.
  std::atomic<std::size_t> open_requests{0};
  std::atomic<std::size_t> unsent_bytes{0};
  /// The ids of the tasks that worker actors had begun when they died. See set_suspect().
  std::set<std::string> suspects;
  std::mutex suspects_mutex;

 private:
  void finish_callbacks();

  std::atomic<bool> is_closed_{false};
  std::mutex mutex_;
  std::map<const void*, std::function<void(const error&)>> on_close_;
  std::set<std::string> logged_warnings_;
  std::atomic<std::thread::id> callback_thread_{};
  timer_queue callbacks_{timer_queue::patience::much};
};

/// Throws call_error for a failure.
inline void throw_if_failed(const result<void>& outcome) {
  if (!outcome) throw_call_error(outcome.failure());
}

}  // namespace hive::detail
