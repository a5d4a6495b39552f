#include "apps/hived/outgoing/span_exporter.hpp"

#include <algorithm>
#include <cstdint>
#include <iterator>

#include <nlohmann/json.hpp>

#include "base/percent_decoding.hpp"
#include "base/random.hpp"
#include "base/text.hpp"
#include "wire/schema/message_json.hpp"

namespace hive::outgoing {
namespace {

using json = nlohmann::ordered_json;
using std::chrono::milliseconds;

constexpr milliseconds export_interval{1'000};
constexpr milliseconds export_backoff_max{60'000};
constexpr milliseconds flush_time_max{1'000};
constexpr std::size_t spans_waiting_max = 50'000;

bool is_retryable(unsigned status) {
  return status == 0 || status == 429 || status == 502 || status == 503 || status == 504;
}

json attribute(const std::string& name, const std::string& value) {
  return {{"key", name}, {"value", {{"stringValue", value}}}};
}

/// 64-bit numbers are text in the JSON of protobuf.
std::string nanoseconds(std::int64_t unix_ms) { return std::to_string(unix_ms) + "000000"; }

json to_json(const trace_span& one) {
  constexpr int kind_internal = 1;
  constexpr int status_error = 2;
  json made{{"traceId", one.trace_id},
            {"spanId", one.span_id},
            {"name", one.name},
            {"kind", kind_internal},
            {"startTimeUnixNano", nanoseconds(one.begin_unix_ms)},
            {"endTimeUnixNano", nanoseconds(one.end_unix_ms)}};
  if (!one.parent_id.empty()) made["parentSpanId"] = one.parent_id;
  if (!one.trace_state.empty()) made["traceState"] = one.trace_state;
  for (const auto& [name, value] : one.attributes) made["attributes"].push_back(attribute(name, value));
  if (!one.follows_id.empty())
    made["links"].push_back(
        {{"traceId", one.trace_id}, {"spanId", one.follows_id}, {"attributes", {attribute("hive.link", "retry_of")}}});
  if (one.is_failed) made["status"] = {{"code", status_error}, {"message", one.message}};
  return made;
}

/// The body of an ExportTraceServiceRequest.
std::string write_spans(const std::vector<trace_span>& spans, const collector_options& options) {
  json list = json::array();
  for (const trace_span& one : spans) list.push_back(to_json(one));
  json named{{"service.name", "hive"}};
  for (const auto& [name, value] : options.resource) named[name] = value;
  json attributes = json::array();
  for (const auto& one : named.items()) attributes.push_back(attribute(one.key(), one.value().get<std::string>()));
  const json scope{{"scope", {{"name", "hive"}, {"version", options.version}}}, {"spans", std::move(list)}};
  const json resource{{"resource", {{"attributes", std::move(attributes)}}}, {"scopeSpans", json::array({scope})}};
  return schema::json_text({{"resourceSpans", json::array({resource})}});
}

/// How many spans a successful response rejects, and why.
std::pair<std::size_t, std::string> rejected_by(const http_answer& answer) {
  const json body = json::parse(answer.body, nullptr, false);
  const auto partial = body.find("partialSuccess");
  if (partial == body.end() || !partial->is_object()) return {};
  const json count = partial->value("rejectedSpans", json{});
  const std::string digits = count.is_string() ? count.get<std::string>() : count.is_number() ? count.dump() : "";
  const json message = partial->value("errorMessage", json{});
  return {parse_leading_number(digits),
          "the collector rejected them" + (message.is_string() ? ": " + message.dump() : "")};
}

}  // namespace

std::optional<text_pairs> parse_otel_pairs(std::string_view text) {
  text_pairs pairs;
  while (!text.empty()) {
    const std::string_view entry = text.substr(0, text.find(','));
    text.remove_prefix(std::min(text.size(), entry.size() + 1));
    if (trim(entry, " \t").empty()) continue;
    const std::size_t equals = entry.find('=');
    if (equals == std::string_view::npos) return std::nullopt;
    const std::string_view name = trim(entry.substr(0, equals), " \t");
    const auto is_plain = [](char letter) { return letter > ' ' && letter <= '~' && letter != ':'; };
    auto value = percent_decoded(trim(entry.substr(equals + 1), " \t"));
    if (name.empty() || !std::all_of(name.begin(), name.end(), is_plain) || !value) return std::nullopt;
    if (std::ranges::any_of(*value, [](unsigned char byte) { return byte < ' '; })) return std::nullopt;
    pairs.emplace_back(name, *std::move(value));
  }
  return pairs;
}

span_exporter::span_exporter(collector_options options) : options_(std::move(options)), thread_([this] { run(); }) {}

span_exporter::~span_exporter() {
  {
    const std::lock_guard lock(mutex_);
    flush_end_ = clock::now() + flush_time_max;
  }
  changed_.notify_all();
  thread_.join();
}

void span_exporter::add(std::vector<trace_span> spans) {
  const std::lock_guard lock(mutex_);
  spans_.insert(spans_.end(), std::make_move_iterator(spans.begin()), std::make_move_iterator(spans.end()));
  drop_beyond(spans_waiting_max, "the collector cannot keep up");
}

void span_exporter::drop_beyond(std::size_t spans_max, const std::string& why) {
  if (spans_.size() <= spans_max) return;
  const std::size_t count = spans_.size() - spans_max;
  spans_.erase(spans_.begin(), spans_.begin() + static_cast<std::ptrdiff_t>(count));
  if (options_.on_dropped) options_.on_dropped(count, why);
}

void span_exporter::run() {
  held_lock lock(mutex_);
  milliseconds pause = export_interval;
  while (!changed_.wait_for(lock, pause, [this] { return flush_end_.has_value(); }))
    pause = spans_.empty() ? export_interval : send_batch(lock);
  const clock::time_point end = flush_end_.value_or(clock::now());
  while (!spans_.empty() && clock::now() < end) {
    send_batch(lock);
    if (backoff_.count() != 0) break;
  }
  drop_beyond(0, "the node is stopping, and the collector did not take them in time");
}

milliseconds span_exporter::send_batch(held_lock& lock) {
  constexpr unsigned status_too_large = 413;
  const auto end = spans_.begin() + static_cast<std::ptrdiff_t>(std::min(spans_.size(), request_max_));
  std::vector<trace_span> batch(std::make_move_iterator(spans_.begin()), std::make_move_iterator(end));
  spans_.erase(spans_.begin(), end);
  const http_answer answer = exchange(lock, batch);
  const std::string why = answer.status == 0 ? answer.error : "status " + std::to_string(answer.status);
  const bool is_too_large = answer.status == status_too_large && batch.size() > 1;
  if (is_too_large || is_retryable(answer.status)) {
    if (is_too_large) request_max_ = batch.size() / 2;
    spans_.insert(spans_.begin(), std::make_move_iterator(batch.begin()), std::make_move_iterator(batch.end()));
    drop_beyond(spans_waiting_max, why);
    if (is_too_large) return {};
    if (options_.on_failed) options_.on_failed(why);
    return next_backoff(answer);
  }
  backoff_ = {};
  const auto lost = answer.status / 100 == 2 ? rejected_by(answer) : std::pair{batch.size(), why};
  if (lost.first != 0 && options_.on_dropped) options_.on_dropped(std::min(lost.first, batch.size()), lost.second);
  return spans_.size() >= request_max_ ? milliseconds{0} : export_interval;
}

http_answer span_exporter::exchange(held_lock& lock, const std::vector<trace_span>& batch) {
  lock.unlock();
  http_post post;
  post.url = options_.url;
  post.headers = {"Content-Type: application/json", "User-Agent: hive/" + options_.version};
  for (const auto& [name, value] : options_.headers) post.headers.emplace_back(name).append(": ").append(value);
  post.body = write_spans(batch, options_);
  post.wants_body = true;
  poster_.post(std::move(post), [this](http_answer answer) {
    const std::lock_guard held(mutex_);
    answer_ = std::move(answer);
    changed_.notify_all();
  });
  lock.lock();
  changed_.wait(lock, [this] { return answer_ || flush_end_; });
  if (flush_end_) changed_.wait_until(lock, *flush_end_, [this] { return answer_.has_value(); });
  http_answer late;
  late.error = "there was no response before the node stopped";
  return std::exchange(answer_, std::nullopt).value_or(std::move(late));
}

milliseconds span_exporter::next_backoff(const http_answer& answer) {
  backoff_ = std::clamp(2 * backoff_, export_interval, export_backoff_max);
  // Up to a fifth more, so that the nodes of a cluster do not retry in step.
  const milliseconds jitter = backoff_ * static_cast<int>(system_random() % 200) / 1'000;
  return std::max(backoff_ + jitter, answer.retry_after);
}

}  // namespace hive::outgoing
