#pragma once

#include <cstddef>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "actors/context/poster.hpp"
#include "apps/hived/outgoing/http_poster.hpp"
#include "base/periodic.hpp"

namespace hive::outgoing {

struct sender_options {
  bool may_webhooks_be_private = false;
  std::string traces_url;  // empty: spans go nowhere
  std::string version;     // of the program
  /// Told of spans that were dropped because their receiver does not keep up, and why.
  std::function<void(std::size_t count, const std::string& why)> on_dropped;
};

/// Webhooks as JSON with a signature, spans by OTLP over HTTP with JSON.
class sender final : public hive::poster {
 public:
  explicit sender(sender_options options);

  void post_events(const v1::Webhook& to, const std::vector<v1::Event>& events,
                   std::function<void(answer)> done) override;
  void add_spans(std::vector<trace_span> spans) override;

 private:
  /// One request at a time; what it had comes back if nobody took it.
  void send_spans();
  void on_sent(std::vector<trace_span> spans, const http_answer& told);
  /// With `mutex_` held.
  void take_back(std::vector<trace_span> spans, const http_answer& told);
  void drop_oldest(const std::string& why);

  const sender_options options_;
  std::mutex mutex_;
  std::deque<trace_span> spans_;
  bool is_sending_ = false;
  std::size_t request_max_ = 2'000;  // spans; half of it whenever that is too much for the receiver
  http_poster traces_{true};         // whoever runs the node has set their address
  http_poster webhooks_{options_.may_webhooks_be_private};
  std::unique_ptr<periodic> pulse_;  // last: it uses the others
};

/// The body of an ExportTraceServiceRequest.
std::string write_spans(const std::vector<trace_span>& spans, const std::string& version);

/// "t=SECONDS,v1=SIGNATURE" of "SECONDS.BODY", as the header Hive-Signature has it.
std::string signature_of(const std::string& secret, std::int64_t unix_s, const std::string& body);

}  // namespace hive::outgoing
