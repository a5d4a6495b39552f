#pragma once

#include <chrono>
#include <cstdint>
#include <exception>
#include <functional>
#include <memory>
#include <optional>
#include <stdexcept>
#include <stop_token>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "client/declarations.hpp"
#include "client/values.hpp"

/// What the handler of a task works with. See app::on.
namespace hive {

class app_attempt;

/// Thrown by a handler to fail its attempt, and to choose the delay before the next one. It uses up a retry.
class retry_later : public std::runtime_error {
 public:
  /// `retry_after` is cut to 30 days. With 0, the task's backoff applies. For `hold_limits`, which is cut to an hour,
  /// no task starts that shares one of this task's limits; only a task can ask for that, and not a step.
  retry_later(const std::string& message, duration retry_after, duration hold_limits = {})
      : std::runtime_error(message), retry_after_(retry_after), hold_limits_(hold_limits) {}
  [[nodiscard]] duration retry_after() const { return retry_after_; }
  [[nodiscard]] duration hold_limits() const { return hold_limits_; }

 private:
  duration retry_after_;
  duration hold_limits_;
};

/// The part of one of the worker's pools that an attempt may use. hive does not enforce it.
struct resource_share {
  /// Memory is counted in bytes.
  double amount = 0;
  /// The items of an indexed pool, such as the numbers of GPUs. If the amount has a fraction, the last one is shared.
  std::vector<std::string> items{};
};

/// One attempt of a task, which a handler may take as its first parameter. Thread-safe. A copy stays valid after the
/// attempt has ended or the app is gone; its progress and log are then dropped.
class job {
 public:
  explicit job(std::shared_ptr<const app_attempt> attempt) : attempt_(std::move(attempt)) {}

  /// The task's id, as hivectl shows it.
  [[nodiscard]] std::string id() const;
  /// The number of this attempt, from 1. It also rises when a task is given back.
  [[nodiscard]] std::uint32_t attempt() const;
  /// An idempotency key for other services: all attempts of this task have it, and no other task of the cluster does.
  [[nodiscard]] std::string step_key() const;

  /// Reports a fraction from 0 to 1. Only the newest report is kept.
  void progress(double fraction, std::string message = {}) const;
  /// Adds a line to the task's log. If 4 MiB wait to be sent, it blocks for up to 5 s, and then drops the line.
  void log(std::string_view line) const;

  /// True once the task is canceled or has timed out, or this worker stops or has lost it. The handler should then
  /// throw, because a value that it returns may still complete the task.
  [[nodiscard]] bool is_canceled() const;
  /// The same for std::stop_callback and std::condition_variable_any. All stop callbacks of the process share one
  /// thread, so they must not block.
  [[nodiscard]] std::stop_token stop_token() const;
  /// When the attempt times out, if the task has a run timeout or a total timeout.
  [[nodiscard]] std::optional<std::chrono::steady_clock::time_point> deadline() const;
  /// This attempt's share of a pool, if its task has asked for that resource.
  [[nodiscard]] std::optional<resource_share> resource(std::string_view name) const;

 private:
  std::shared_ptr<const app_attempt> attempt_;
};

namespace detail {

/// The part of reply<T> that does not depend on T.
class untyped_reply {
 public:
  explicit untyped_reply(const app_attempt& attempt);

  /// Fails the task without a retry, as `throw hive::failure` does.
  void fail(const std::string& message) const;
  /// Ends the attempt as if the handler had thrown this.
  void fail(const std::exception_ptr& thrown) const;
  /// Fails the attempt. The task runs again if it has attempts left, after `retry_after` or else after its backoff.
  void retry(const std::string& message, duration retry_after = {}) const;
  /// Gives the task back to its queue without using up a retry. Use it only for work that has not begun.
  void give_back(const std::string& why) const;

 protected:
  /// Completes the task with the text that `encoder` returns, or fails it with what that throws.
  void send_encoded(const std::function<std::string()>& encoder) const;

 private:
  class state;
  [[nodiscard]] const state& checked() const;

  std::shared_ptr<const state> state_;
};

}  // namespace detail

/// The answer of a deferred task, which holds a slot but no thread until one of these calls ends it: send(), fail(),
/// retry() or give_back(). Only the first call counts, and none blocks. Thread-safe, and harmless once the app is gone.
///
/// Copies share one answer. If the last copy is destroyed without an answer, the attempt fails and is retried. A reply
/// that was moved from throws call_error.
template <class T>
class reply : public detail::untyped_reply {
 public:
  explicit reply(untyped_reply untyped) : untyped_reply(std::move(untyped)) {}

  /// Completes the task. A value that cannot be encoded fails it without a retry.
  void send(const T& value) const {
    send_encoded([&value] { return encode(value, "result"); });
  }
};

/// The answer of a deferred task without a result.
template <>
class reply<void> : public detail::untyped_reply {
 public:
  explicit reply(untyped_reply untyped) : untyped_reply(std::move(untyped)) {}

  /// Completes the task.
  void send() const {
    send_encoded([] { return std::string{"null"}; });
  }
};

}  // namespace hive
