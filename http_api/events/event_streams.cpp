#include "http_api/events/event_streams.hpp"

#include <algorithm>
#include <iterator>
#include <utility>
#include <vector>

#include <nlohmann/json.hpp>

#include "base/text.hpp"
#include "client/calls/request_caller.hpp"
#include "http_api/events/event_feed.hpp"
#include "wire/schema/message_json.hpp"

namespace hive::gateway {
namespace {

constexpr std::chrono::milliseconds beat_interval{10'000};

/// Whatever it is about, its first field is the name.
std::string name_of(const v1::Event& event) {
  const auto& reflection = *event.GetReflection();
  const auto* const part = reflection.GetOneofFieldDescriptor(event, event.GetDescriptor()->FindOneofByName("body"));
  if (part == nullptr) return {};
  const google::protobuf::Message& body = reflection.GetMessage(event, part);
  return body.GetReflection()->GetString(body, body.GetDescriptor()->FindFieldByName("name"));
}

/// In JSON an event is known by its cursor.
nlohmann::ordered_json event_json(const v1::Event& event) {
  auto value = schema::to_json(event);
  value["cursor"] = cursor_text(event.seq());
  return value;
}

nlohmann::ordered_json page_json(const v1::ReadEventsResponse& page) {
  auto list = nlohmann::ordered_json::array();
  for (const auto& event : page.events()) list.push_back(event_json(event));
  return {{"events", std::move(list)},
          {"cursor", cursor_text(page.cursor())},
          {"last_cursor", cursor_text(page.last_seq())}};
}

/// The stream has events of its own, which a published event must not pass for. No event name contains a colon.
std::string stream_name_of(const v1::Event& event) {
  const std::string name = name_of(event);
  return name == "end" || name == "status" ? "published:" + name : name;
}

std::string event_text(const v1::Event& event) {
  return "id: " + cursor_text(event.seq()) + "\nevent: " + stream_name_of(event) +
         "\ndata: " + schema::json_text(event_json(event)) + "\n\n";
}

/// The cursor behind which to go on, taken out of the query. What a client that connects again saw last counts more
/// than where it once began.
result<std::optional<std::uint64_t>> take_cursor(api_call& call) {
  const std::string after = take_field(call.query, "after");
  const std::string last(call.request.header("Last-Event-ID"));
  if (after.empty() && last.empty()) return std::optional<std::uint64_t>{};
  const auto seq = last.empty() ? parse_cursor(after, "after") : parse_cursor(last, "Last-Event-ID");
  if (!seq) return seq.failure();
  return std::optional(*seq);
}

}  // namespace

std::string cursor_text(std::uint64_t seq) { return "e" + std::to_string(seq); }

result<std::uint64_t> parse_cursor(const std::string& text, const std::string& field) {
  if (const auto seq = parse_number<std::uint64_t>(text.substr(text.starts_with('e') ? 1 : 0))) return *seq;
  return error{errc::invalid_argument, "is not an event cursor: '" + text + "'", field};
}

void event_streams::start() {
  node_->timers().after(beat_interval, [weak = weak_from_this()] {
    const auto self = weak.lock();
    if (!self) return;
    self->beat();
    self->start();
  });
}

void event_streams::beat() {
  std::vector<std::shared_ptr<event_feed>> over;  // they end without the lock
  // Nobody may join a feed between the look at it and its end.
  const std::lock_guard lock(mutex_);
  for (auto at = feeds_.begin(); at != feeds_.end();) {
    const auto first = feeds_.lower_bound(at->first);
    const bool is_needed = at->second->beat() && (at == first || !at->second->hand_over(*first->second));
    if (!is_needed) over.push_back(std::move(at->second));
    at = is_needed ? std::next(at) : feeds_.erase(at);
  }
}

void event_streams::answer(api_call call) {
  const auto after = take_cursor(call);
  if (!after) return refuse(call.exchange, after.failure());
  if (call.request.header("Accept").find("text/event-stream") == std::string_view::npos) {
    v1::ReadEventsRequest page;
    page.set_after_seq(after->value_or(0));
    if (auto read = set_fields(call.query, page); !read) return refuse(call.exchange, read.failure());
    set_request_caller(page, scoped_caller(call.who));
    return read_page(call, page);
  }
  const std::string with_status = take_field(call.query, "with_status");
  if (!with_status.empty() && with_status != "true" && with_status != "false")
    return refuse(call.exchange, {errc::invalid_argument, "must be true or false", "with_status"});
  if (with_status == "true" && call.who.has_scope()) return refuse(call.exchange, closed_to_scopes("with_status"));
  v1::EventFilter filter;
  if (auto read = set_fields(call.query, filter); !read) return refuse(call.exchange, read.failure());
  open_stream(call, std::move(filter), *after);
  if (with_status == "true") status_->join(call.exchange);
}

void event_streams::open_stream(const api_call& call, v1::EventFilter filter, std::optional<std::uint64_t> after) {
  const http::exchange_ptr& to = call.exchange;
  v1::SubscribeRequest wanted;
  *wanted.mutable_filter() = filter;
  set_request_caller(wanted, scoped_caller(call.who));
  const std::string key = wanted.SerializeAsString();
  subscribe_options options;
  options.filter = std::move(filter);
  if (after) options.after = event_seq{*after};
  const std::lock_guard lock(mutex_);
  const auto [first, last] = feeds_.equal_range(key);
  if (std::any_of(first, last, [&](const auto& one) { return one.second->join(to, after); })) return;
  const auto feed = std::make_shared<event_feed>(event_text, budget_);
  static_cast<void>(feed->join(to, after));
  feed->start(node_, std::move(options), wanted.caller());
  feeds_.emplace_hint(after ? last : first, key, feed);
}

void event_streams::read_page(const api_call& call, const v1::ReadEventsRequest& page) const {
  node_->start(
      page, repeat::always,
      [pool = pool_, exchange = call.exchange](result<v1::ReadEventsResponse> reply) {
        if (!reply) return refuse(exchange, reply.failure());
        const std::size_t bytes = json_pool::size_of(*reply);
        pool->run(bytes, exchange, json_pool::when_full::refuse,
                  [exchange, read = std::move(*reply)] { answer_json(exchange, page_json(read)); });
      },
      call.timeout);
}

}  // namespace hive::gateway
