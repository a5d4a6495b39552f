#include "apps/hived/certificate_watch.hpp"

#include <chrono>
#include <utility>

#include <spdlog/spdlog.h>

#include "actors/node/notices.hpp"
#include "config/logging.hpp"

namespace hive::apps {

certificate_watch::certificate_watch(const listener& clients, service_context& context)
    : context_(context), thread_(std::chrono::seconds{1}, [this, &clients] { look(clients.tls()->expiry_unix_s()); }) {}

void certificate_watch::look(std::int64_t expiry_unix_s) {
  context_.certificate_expiry_unix_s = expiry_unix_s;
  const auto left = std::chrono::seconds{expiry_unix_s} - std::chrono::milliseconds{context_.now_unix_ms()};
  const std::int64_t days_left = std::chrono::floor<std::chrono::days>(left).count();
  if (std::exchange(last_days_left_, days_left) == days_left || days_left >= certificate_notice_days) return;
  const auto& file = context_.config.tls.certificate;
  const char* const advice = "renew it, for example with hivectl tls rotate, and copy the new files over the old ones";
  if (days_left < 0) {
    config::logger("gate")->error("the node's certificate or its CA has expired file=\"{}\": {}", file, advice);
  } else {
    config::logger("gate")->warn("the node's certificate or its CA expires soon file=\"{}\" days_left={}: {}", file,
                                 days_left, advice);
  }
}

}  // namespace hive::apps
