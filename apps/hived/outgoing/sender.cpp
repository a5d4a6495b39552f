#include "apps/hived/outgoing/sender.hpp"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <utility>

#include <nlohmann/json.hpp>

#include "wire/gate/access/access_token.hpp"
#include "wire/schema/message_json.hpp"

namespace hive::outgoing {
namespace {

using json = nlohmann::ordered_json;

constexpr std::chrono::milliseconds pulse_interval{1'000};
constexpr std::size_t spans_waiting_max = 50'000;
constexpr unsigned status_first_good = 200;
constexpr unsigned status_first_other = 300;
constexpr unsigned status_too_large = 413;

/// The same spans would be refused again.
bool is_refused(unsigned status) { return status >= 400 && status < 500 && status != 408 && status != 429; }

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
  for (const auto& [name, value] : one.attributes) made["attributes"].push_back(attribute(name, value));
  if (!one.follows_id.empty())
    made["links"].push_back(
        {{"traceId", one.trace_id}, {"spanId", one.follows_id}, {"attributes", {attribute("hive.link", "retry_of")}}});
  if (one.is_failed) made["status"] = {{"code", status_error}, {"message", one.message}};
  return made;
}

std::int64_t now_unix_s() {
  const auto now = std::chrono::system_clock::now().time_since_epoch();
  return std::chrono::duration_cast<std::chrono::seconds>(now).count();
}

}  // namespace

std::string write_spans(const std::vector<trace_span>& spans, const std::string& version) {
  json list = json::array();
  for (const trace_span& one : spans) list.push_back(to_json(one));
  const json scope{{"scope", {{"name", "hive"}, {"version", version}}}, {"spans", std::move(list)}};
  const json resource{{"resource", {{"attributes", {attribute("service.name", "hive")}}}}, {"scopeSpans", {scope}}};
  return schema::json_text({{"resourceSpans", {resource}}});
}

std::string signature_of(const std::string& secret, std::int64_t unix_s, const std::string& body) {
  const std::string time = std::to_string(unix_s);
  return "t=" + time + ",v1=" + gate::sign(secret, time + "." + body);
}

sender::sender(sender_options options) : options_(std::move(options)) {
  if (!options_.traces_url.empty()) pulse_ = std::make_unique<periodic>(pulse_interval, [this] { send_spans(); });
}

void sender::post_events(const v1::Webhook& to, const std::vector<v1::Event>& events,
                         std::function<void(answer)> done) {
  json list = json::array();
  for (const v1::Event& event : events) {
    list.push_back(schema::to_json(event));
    list.back()["cursor"] = "e" + std::to_string(event.seq());
  }
  http_post post;
  post.url = to.url();
  post.body = schema::json_text({{"webhook", to.name()}, {"events", std::move(list)}});
  post.headers = {"Content-Type: application/json", "User-Agent: hive/" + options_.version,
                  "Hive-Signature: " + signature_of(to.secret(), now_unix_s(), post.body)};
  webhooks_.post(std::move(post), [done = std::move(done)](const http_answer& told) {
    done({told.status, told.error, told.took});
  });
}

void sender::add_spans(std::vector<trace_span> spans) {
  if (options_.traces_url.empty()) return;
  const std::lock_guard lock(mutex_);
  spans_.insert(spans_.end(), std::make_move_iterator(spans.begin()), std::make_move_iterator(spans.end()));
  drop_oldest("the collector cannot keep up");
}

void sender::drop_oldest(const std::string& why) {
  if (spans_.size() <= spans_waiting_max) return;
  const std::size_t count = spans_.size() - spans_waiting_max;
  spans_.erase(spans_.begin(), spans_.begin() + static_cast<std::ptrdiff_t>(count));
  if (options_.on_dropped) options_.on_dropped(count, why);
}

void sender::send_spans() {
  std::vector<trace_span> taken;
  {
    const std::lock_guard lock(mutex_);
    if (is_sending_ || spans_.empty()) return;
    const auto end = spans_.begin() + static_cast<std::ptrdiff_t>(std::min(spans_.size(), request_max_));
    taken.assign(std::make_move_iterator(spans_.begin()), std::make_move_iterator(end));
    spans_.erase(spans_.begin(), end);
    is_sending_ = true;
  }
  http_post post;
  post.url = options_.traces_url;
  post.headers = {"Content-Type: application/json"};
  post.body = write_spans(taken, options_.version);
  const auto kept = std::make_shared<std::vector<trace_span>>(std::move(taken));
  traces_.post(std::move(post), [this, kept](const http_answer& told) { on_sent(std::move(*kept), told); });
}

void sender::take_back(std::vector<trace_span> spans, const http_answer& told) {
  const std::string why = told.error.empty() ? "status " + std::to_string(told.status) : told.error;
  const bool is_too_much = told.status == status_too_large && spans.size() > 1;
  if (is_too_much) request_max_ = spans.size() / 2;
  if (is_refused(told.status) && !is_too_much) {
    if (options_.on_dropped) options_.on_dropped(spans.size(), why);
    return;
  }
  spans_.insert(spans_.begin(), std::make_move_iterator(spans.begin()), std::make_move_iterator(spans.end()));
  drop_oldest(why);
}

void sender::on_sent(std::vector<trace_span> spans, const http_answer& told) {
  const bool is_taken = told.status >= status_first_good && told.status < status_first_other;
  bool has_more = false;
  {
    const std::lock_guard lock(mutex_);
    is_sending_ = false;
    if (!is_taken) take_back(std::move(spans), told);
    has_more = is_taken && spans_.size() >= request_max_;
  }
  if (has_more) send_spans();
}

}  // namespace hive::outgoing
