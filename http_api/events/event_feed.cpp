#include "http_api/events/event_feed.hpp"

#include <algorithm>

#include "http_api/events/event_streams.hpp"
#include "http_api/requests/problem.hpp"

namespace hive::gateway {
namespace {

constexpr std::size_t recent_max = 1'000;
constexpr std::size_t recent_bytes_max = 1UL << 20U;
/// The node says how far it has looked after so many events that do not pass the filter, so that a subscription that
/// has caught up is no further behind. A client is not made to wait for one that has not.
constexpr std::uint64_t lag_max = 10'000;

std::string end_text(const error& why) {
  return "event: end\ndata: " + problem_text(static_cast<unsigned>(http_status(why.code)), why) + "\n\n";
}

/// An event without data changes nothing but the id from which a client goes on.
std::string id_text(std::uint64_t seen) { return "id: " + cursor_text(seen) + "\n\n"; }

}  // namespace

event_feed::~event_feed() {
  if (events_) events_->stop();
}

void event_feed::start(const std::shared_ptr<channel>& node, subscribe_options options, v1::Caller caller) {
  is_live_ = !options.after;
  if (options.after) known_after_ = told_ = options.after->value;
  const std::weak_ptr<event_feed> weak = weak_from_this();
  const auto take_event = [weak](const v1::Event& event) {
    if (const auto self = weak.lock()) self->on_event(event);
  };
  events_ = std::make_shared<subscriber>(node, std::move(options), take_event, std::move(caller));
  events_->start([weak](const result<void>& done) {
    const auto self = weak.lock();
    if (!self) return;
    if (!done) return static_cast<void>(self->beat());
    self->on_subscribed();
  });
}

void event_feed::on_subscribed() {
  const std::lock_guard lock(mutex_);
  if (known_after_) return;
  known_after_ = told_ = events_->cursor().value;
  for (const auto& one : readers_) one.client->write(id_text(told_));
}

void event_feed::on_event(const v1::Event& event) {
  const std::lock_guard lock(mutex_);
  const auto text = std::make_shared<const http::piece>(write_(event), budget_);
  told_ = event.seq();
  std::erase_if(readers_, [&](const reader& one) { return one.after < told_ && !one.client->write(text); });
  recent_.emplace_back(told_, text);
  recent_bytes_ += text->text().size();
  while (!recent_.empty() &&
         (recent_.size() > recent_max || recent_bytes_ > recent_bytes_max || !budget_->has_spare_room())) {
    known_after_ = recent_.front().first;
    recent_bytes_ -= recent_.front().second->text().size();
    recent_.pop_front();
  }
}

std::optional<error> event_feed::ending() const {
  const auto state = events_->next(milliseconds{0});
  if (state || state.failure().code == errc::deadline_exceeded) return std::nullopt;
  return state.failure();
}

bool event_feed::can_serve(std::optional<std::uint64_t> after) const {
  if (!events_) return true;  // the client that it is made for
  if (ending()) return false;
  if (!after) return is_live_;
  return known_after_ && *known_after_ <= *after && *after < events_->cursor().value + lag_max;
}

bool event_feed::join(const http::exchange_ptr& client, std::optional<std::uint64_t> after) {
  const std::lock_guard lock(mutex_);
  if (!can_serve(after)) return false;
  // With an id from the start, a client that is cut off before its first event misses none. A new subscription sends
  // the id when it knows it.
  const std::string id = after || known_after_ ? id_text(after.value_or(told_)) : std::string{};
  client->begin({200, "text/event-stream", "retry: 1000\n\n" + id, {{"Cache-Control", "no-store"}}});
  for (const auto& [seq, text] : recent_) {
    if (after && seq > *after) client->write(text);
  }
  readers_.push_back({client, after.value_or(0)});
  return true;
}

bool event_feed::hand_over(event_feed& other) {
  const std::lock_guard lock(mutex_);
  std::erase_if(readers_, [&](const reader& one) { return other.join(one.client, std::max(one.after, told_)); });
  return readers_.empty();
}

bool event_feed::beat() {
  const auto end = ending();
  const std::lock_guard lock(mutex_);
  if (end) {
    for (const auto& one : readers_) {
      one.client->write(end_text(*end));
      one.client->end();
    }
    readers_.clear();
    return false;
  }
  // What was on its way at the last beat has come since: only then it may count as seen.
  told_ = std::max(told_, std::exchange(arriving_, events_->cursor().value));
  std::erase_if(readers_, [&](const reader& one) {
    return !one.client->write(known_after_ ? id_text(std::max(told_, one.after)) : ": alive\n\n");
  });
  return !readers_.empty();
}

}  // namespace hive::gateway
