#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <stop_token>
#include <string>
#include <type_traits>
#include <utility>

#include <caf/send.hpp>

#include "client/app.hpp"
#include "client/caf_bridge.hpp"
#include "client/job.hpp"

/// How tasks and events reach the program's actors. Include <hive/caf.hpp> instead.
namespace hive {

/// Tells a job_actor that it should stop working on an attempt, and answer it with an error. See job::is_canceled().
/// It can arrive just after the answer.
struct job_canceled {
  hive::job job;
};

/// The last message to a listener: the app was destroyed, or the events behind its cursor have been purged.
struct subscription_ended {
  error why;
};

}  // namespace hive

CAF_ALLOW_UNSAFE_MESSAGE_TYPE(hive::event)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(hive::job)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(hive::job_canceled)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(hive::subscription_ended)

namespace hive::detail {

/// Serves one actor of the program, and ends with it. It does not keep that actor alive, because the destructor of the
/// system would then wait for the end of the app.
class serving_bridge : public bridge {
 public:
  serving_bridge(caf::actor_config& config, caf::actor_addr served) : bridge(config), served_(std::move(served)) {
    set_down_handler([this](const caf::down_msg& down) { on_death(down.reason); });
  }

 protected:
  /// Null once the actor has ended.
  [[nodiscard]] caf::actor served() const { return caf::actor_cast<caf::actor>(served_); }

  /// Calls on_death() when the actor has ended, or at once.
  void watch() {
    if (const auto actor = served()) return monitor(actor);
    on_death(caf::exit_reason::unreachable);
  }
  virtual void on_death(const caf::error& reason) = 0;

  void release() override { self_ = nullptr; }

 private:
  const caf::actor_addr served_;
  caf::strong_actor_ptr self_{ctrl()};
};

inline constexpr const char* handle_was_dropped = "the program has dropped the last handle of its actor";

/// Passes the tasks of one type to a worker actor.
class worker_bridge final : public serving_bridge {
 public:
  using serving_bridge::serving_bridge;

  void serve(withdrawal withdraw) {
    withdraw_ = std::move(withdraw);
    watch();
  }

  template <class Out>
  void pass(caf::message task, const job& attempt, bool tells_cancel, const reply<Out>& answer) {
    const auto worker = served();
    if (!worker) return answer.give_back("the task's actor has ended");
    const auto on_error = [this, answer, until = tells_cancel ? tell_cancel(attempt) : nullptr](caf::error& why) {
      fail(answer, why);
    };
    const auto asked = request(worker, caf::infinite, std::move(task));
    if constexpr (std::is_void_v<Out>) {
      asked.then([answer] { answer.send(); }, on_error);
    } else {
      asked.then([answer](const Out& result) { answer.send(result); }, on_error);
    }
  }

 private:
  /// Sends job_canceled when the attempt is canceled, as long as the returned pointer lives.
  std::shared_ptr<void> tell_cancel(const job& attempt) {
    const auto tell = [this, attempt] { caf::anon_send(served(), job_canceled{attempt}); };
    return std::make_shared<std::stop_callback<std::function<void()>>>(attempt.stop_token(),
                                                                       [way = port, tell] { way->post(tell); });
  }

  void fail(const untyped_reply& answer, const caf::error& why) {
    if (why.category() != retry_category || !why.context().match_elements<caf::error, std::int64_t>())
      return answer.retry(task_message(system(), why));
    const std::string message = task_message(system(), why.context().get_as<caf::error>(0));
    const duration delay{why.context().get_as<std::int64_t>(1)};
    delay.count() < 0 ? answer.fail(message) : answer.retry(message, delay);
  }

  void on_death(const caf::error& reason) override {
    stop_serving(reason == caf::exit_reason::unreachable
                     ? handle_was_dropped
                     : "its actor has ended: " + (reason ? system().render(reason) : "it has quit"));
    quit();
  }

  void release() override {
    stop_serving("its actor system has ended");
    serving_bridge::release();
  }

  void stop_serving(const std::string& why) {
    if (const auto withdraw = std::exchange(withdraw_, nullptr)) withdraw(to_string(error{errc::unavailable, why, {}}));
  }

  withdrawal withdraw_;
};

/// What to_actor() returns. `Input` is the task's input, or nothing.
template <bool TakesJob, class Out, class... Input>
class actor_handler {
 public:
  actor_handler(caf::actor_system& system, const caf::actor_addr& worker)
      : bridge_(caf::actor_cast<worker_bridge*>(system.spawn<worker_bridge, caf::hidden>(worker))),
        port_(bridge_->port) {}

  void set_withdrawal(const withdrawal& withdraw) const {
    port_->post([to = bridge_, withdraw] { to->serve(withdraw); });
  }

  void operator()(job& attempt, Input... input, const reply<Out>& answer) const {
    port_->post([to = bridge_, task = pack(attempt, std::move(input)...), attempt, answer]() mutable {
      to->pass(std::move(task), attempt, TakesJob, answer);
    });
  }

 private:
  template <class Value = caf::unit_t>
  static caf::message pack([[maybe_unused]] const job& attempt, Value input = {}) {
    if constexpr (TakesJob) return caf::make_message(std::move(input), attempt);
    return caf::make_message(std::move(input));
  }

  worker_bridge* bridge_;  // valid only in the calls that `port_` runs
  std::shared_ptr<bridge_port> port_;
};

/// Logs that a listener has ended without being told to, unless the app has ended too.
void warn_of_lost_listener(const app_state& state);

/// Passes the events of one subscription to a listener, and acknowledges each when the listener has handled it.
class listener_bridge final : public serving_bridge {
 public:
  listener_bridge(caf::actor_config& config, caf::actor_addr listener, std::shared_ptr<app_state> state)
      : serving_bridge(config, std::move(listener)), state_(std::move(state)) {}

  /// Releasing `subscription` ends it.
  void serve(std::shared_ptr<void> subscription) {
    subscription_ = std::move(subscription);
    watch();
  }

  void pass(event next, const acknowledgment& acknowledge) {
    if (const auto listener = served()) {
      request(listener, caf::infinite, std::move(next))
          .then([acknowledge] { acknowledge(); }, [acknowledge](caf::error&) { acknowledge(); });
    }
  }

  void end(const error& why) {
    caf::anon_send(served(), subscription_ended{why});
    quit();
  }

 private:
  void on_death(const caf::error& reason) override {
    subscription_ = nullptr;
    if (reason != caf::exit_reason::unreachable) return quit();
    // A program that is ending drops its handles too, and should get no warning.
    const auto warn = [this] {
      warn_of_lost_listener(*state_);
      quit();
    };
    delayed_send(this, std::chrono::seconds{1}, bridge_call{warn});
  }

  void release() override {
    subscription_ = nullptr;
    serving_bridge::release();
  }

  const std::shared_ptr<app_state> state_;
  std::shared_ptr<void> subscription_;
};

}  // namespace hive::detail
