#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <unordered_map>
#include <utility>

#include <caf/actor_system.hpp>
#include <caf/attachable.hpp>
#include <caf/event_based_actor.hpp>

#include "client/caf_errors.hpp"

/// The way from hive's threads into the program's actor system. Include <hive/caf.hpp> instead.
namespace hive::detail {
struct bridge_call {
  std::function<void()> run;
};
}  // namespace hive::detail

CAF_ALLOW_UNSAFE_MESSAGE_TYPE(hive::detail::bridge_call)

namespace hive::detail {

/// The only way in which hive's threads reach the program's actor system, which may end before they do. Thread-safe.
class bridge_port {
 public:
  explicit bridge_port(caf::actor_addr actor) : actor_(std::move(actor)) {}

  /// Runs `call` inside the actor, or drops it if the actor has ended. So `call` may point to the actor, but it must
  /// not own an actor handle.
  void post(std::function<void()> call) { send(caf::make_message(bridge_call{std::move(call)}), nullptr); }

  /// Ends the actor. After that, no thread is inside the actor system because of this port.
  void close(caf::execution_unit* host) {
    const std::lock_guard lock{mutex_};
    send(caf::make_message(caf::exit_msg{nullptr, caf::exit_reason::user_shutdown}), host);
    actor_ = nullptr;
  }

 private:
  void send(const caf::message& content, caf::execution_unit* host) {
    const std::lock_guard lock{mutex_};
    if (const auto actor = caf::actor_cast<caf::strong_actor_ptr>(actor_))
      actor->enqueue(nullptr, caf::make_message_id(), content, host);
  }

  std::recursive_mutex mutex_;  // send() may release the last handle, and an actor that ends can cause another post()
  caf::actor_addr actor_;
};

/// An actor of hive in the program's system. Spawn it as caf::hidden, so that the system does not wait for it.
class bridge : public caf::event_based_actor {
 public:
  explicit bridge(caf::actor_config& config) : event_based_actor(config) {
    home_system().config_serv()->get()->attach(std::make_unique<port_closer>(port));
  }

  bool cleanup(caf::error&& reason, caf::execution_unit* host) override {
    release();
    const bool has_ended = event_based_actor::cleanup(std::move(reason), host);
    if (const auto witness = caf::actor_cast<caf::strong_actor_ptr>(witness_))
      witness->get()->detach({port_closer::token_type, port.get()});
    return has_ended;
  }

  const std::shared_ptr<bridge_port> port = std::make_shared<bridge_port>(address());

 protected:
  caf::behavior make_behavior() override {
    return {[](const bridge_call& call) { call.run(); }};
  }

  /// Lets go of everything that the actor holds, when it ends for any reason.
  virtual void release() = 0;

 private:
  /// CAF has no hook for the end of a system, but its configuration actor ends just before the scheduler does.
  struct port_closer final : caf::attachable {
    static constexpr std::size_t token_type = 0x68697665;  // "hive"

    explicit port_closer(std::shared_ptr<bridge_port> given) : port(std::move(given)) {}
    void actor_exited(const caf::error&, caf::execution_unit* host) override { port->close(host); }
    bool matches(const token& what) override { return what.subtype == token_type && what.ptr == port.get(); }

    std::shared_ptr<bridge_port> port;
  };

  const caf::actor_addr witness_ = home_system().config_serv()->address();
};

/// Starts a call for each request, and responds when that has ended.
class request_bridge final : public bridge {
 public:
  /// Takes the response, which may be a caf::error. Call it once, on any thread.
  using responder = std::function<void(caf::message)>;
  /// Must neither block nor throw, and must bound the number of open calls.
  using starter = std::function<void(caf::message request, responder)>;

  request_bridge(caf::actor_config& config, starter start) : bridge(config), start_(std::move(start)) {
    set_default_handler([this](caf::scheduled_actor*, caf::message_view& request) { return on_request(request); });
  }

 private:
  caf::result<caf::message> on_request(caf::message_view& request) {
    open_.emplace(++newest_, make_response_promise());
    start_(request.move_content_to_message(), [this, way = port, number = newest_](caf::message response) {
      way->post([this, number, response = std::move(response)]() mutable { respond(number, std::move(response)); });
    });
    return caf::delegated<caf::message>{};
  }

  void respond(std::uint64_t number, caf::message response) {
    auto entry = open_.extract(number);
    // Like any actor, this one does not answer a plain send with an empty message.
    if (entry && !(response.empty() && entry.mapped().async())) entry.mapped().deliver(std::move(response));
  }

  void release() override {
    for (auto& [number, promise] : std::exchange(open_, {}))
      promise.deliver(make_error(errc::unavailable, "the actor has ended before the answer came"));
    start_ = nullptr;
  }

  starter start_;
  std::unordered_map<std::uint64_t, caf::response_promise> open_;
  std::uint64_t newest_ = 0;
};

}  // namespace hive::detail
