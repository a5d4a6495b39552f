#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/calls/subscriber.hpp"
#include "wire/http/exchange.hpp"

namespace hive::gateway {

/// One subscription, and the clients that read its events as text. Keeps the last events, so that clients can join that
/// have not seen all of them. Thread-safe.
class event_feed : public std::enable_shared_from_this<event_feed> {
 public:
  /// `write`: an event as the clients get it.
  using writer = std::string (*)(const v1::Event&);

  event_feed(writer write, http::stream_budget_ptr budget) : write_(write), budget_(std::move(budget)) {}
  ~event_feed();
  event_feed(const event_feed&) = delete;
  event_feed& operator=(const event_feed&) = delete;

  /// Once, after the first client has joined and before anything else. `caller` is that of all clients.
  void start(const std::shared_ptr<channel>& node, subscribe_options options, v1::Caller caller);
  /// The client gets what comes from now on, or what came after `after`; false if this feed cannot give it that, or not
  /// soon.
  bool join(const http::exchange_ptr& client, std::optional<std::uint64_t> after);
  /// Its clients go on with `other`, if that has all that they have not seen. True if nobody is left here.
  bool hand_over(event_feed& other);
  /// Shows the clients that the connection lives, and how far they are though nothing has passed the filter. False if
  /// nobody is left, or the subscription has ended, which they are told.
  bool beat();

 private:
  struct reader {
    http::exchange_ptr client;
    std::uint64_t after = 0;  // gets nothing up to this one
  };

  void on_subscribed();
  void on_event(const v1::Event& event);
  /// Why the subscription has ended; nothing while it lives.
  [[nodiscard]] std::optional<error> ending() const;
  [[nodiscard]] bool can_serve(std::optional<std::uint64_t> after) const;

  const writer write_;
  const http::stream_budget_ptr budget_;
  std::mutex mutex_;
  std::vector<reader> readers_;
  std::deque<std::pair<std::uint64_t, http::piece_ptr>> recent_;
  std::size_t recent_bytes_ = 0;
  std::optional<std::uint64_t> known_after_;  // all events after this one are in recent_; none: not subscribed yet
  bool is_live_ = false;                      // began with what was new then
  std::uint64_t told_ = 0;                    // the readers have all events up to this one; 0: not known yet
  std::uint64_t arriving_ = 0;                // the subscription's cursor at the last beat
  std::shared_ptr<subscriber> events_;
};

}  // namespace hive::gateway
