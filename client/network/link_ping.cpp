// The pings by which a link notices a node that no longer responds.
#include <chrono>
#include <utility>

#include <caf/make_message.hpp>

#include "client/network/link.hpp"
#include "wire/messages/large_frames.hpp"

namespace hive {
namespace {

constexpr std::chrono::milliseconds ping_timeout{3'000};
/// A ping waits behind the pieces of a transfer. BASP's heartbeats still detect a frozen node in 2 s.
constexpr std::chrono::milliseconds transfer_ping_timeout{30'000};

}  // namespace

std::chrono::milliseconds link::begin_message(std::size_t bytes) {
  return slowest_transfer_time(message_bytes_ += bytes);
}

/// The response has its own callback, so that a lost connection is noticed while the ping is on its way.
void link::send_ping(const link_session& session, std::uint64_t nonce) {
  v1::PingRequest ping;
  ping.set_nonce(nonce);
  const auto sent_at = std::chrono::steady_clock::now();
  const auto timeout = (transfers_ > 0 ? transfer_ping_timeout : ping_timeout) + slowest_transfer_time(message_bytes_);
  const auto on_reply = [this, generation = session.generation, sent_at](result<caf::message> reply) {
    const std::lock_guard lock(mutex_);
    if (!session_ || session_->generation != generation) return;
    if (!reply) {
      // On a slow link, the response can wait behind a large message from the node.
      const bool is_delayed = reply.failure().code == errc::deadline_exceeded &&
                              is_frame_arriving(runtime_->system(), session_->node->node(), sent_at);
      if (!is_delayed) lost_ = error{errc::unavailable, "the node is not responding", {}};
    } else if (reply->match_elements<v1::PingResponse>()) {
      const auto& pong = reply->get_as<v1::PingResponse>(0);
      log_time_.note(pong.log_unix_ms());
      if (pong.has_leadership()) told_ = pong.leadership();
    }
    changed_.notify_all();
  };
  requester_.request(session.node, caf::make_message(std::move(ping)), sent_at + timeout, on_reply);
}

}  // namespace hive
