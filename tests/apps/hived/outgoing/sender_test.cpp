#include "apps/hived/outgoing/sender.hpp"

#include <catch2/catch.hpp>
#include <future>
#include <nlohmann/json.hpp>

#include "tests/apps/hived/outgoing/receiver.hpp"

using namespace hive;
using namespace hive::test;
using nlohmann::json;

TEST_CASE("a signature is the HMAC-SHA256 of time and body") {
  // Made with: printf '1700000000.{}' | openssl dgst -sha256 -hmac key
  CHECK(outgoing::signature_of("key", 1'700'000'000, "{}") ==
        "t=1700000000,v1=9d713ed406bb7076d4123f0dc2c39d2df5c654ed4b0cd56b52c8b4c940bd63ae");
}

TEST_CASE("events are posted with their cursors and a signature that holds") {
  receiver server;
  outgoing::sender sender({.may_webhooks_be_private = true, .traces_url = {}, .version = "1", .on_dropped = {}});
  v1::Webhook webhook;
  webhook.set_name("chat");
  webhook.set_url(server.url());
  webhook.set_secret("key");
  v1::Event event;
  event.set_seq(12);
  event.mutable_task()->set_name("task.failed");
  std::promise<poster::answer> done;
  sender.post_events(webhook, {event}, [&done](poster::answer answer) { done.set_value(std::move(answer)); });
  CHECK(done.get_future().get().status == 204);
  const auto got = server.wait(1).front();
  const json body = json::parse(got.body);
  CHECK(body.at("webhook") == "chat");
  CHECK(body.at("events").at(0).at("cursor") == "e12");
  CHECK(body.at("events").at(0).at("task").at("name") == "task.failed");
  const std::string signature(got.header("Hive-Signature"));
  const auto time = std::stoll(signature.substr(2));
  CHECK(signature == outgoing::signature_of("key", time, got.body));
}

TEST_CASE("spans that nobody took are sent again") {
  receiver server(0, 503);
  outgoing::sender sender(
      {.may_webhooks_be_private = false, .traces_url = server.url("/v1/traces"), .version = "1", .on_dropped = {}});
  trace_span one;
  one.trace_id = "0af7651916cd43dd8448eb211c80319c";
  one.span_id = "b7ad6b7169203331";
  one.name = "import";
  one.begin_unix_ms = 1'700'000'000'000;
  one.end_unix_ms = 1'700'000'000'250;
  one.attributes = {{"hive.type", "process"}};
  one.is_failed = true;
  one.message = "no such host";
  sender.add_spans({one});
  server.wait(1);
  server.answer_with(200);
  const auto got = server.wait(2);
  CHECK(got[0].body == got[1].body);
  const json span = json::parse(got[1].body).at("resourceSpans").at(0).at("scopeSpans").at(0).at("spans").at(0);
  CHECK(span.at("startTimeUnixNano") == "1700000000000000000");
  CHECK(span.at("attributes").at(0).at("value").at("stringValue") == "process");
  CHECK(span.at("status").at("code") == 2);
  CHECK_FALSE(span.contains("parentSpanId"));
}

TEST_CASE("spans that do not fit are dropped, the oldest first, and counted") {
  std::size_t dropped = 0;
  outgoing::sender sender({.may_webhooks_be_private = false,
                           .traces_url = "http://127.0.0.1:1/",
                           .version = "1",
                           .on_dropped = [&dropped](std::size_t count, const std::string&) { dropped += count; }});
  sender.add_spans(std::vector<trace_span>(60'000));
  CHECK(dropped >= 8'000);  // a request may have taken some meanwhile
  CHECK(dropped <= 10'000);
}

TEST_CASE("a webhook does not get to a private address over the connection of the traces") {
  receiver server;
  outgoing::sender sender(
      {.may_webhooks_be_private = false, .traces_url = server.url("/v1/traces"), .version = "1", .on_dropped = {}});
  sender.add_spans({trace_span{}});
  server.wait(1);
  v1::Webhook webhook;
  webhook.set_url(server.url("/secret"));
  for (int i = 0; i < 3; ++i) {
    std::promise<poster::answer> done;
    sender.post_events(webhook, {v1::Event{}}, [&done](poster::answer answer) { done.set_value(std::move(answer)); });
    const auto answer = done.get_future().get();
    CHECK(answer.status == 0);
    CHECK_THAT(answer.error, Catch::Contains("private"));
  }
  CHECK(server.wait(1).size() == 1);
}

TEST_CASE("spans that are refused do not hold up the next ones") {
  receiver server(0, 400);
  std::promise<std::pair<std::size_t, std::string>> dropped;
  outgoing::sender sender({.may_webhooks_be_private = false,
                           .traces_url = server.url("/v1/traces"),
                           .version = "1",
                           .on_dropped = [&dropped](std::size_t count, const std::string& why) {
                             dropped.set_value({count, why});
                           }});
  sender.add_spans(std::vector<trace_span>(3));
  CHECK(dropped.get_future().get() == std::pair<std::size_t, std::string>{3, "status 400"});
  server.answer_with(200);
  trace_span next;
  next.name = "next";
  sender.add_spans({next});
  CHECK_THAT(server.wait(2).back().body, Catch::Contains("next"));
}

TEST_CASE("what is too large for the collector goes in halves") {
  receiver server(0, 413);
  outgoing::sender sender(
      {.may_webhooks_be_private = false, .traces_url = server.url("/v1/traces"), .version = "1", .on_dropped = {}});
  sender.add_spans(std::vector<trace_span>(100));
  server.wait(1);
  server.answer_with(200);
  const auto got = server.wait(3);
  const auto count = [](const http::request& one) {
    return json::parse(one.body).at("resourceSpans").at(0).at("scopeSpans").at(0).at("spans").size();
  };
  CHECK(count(got.front()) == 100);
  CHECK(count(got[1]) <= 50);
}

TEST_CASE("OpenTelemetry's lists of pairs are decoded, and malformed ones are refused whole") {
  CHECK(outgoing::parse_otel_pairs(" a = b%2Cc ,,d=e=") == outgoing::text_pairs{{"a", "b,c"}, {"d", "e="}});
  CHECK_FALSE(outgoing::parse_otel_pairs(GENERATE("a", "=b", "a=%", "a=%4", "a=%zz", "a=b%0D%0Ac", "a b=c", "a=b,c")));
}
