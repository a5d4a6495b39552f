#pragma once

#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <deque>
#include <functional>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "actors/context/poster.hpp"
#include "apps/hived/outgoing/http_poster.hpp"

namespace hive::outgoing {

using text_pairs = std::vector<std::pair<std::string, std::string>>;

/// Reads "key=value,key=value" with percent-encoded values, the format of OpenTelemetry's environment variables.
/// Returns nothing if the text is malformed or a value has a control character.
std::optional<text_pairs> parse_otel_pairs(std::string_view text);

struct collector_options {
  std::string url;
  std::string version;  // of the program
  http_route route;
  text_pairs headers;
  text_pairs resource;  // attributes; service.name defaults to "hive"
  /// Called for spans that will never arrive. The two callbacks never run at the same time.
  std::function<void(std::size_t count, const std::string& why)> on_dropped;
  /// Called for a failed request that will be retried.
  std::function<void(const std::string& why)> on_failed;
};

/// Exports spans by OTLP over HTTP with JSON, one request at a time, and retries as the specification says: after no
/// response or status 429, 502, 503 or 504, with exponential backoff or the collector's Retry-After. Thread-safe.
class span_exporter {
 public:
  explicit span_exporter(collector_options options);
  /// Sends the waiting spans, for at most one second and until the first failure.
  ~span_exporter();
  span_exporter(const span_exporter&) = delete;
  span_exporter& operator=(const span_exporter&) = delete;

  /// Beyond 50,000 waiting spans, the oldest are dropped.
  void add(std::vector<trace_span> spans);

 private:
  using clock = std::chrono::steady_clock;
  using held_lock = std::unique_lock<std::mutex>;

  void run();
  /// Sends the oldest spans, and returns how long to pause before the next request.
  std::chrono::milliseconds send_batch(held_lock& lock);
  /// Waits for the response, but not beyond the end of the flush.
  http_answer exchange(held_lock& lock, const std::vector<trace_span>& batch);
  std::chrono::milliseconds next_backoff(const http_answer& answer);
  /// With `mutex_` held.
  void drop_beyond(std::size_t spans_max, const std::string& why);

  const collector_options options_;
  std::mutex mutex_;
  std::condition_variable changed_;
  std::deque<trace_span> spans_;
  std::optional<http_answer> answer_;           // to the request in flight
  std::optional<clock::time_point> flush_end_;  // set by the destructor
  std::size_t request_max_ = 2'000;             // spans; halved whenever the collector answers 413
  std::chrono::milliseconds backoff_{0};        // 0: the last request needs no retry
  http_poster poster_{true, options_.route};    // the operator chose the address, so it may be private
  std::thread thread_;
};

}  // namespace hive::outgoing
