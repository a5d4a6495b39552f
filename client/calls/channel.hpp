#pragma once

#include <atomic>
#include <chrono>
#include <deque>
#include <functional>
#include <future>
#include <map>
#include <memory>
#include <mutex>
#include <string>

#include <caf/make_message.hpp>

#include "client/network/link.hpp"
#include "hive/v1/call.pb.h"
#include "wire/messages/any_message.hpp"
#include "wire/schema/operations.hpp"

namespace hive {

/// May the same request be sent twice without harm?
enum class repeat : std::uint8_t { never, always };

/// What the schema says of the request's operation. A caller that adds an idempotency key may repeat it in any case.
repeat repeat_of(const google::protobuf::Descriptor& request);

struct call_batchers;

/// Nothing was done, and the same request may be taken in a moment. resource_exhausted with a field is about what was
/// asked for, such as a full queue, or lasts until somebody does something, such as a full storage.
inline bool is_refused_for_now(const error& failure) {
  return failure.code == errc::not_leader || (failure.code == errc::resource_exhausted && failure.field.empty());
}

/// Calls of one client with its settings: waits for the link, repeats within the total timeout what may be
/// repeated, and keeps at most inflight_max calls on their way. Batched kinds go through their batchers. What a node
/// refuses with not_leader has not been done: it is repeated once the link has found the leader. All tries of a
/// change carry one CallIdentity, so that none of them takes effect after the call has been answered. Thread-safe.
class channel : public link_observer, public std::enable_shared_from_this<channel> {
 public:
  using message_callback = std::function<void(result<caf::message>)>;

  struct call {
    caf::message content;  // the request of an operation, which decides where it goes
    repeat may_repeat = repeat::always;
    steady_time deadline;
    std::chrono::milliseconds request_timeout{0};  // of one try; 0: as configured
    /// A node that refuses is not asked again later than this: a longer deadline is for an answer that takes long.
    steady_time refused_until = steady_time::max();
    message_callback done;
    /// If given: set once an answer was lost, so that an earlier try may have been carried out.
    std::shared_ptr<std::atomic<bool>> was_answer_lost;
    /// If given, and true before a try: nobody waits for the answer any more, so the call ends.
    std::function<bool()> is_abandoned;
    /// For a read that waits at the node, which must not hold up other calls. Its sender limits their number.
    bool is_outside_window = false;
    // Kept by the channel:
    bool needs_barrier = false;  // a read that must see everything that was acknowledged before
    v1::CallIdentity identity;
    bool has_unanswered_try = false;
    std::uint32_t tries = 0;
    error last{errc::none, {}, {}};
  };

  using call_ptr = std::shared_ptr<call>;

  /// `shared`, `own_node`: as of link::open.
  static result<std::shared_ptr<channel>> open(const config::client_config& settings,
                                               const std::shared_ptr<runtime>& shared = runtime::instance(),
                                               caf::strong_actor_ptr own_node = {});
  channel(std::shared_ptr<hive::link> link, config::client_config settings);
  ~channel() override;

  void start(call request);

  /// Gives a change that may be repeated its identity, unless it has one. start() does that too, but must copy a
  /// message that its caller still shares.
  void identify(google::protobuf::Message& request, repeat may_repeat) const;

  /// `timeout`: of the call and of each try; 0: as configured.
  void start_request(std::unique_ptr<google::protobuf::Message> request, repeat may_repeat, message_callback done,
                     std::chrono::milliseconds timeout);

  /// The same with the operation's own types.
  template <class Request>
  void start(Request request, repeat may_repeat, std::function<void(result<response_to<Request>>)> done,
             std::chrono::milliseconds timeout = {}) {
    start_request(
        std::unique_ptr<google::protobuf::Message>(new Request(std::move(request))), may_repeat,
        [done = std::move(done)](result<caf::message> reply) { done(extract<response_to<Request>>(std::move(reply))); },
        timeout);
  }

  /// The message's one element as Response.
  template <class Response>
  static result<Response> extract(result<caf::message> reply) {
    if (!reply) return reply.failure();
    if (!reply->match_elements<Response>()) return error{errc::internal, "the node sent an unexpected response", {}};
    return std::move(reply->get_mutable_as<Response>(0));
  }

  /// What the caller of a refused call is told, given the answer to the CloseCallRequest for it.
  static error after_closing(error refusal, const result<v1::CloseCallResponse>& closing);

  [[nodiscard]] steady_time total_deadline() const;
  [[nodiscard]] const config::client_config& settings() const { return settings_; }
  [[nodiscard]] hive::link& connection() { return *link_; }
  [[nodiscard]] const std::shared_ptr<hive::link>& connection_ptr() { return link_; }
  timer_queue& timers() { return link_->shared().timers(); }
  call_batchers& batched() { return *batchers_; }

  void on_link_up(const link_session_ptr& session) override;
  void on_link_down(const error& why) override;

 private:
  void attempt(const call_ptr& one);
  /// Puts the call's identity into its message.
  void identify_try(call& one) const;
  /// Ends a call that the node has refused, after making sure that no other try of it can still succeed.
  void finish_refused(const call_ptr& one, const error& refusal);
  /// First the barrier, then the call at the same node over the same connection; anew if the link moves in between.
  void send_behind_barrier(const call_ptr& one, const link_session_ptr& session);
  void send(const call_ptr& one, const link_session_ptr& session);
  [[nodiscard]] steady_time try_deadline(const call& one) const;
  /// Runs `continue_with` on this channel, or ends the call if the channel is gone by then.
  std::function<void()> later(const call_ptr& one, void (channel::*continue_with)(const call_ptr&));
  void unpark(std::uint64_t number);
  void park(const call_ptr& one);
  /// `generation` of the session that the call was sent in.
  void on_failure(const call_ptr& one, std::uint64_t generation, const error& failure);
  void finish(const call_ptr& one, result<caf::message> outcome);
  /// Starts calls of the queue one after the other: each may end at once, and have the next one start.
  void start_next(call_ptr next);
  [[nodiscard]] error expired(const call& one) const;

  std::shared_ptr<hive::link> link_;
  config::client_config settings_;
  const bool is_linearizable_;
  std::unique_ptr<call_batchers> batchers_;
  requester requester_;
  std::mutex mutex_;
  std::deque<call_ptr> queue_;  // beyond the window
  std::deque<call_ptr> next_;   // taken from it, to be started by whoever is at it
  bool is_starting_ = false;
  std::uint32_t in_flight_ = 0;
  struct parked_call {
    call_ptr one;
    timer_queue::timer_id timer = 0;
  };
  std::map<std::uint64_t, parked_call> parked_;  // wait for the link
  std::uint64_t next_parked_ = 1;
};

}  // namespace hive
