#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "actors/context/poster.hpp"
#include "apps/hived/outgoing/http_poster.hpp"
#include "apps/hived/outgoing/span_exporter.hpp"

namespace hive::outgoing {

struct sender_options {
  bool may_webhooks_be_private = false;
  std::string traces_url;  // empty: spans go nowhere
  std::string version;     // of the program
  /// These and the `traces_` fields are as in collector_options.
  std::function<void(std::size_t count, const std::string& why)> on_dropped;
  std::function<void(const std::string& why)> on_traces_failed = {};
  http_route traces_route = {};
  text_pairs traces_headers = {};
  text_pairs traces_resource = {};
  http_route webhooks_route = {};
};

/// Webhooks as JSON with a signature, spans by OTLP over HTTP with JSON.
class sender final : public hive::poster {
 public:
  explicit sender(const sender_options& options);

  void post_events(const v1::Webhook& to, const std::vector<v1::Event>& events,
                   std::function<void(answer)> done) override;
  void post_test(const v1::Webhook& to, std::function<void(answer)> done) override;
  void check_url(const std::string& url, std::function<void(std::string refusal)> done) override;
  void add_spans(std::vector<trace_span> spans) override;

 private:
  /// `events`: JSON objects, separated by commas. `content_id`: the same for the same events.
  [[nodiscard]] http_post signed_post(const v1::Webhook& to, const std::string& events,
                                      const std::string& content_id) const;

  const std::string version_;
  http_poster webhooks_;
  std::unique_ptr<span_exporter> traces_;  // null: spans go nowhere
};

/// "t=SECONDS,v1=SIGNATURE" of "SECONDS.BODY", as the header Hive-Signature has it.
std::string signature_of(const std::string& secret, std::int64_t unix_s, const std::string& body);

}  // namespace hive::outgoing
