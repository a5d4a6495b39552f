#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include "client/types.hpp"
#include "hive/v1/api.pb.h"
#include "http_api/events/status_feed.hpp"
#include "http_api/requests/api.hpp"

namespace hive::gateway {

class event_feed;

/// Events as server-sent events: replayed from a cursor and then live, also over a lost node. A client that does not
/// keep up loses its connection, and comes back with the last id that it saw. Streams with the same filter share a
/// subscription as soon as they have the same past, so that thousands of open pages cost the node one. Thread-safe.
class event_streams : public std::enable_shared_from_this<event_streams> {
 public:
  /// `own`: the node that this is a part of, of whose status streams can tell.
  event_streams(std::shared_ptr<channel> node, std::shared_ptr<channel> own, json_pool_ptr pool,
                http::stream_budget_ptr budget)
      : node_(std::move(node)),
        pool_(std::move(pool)),
        budget_(std::move(budget)),
        status_(std::make_shared<status_feed>(std::move(own))) {}

  /// Begins to send ids in between, so that both sides notice a dead connection and clients know where to go on.
  void start();
  /// GET /events: a stream for who accepts text/event-stream, else a page.
  void answer(api_call call);

 private:
  void open_stream(const api_call& call, v1::EventFilter filter, std::optional<std::uint64_t> after);
  void read_page(const api_call& call, const v1::ReadEventsRequest& page) const;
  void beat();

  const std::shared_ptr<channel> node_;
  const json_pool_ptr pool_;
  const http::stream_budget_ptr budget_;
  const std::shared_ptr<status_feed> status_;
  std::mutex mutex_;
  /// By filter and scoped caller. The first one is live, if any is; those that replay the past hand their clients over
  /// to it.
  std::multimap<std::string, std::shared_ptr<event_feed>> feeds_;
};

/// Where to go on: opaque, so that a cluster of several logs can tell more with it.
std::string cursor_text(std::uint64_t seq);
result<std::uint64_t> parse_cursor(const std::string& text, const std::string& field);

}  // namespace hive::gateway
