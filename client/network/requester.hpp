#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>

#include <caf/actor.hpp>
#include <caf/actor_control_block.hpp>
#include <caf/message.hpp>
#include <caf/message_id.hpp>

#include "base/result.hpp"
#include "client/network/runtime.hpp"

namespace hive {

/// An actor without a thread of its own: what is sent to it is handled on the network thread, which mostly is the one
/// that delivers it, and any thread may send requests in its name. Keeps its own table of requests, because
/// CAF's looks replies up in linear time and does not fail them when a connection is lost. Thread-safe.
///
/// Callbacks run on the network thread (with a runtime::host: on its thread), the timer thread, or the caller's; they
/// must not block. No lock is held.
class requester {
 public:
  using reply_callback = std::function<void(result<caf::message>)>;
  using push_callback = std::function<void(caf::message)>;
  using down_callback = std::function<void(const caf::actor_addr&)>;
  using request_number = std::uint64_t;

  requester(std::shared_ptr<runtime> shared, push_callback on_push, down_callback on_down = {});
  ~requester();
  requester(const requester&) = delete;
  requester& operator=(const requester&) = delete;

  /// Exactly one callback, at the latest at `deadline` (deadline_exceeded).
  request_number request(const caf::strong_actor_ptr& to, caf::message content, steady_time deadline,
                         reply_callback done);
  void send(const caf::strong_actor_ptr& to, caf::message content);
  void monitor(const caf::strong_actor_ptr& peer);
  /// Fails one request, or does nothing if it is answered.
  void fail(request_number number, const error& failure);
  /// Fails all requests, oldest first.
  void fail_all(const error& failure);
  /// For owners whose callbacks hold plain pointers: fails all requests, and from then on no callback runs nor is
  /// running. Blocks while one is; not to be called by one.
  void close(const error& failure);

 private:
  struct state;
  /// The sender for messages to `peer`. It must belong to the same system, or a remote reply would not find it.
  caf::actor companion_for(const caf::strong_actor_ptr& peer);
  void enqueue(const caf::strong_actor_ptr& to, caf::message_id id, caf::message content);

  std::shared_ptr<runtime> runtime_;
  std::shared_ptr<state> state_;
  caf::actor host_companion_;  // each is spawned at its first use, under the mutex of state_
  caf::actor network_companion_;
};

}  // namespace hive
