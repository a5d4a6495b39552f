#include "http_api/events/status_feed.hpp"

#include <chrono>
#include <string>
#include <utility>

#include <nlohmann/json.hpp>

#include "wire/schema/message_json.hpp"

namespace hive::gateway {
namespace {

constexpr std::chrono::milliseconds interval{2'000};
/// The one that has just ended, too: what happened at its end is in no earlier answer.
constexpr std::uint32_t periods = 2;

}  // namespace

void status_feed::join(const http::exchange_ptr& client) {
  {
    const std::lock_guard lock(mutex_);
    readers_.push_back(client);
    if (std::exchange(is_asking_, true)) return;
  }
  ask();
}

void status_feed::ask() {
  v1::StatusRequest request;
  request.set_activity_periods(periods);
  own_->start(
      request, repeat::never,
      [weak = weak_from_this()](result<v1::StatusResponse> status) {
        const auto self = weak.lock();
        if (!self) return;
        if (!status) return self->tell({});
        self->own_->start(
            v1::ClusterStatusRequest{}, repeat::never,
            [weak, status = std::move(*status)](const result<v1::ClusterStatusResponse>& cluster) {
              const auto again = weak.lock();
              if (!again) return;
              nlohmann::ordered_json data{{"status", schema::to_json(status)}};
              if (cluster) data["cluster"] = schema::to_json(*cluster);
              again->tell("event: status\ndata: " + schema::json_text(data) + "\n\n");
            },
            interval);
      },
      interval);
}

void status_feed::tell(const std::string& text) {
  {
    const std::lock_guard lock(mutex_);
    // A comment finds out who has gone while the node does not answer.
    std::erase_if(readers_, [&](const http::exchange_ptr& one) { return !one->write(text.empty() ? ":\n\n" : text); });
    is_asking_ = !readers_.empty();
    if (!is_asking_) return;
  }
  own_->timers().after(interval, [weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->ask();
  });
}

}  // namespace hive::gateway
