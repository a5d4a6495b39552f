#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "hive/v1/event.pb.h"
#include "hive/v1/webhook.pb.h"

namespace hive {

/// A stretch of time of a trace, as OpenTelemetry has it.
struct trace_span {
  std::string trace_id;  // as in base/trace_context.hpp
  std::string span_id;
  std::string parent_id;  // empty: the trace begins here
  std::string name;
  std::int64_t begin_unix_ms = 0;
  std::int64_t end_unix_ms = 0;
  std::vector<std::pair<std::string, std::string>> attributes;
  bool is_failed = false;
  std::string message;      // why
  std::string follows_id;   // the attempt before it; empty: none
  std::string trace_state;  // the caller's W3C tracestate
};

/// What a node sends to others than its peers. Thread-safe, and waits for nobody.
class poster {
 public:
  struct answer {
    unsigned status = 0;  // of HTTP; 0: there was none
    std::string error;
    std::chrono::milliseconds took{0};
    std::chrono::milliseconds retry_after{0};  // the delay that the receiver asked for
  };

  poster() = default;
  poster(const poster&) = delete;
  poster& operator=(const poster&) = delete;
  virtual ~poster() = default;

  /// Signed by the webhook's secret. `done` is called on another thread, but not once the node stops.
  virtual void post_events(const v1::Webhook& to, const std::vector<v1::Event>& events,
                           std::function<void(answer)> done) = 0;
  /// The same with one event named webhook.test, which has the number 0.
  virtual void post_test(const v1::Webhook& to, std::function<void(answer)> done) = 0;
  /// `done` gets the reason why posts to this URL would be refused, or an empty string. It is called within seconds, on
  /// any thread. Nothing is sent to the URL.
  virtual void check_url(const std::string& url, std::function<void(std::string refusal)> done) = 0;
  /// They leave by and by; beyond what can wait the oldest are dropped.
  virtual void add_spans(std::vector<trace_span> spans) = 0;
};

}  // namespace hive
