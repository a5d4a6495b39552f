// What the HTTP API sends piece by piece or byte for byte, and what long requests do to others, by real processes.
#include <algorithm>
#include <catch2/catch.hpp>
#include <chrono>
#include <fstream>
#include <future>
#include <list>
#include <nlohmann/json.hpp>
#include <sstream>

#include "tests/http_connection.hpp"
#include "tests/integration/support/node_fixture.hpp"

using namespace hive;
using namespace hive::test;
using nlohmann::json;

namespace {

const std::string base = "/api/v1";

json ask(const node& server, const std::string& method, const std::string& path, const json& body = nullptr,
         int status = 200, const std::string& headers = {}) {
  const auto answer = http_connection(server.http_port())
                          .ask(method, base + path, body.is_null() ? std::string{} : body.dump(), headers);
  INFO(method << " " << path << "\n" << answer.head << answer.body.substr(0, 1'000));
  REQUIRE(answer.status == status);
  return answer.body.empty() ? json{} : json::parse(answer.body);
}

std::string create(const node& server) { return ask(server, "POST", "/tasks", {{"type", "t"}}, 201).at("task_id"); }

/// The node looks after each 10,000 events whether there are too many.
void publish(const node& server, const std::string& name, int thousands) {
  const json event{{"task", {{"name", name}}}};
  for (int i = 0; i < thousands; ++i) ask(server, "POST", "/events", json(1'000, event));
}

bool is_purged(const node& server, const std::string& cursor) {
  return http_connection(server.http_port()).get(base + "/events?limit=1&after=" + cursor).status == 412;
}

struct event_stream {
  event_stream(const node& server, const std::string& query) : connection(server.http_port()) {
    REQUIRE(connection.send("GET " + base + "/events?" + query +
                            " HTTP/1.1\r\nHost: localhost\r\nAccept: text/event-stream\r\n\r\n"));
    REQUIRE(connection.receive_head().status == 200);
  }

  /// The next event with data.
  std::string next() {
    std::string text = connection.receive_chunk();
    while (!text.empty() && text.find("\ndata: ") == std::string::npos) text = connection.receive_chunk();
    return text;
  }

  http_connection connection;
};

/// Whether a connection to this port has bytes that are on their way or unread.
bool has_unread_bytes(std::uint16_t port) {
  std::ostringstream hexadecimal;
  hexadecimal << std::hex << std::uppercase << port << ' ';
  std::ifstream sockets("/proc/net/tcp");
  for (std::string line; std::getline(sockets, line);) {
    const auto state = line.find(" 01 ");  // established; the addresses come before it, and the queues after it
    if (state == std::string::npos || line.find(hexadecimal.str()) > state) continue;
    if (line.find(" 01 00000000:00000000 ") != state) return true;
  }
  return false;
}

}  // namespace

TEST_CASE("events are read and followed from the start of what is kept when the first ones are purged") {
  const node server({"--set", "events.events_max=1000"});
  publish(server, "often.happened", 11);
  REQUIRE(eventually([&] { return is_purged(server, "e1"); }));
  CHECK(ask(server, "GET", "/events?limit=1").at("events").size() == 1);
  CHECK(event_stream(server, "after=e0").next().find("event: often.happened\n") != std::string::npos);
  const auto tail = server.ctl({"events", "tail", "--from-start", "--limit", "1"});
  CHECK(tail.status == 0);
  CHECK(tail.output.find("often.happened") != std::string::npos);
}

TEST_CASE("a client that waits for rare events learns from where to go on while others are purged") {
  const node server({"--set", "events.events_max=5000"});
  create(server);
  event_stream rare(server, "name=rare.happened");
  REQUIRE(eventually([&] { return ask(server, "GET", "/status").at("subscribers") == 1; }));
  const std::string begun = ask(server, "GET", "/events?limit=1").at("last_cursor");
  publish(server, "often.happened", 11);
  REQUIRE(eventually([&] { return is_purged(server, begun); }));
  std::string known = begun;
  for (int piece = 0; piece < 5 && is_purged(server, known); ++piece) {
    const auto text = rare.connection.receive_chunk();
    if (text.starts_with("id: ")) known = text.substr(4, text.find('\n') - 4);
  }
  CHECK_FALSE(is_purged(server, known));
  publish(server, "rare.happened", 1);
  CHECK(event_stream(server, "name=rare.*&after=" + known).next().find("rare.happened") != std::string::npos);
}

TEST_CASE("streams of the same events share a subscription, wherever they began") {
  const node server;
  create(server);
  const std::string cursor = ask(server, "GET", "/events?limit=1").at("last_cursor");
  std::list<event_stream> streams;
  for (int i = 0; i < 20; ++i) streams.emplace_back(server, "name=task.created&after=" + cursor);
  const auto second = create(server);
  for (auto& one : streams) CHECK(one.next().find(second) != std::string::npos);
  CHECK(ask(server, "GET", "/status").at("subscribers") == 1);

  event_stream late(server, "name=task.created&after=e0");
  CHECK(late.next().find(second) == std::string::npos);
  CHECK(late.next().find(second) != std::string::npos);
  CHECK(eventually([&] { return ask(server, "GET", "/status").at("subscribers") == 1; }));
  const auto third = create(server);
  CHECK(late.next().find(third) != std::string::npos);
  CHECK(streams.front().next().find(third) != std::string::npos);
}

TEST_CASE("a log that breaks off does not look whole") {
  const node server;
  // The task has to go between two looks at its log, which mostly works at once.
  const auto breaks_off = [&] {
    const std::string task = "/tasks/" + create(server);
    ask(server, "PATCH", task, {{"state", "running"}});
    http_connection reader(server.http_port());
    REQUIRE(reader.send("GET " + base + task +
                        "/logs?follow=true HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n"));
    REQUIRE(reader.receive_head().status == 200);
    ask(server, "PATCH", task, {{"state", "completed"}});
    ask(server, "DELETE", task);
    return !reader.rest().ends_with("0\r\n\r\n") && reader.is_ended();
  };
  CHECK(eventually(breaks_off));
}

TEST_CASE("a browser runs no script that a task holds, and its content type is no other header") {
  const node server;
  const std::string task = "/tasks/" + create(server);
  ask(server, "PATCH", task, {{"state", "running"}});
  json update{{"state", "completed"}, {"result", "<script>"}, {"result_content_type", "text/html\r\nSet-Cookie: a=b"}};
  CHECK(ask(server, "PATCH", task, update, 400).at("field") == "result_content_type");
  update["result_content_type"] = "text/html";
  ask(server, "PATCH", task, update);
  for (const char* content : {"/result", "/payload"}) {
    const auto answer = http_connection(server.http_port()).get(base + task + content);
    CHECK(answer.status == 200);
    CHECK(answer.has("Content-Security-Policy: sandbox"));
    CHECK(answer.has("X-Content-Type-Options: nosniff"));
  }
}

TEST_CASE("a list with an idempotency key is created once") {
  const node server;
  const json list(3, {{"type", "t"}});
  const auto first = ask(server, "POST", "/tasks", list, 200, "Idempotency-Key: batch\r\n").at("items");
  const auto again = ask(server, "POST", "/tasks", list, 200, "Idempotency-Key: batch\r\n").at("items");
  REQUIRE(again.size() == 3);
  for (std::size_t i = 0; i < again.size(); ++i) CHECK(again.at(i).at("task_id") == first.at(i).at("task_id"));
  CHECK(ask(server, "GET", "/tasks").at("tasks").size() == 3);
  const std::string long_key = "Idempotency-Key: " + std::string(127, 'k') + "\r\n";
  CHECK(ask(server, "POST", "/tasks", list, 400, long_key).at("field") == "Idempotency-Key");
  ask(server, "POST", "/tasks", list.at(0), 201, long_key);
}

TEST_CASE("a request that takes long to read holds up no others") {
  const node server;
  std::string plan = R"({"document": {"name": "p", "steps": [)";
  for (int i = 0; i < 200'000; ++i)
    plan += R"({"name": "s)" + std::to_string(i) + R"(", "task": {"type": "t", "payload": {"a": [1, 2, 3]}}}, )";
  plan += R"({"unknown": 1}]}})";  // so that reading it is all there is to do
  http_connection slow(server.http_port(), 120);
  REQUIRE(slow.send("POST " + base + "/plans HTTP/1.1\r\nHost: localhost\r\nContent-Length: " +
                    std::to_string(plan.size() + 1) + "\r\n\r\n" + plan));
  REQUIRE(eventually([&] { return !has_unread_bytes(server.http_port()); }));
  REQUIRE(slow.send(" "));  // the last byte, at which the node starts to parse
  auto status = std::async(std::launch::async, [&] { return slow.receive().status; });
  http_connection other(server.http_port(), 120);
  for (int i = 0; i < 3; ++i) {
    CHECK(other.get(base + "/status").status == 200);
    CHECK(status.wait_for(std::chrono::milliseconds{5}) == std::future_status::timeout);
  }
  CHECK(status.get() == 400);
}
