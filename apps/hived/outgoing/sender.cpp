#include "apps/hived/outgoing/sender.hpp"

#include <chrono>
#include <utility>

#include <nlohmann/json.hpp>

#include "base/random.hpp"
#include "base/wall_clock.hpp"
#include "wire/gate/access/access_token.hpp"
#include "wire/gate/access/standard_signature.hpp"
#include "wire/schema/message_json.hpp"

namespace hive::outgoing {
namespace {

/// Less than a client waits for its request by default.
constexpr std::chrono::milliseconds test_timeout{8'000};
constexpr std::size_t message_id_digits = 32;

/// The event's JSON text is extended, not parsed again, so that users' data in it stays exact.
std::string with_cursor(const v1::Event& event) {
  std::string text = schema::to_json_text(event);
  text.pop_back();
  if (text.size() > 1) text += ',';
  return text + R"("cursor":"e)" + std::to_string(event.seq()) + "\"}";
}

std::function<void(http_answer)> passed_to(std::function<void(poster::answer)> done) {
  return [done = std::move(done)](const http_answer& told) {
    done({told.status, told.error, told.took, told.retry_after});
  };
}

}  // namespace

std::string signature_of(const std::string& secret, std::int64_t unix_s, const std::string& body) {
  const std::string time = std::to_string(unix_s);
  return "t=" + time + ",v1=" + gate::sign(secret, time + "." + body);
}

sender::sender(const sender_options& options)
    : version_(options.version), webhooks_(options.may_webhooks_be_private, options.webhooks_route) {
  if (options.traces_url.empty()) return;
  traces_ = std::make_unique<span_exporter>(collector_options{options.traces_url, options.version, options.traces_route,
                                                              options.traces_headers, options.traces_resource,
                                                              options.on_dropped, options.on_traces_failed});
}

http_post sender::signed_post(const v1::Webhook& to, const std::string& events, const std::string& content_id) const {
  const std::int64_t unix_s = wall_clock_ms() / 1'000;
  // A retry has the same id, on whichever node leads. Another webhook's post of the same events has another.
  const std::string message_id =
      "msg_" + gate::sign(to.name(), std::to_string(to.created_unix_ms()) + content_id).substr(0, message_id_digits);
  http_post post;
  post.url = to.url();
  post.body =
      R"({"webhook":)" + schema::json_text(nlohmann::ordered_json(to.name())) + R"(,"events":[)" + events + "]}";
  post.headers = {"Content-Type: application/json",
                  "User-Agent: hive/" + version_,
                  "Hive-Signature: " + signature_of(to.secret(), unix_s, post.body),
                  "webhook-id: " + message_id,
                  "webhook-timestamp: " + std::to_string(unix_s),
                  "webhook-signature: " + gate::standard_signature_of(to.secret(), message_id, unix_s, post.body)};
  return post;
}

void sender::post_events(const v1::Webhook& to, const std::vector<v1::Event>& events,
                         std::function<void(answer)> done) {
  std::string list;
  std::string numbers;
  for (const v1::Event& event : events) {
    list.append(list.empty() ? "" : ",").append(with_cursor(event));
    numbers.append(" ").append(std::to_string(event.seq()));
  }
  webhooks_.post(signed_post(to, list, numbers), passed_to(std::move(done)));
}

void sender::post_test(const v1::Webhook& to, std::function<void(answer)> done) {
  v1::Event event;
  event.set_time_unix_ms(wall_clock_ms());
  event.mutable_webhook()->set_name("webhook.test");
  event.mutable_webhook()->set_webhook_name(to.name());
  http_post post = signed_post(to, with_cursor(event), " test " + std::to_string(system_random()));
  post.timeout = test_timeout;
  webhooks_.post(std::move(post), passed_to(std::move(done)));
}

void sender::check_url(const std::string& url, std::function<void(std::string)> done) {
  webhooks_.check(url, std::move(done));
}

void sender::add_spans(std::vector<trace_span> spans) {
  if (traces_) traces_->add(std::move(spans));
}

}  // namespace hive::outgoing
