#include "wire/http/server.hpp"

#include <array>
#include <atomic>
#include <catch2/catch.hpp>
#include <deque>
#include <future>
#include <nlohmann/json.hpp>
#include <thread>

#include "tests/http_connection.hpp"

using namespace hive;
using namespace hive::http;
using hive::test::http_connection;
using namespace std::chrono_literals;

namespace {

/// Whether the answer is a problem of that status, and the last one of its connection.
void check_refused(http_connection& client, int status, const std::string& code) {
  const auto answer = client.receive();
  CHECK(answer.status == status);
  CHECK(answer.has("Content-Type: application/problem+json"));
  CHECK(answer.has("Connection: close"));
  const auto problem = nlohmann::json::parse(answer.body, nullptr, false);
  REQUIRE(problem.is_object());
  CHECK(problem["status"] == status);
  CHECK(problem["code"] == code);
  CHECK(client.is_ended());
}

/// Answers with what it was asked; /pieces in pieces; /later from another thread; /never keeps the exchange.
struct sample_server {
  explicit sample_server(http::limits limits = {}) {
    auto opened = http::server::open(
        "127.0.0.1", 0,
        [this](http::request request, const http::exchange_ptr& exchange) { handle(std::move(request), exchange); },
        limits);
    REQUIRE(opened.has_value());
    server = std::move(*opened);
  }

  void handle(http::request request, const http::exchange_ptr& exchange) {
    if (request.path == "/dropped") return;
    if (request.path == "/begun") return exchange->begin({200, "text/plain", "one ", {}});
    if (request.path == "/lines")
      return exchange->answer({200, "text/html\r\nSet-Cookie: a=b", {}, {{"X-Name", "a\nX-Other: b"}}});
    if (request.path == "/twice")
      return exchange->answer({200, "first", {}, {{"X-Name", "first"}, {"x-name", "last"}, {"Content-Type", "last"}}});
    if (request.path == "/broken") throw std::runtime_error("out of luck");
    if (request.path == "/pieces") {
      exchange->begin({200, "text/plain", "one ", {}});
      exchange->write("two ");
      exchange->write("three");
      return exchange->end();
    }
    if (request.path == "/disorder") {
      exchange->write("one ");
      exchange->begin({200, "text/plain", "two ", {}});
      exchange->end();
      exchange->write("three");
      return exchange->end();
    }
    if (request.path == "/endless") return stream_endlessly(exchange);
    if (request.path == "/never") {
      exchange->on_gone([this] { gone.set_value(); });
      kept = exchange;
      asked.set_value();
      return;
    }
    http::answer answer{
        200, "text/plain", request.method + " " + request.path + " " + request.query + " " + request.body, {}};
    answer.headers.push_back({"X-Seen", std::string(request.header("x-SENT"))});
    if (request.path == "/later") {
      threads.emplace_back([exchange, answer] { exchange->answer(answer); });
      return;
    }
    exchange->answer(std::move(answer));
  }

  void stream_endlessly(const http::exchange_ptr& exchange) {
    exchange->begin({200, "text/plain", {}, {}});
    threads.emplace_back([this, exchange] {
      while (exchange->write(std::string(100'000, 'x'))) ++pieces;
      given_up.set_value();
    });
  }

  ~sample_server() {
    server.reset();  // its thread begins the others
    for (auto& one : threads) one.join();
  }

  [[nodiscard]] std::uint16_t port() const { return server->port(); }

  std::promise<void> asked;
  std::promise<void> gone;
  std::promise<void> given_up;
  std::atomic<int> pieces{0};
  http::exchange_ptr kept;
  std::vector<std::thread> threads;
  std::unique_ptr<http::server> server;
};

}  // namespace

TEST_CASE("a request reaches its handler whole, and the answer its client") {
  sample_server sample;
  http_connection client(sample.port());
  const auto answer = client.ask("POST", "/path?a=b", "the body", "X-Sent: yes\r\n");
  CHECK(answer.status == 200);
  CHECK(answer.body == "POST /path a=b the body");
  CHECK(answer.has("X-Seen: yes"));
  CHECK(client.ask("POST", "/later", std::string(1'000'000, 'x')).body.size() == 1'000'000 + 13);
  CHECK(client.ask("HEAD", "/path").body.empty());
  CHECK(client.get("/path").body == "GET /path  ");  // on the same connection: a body would stand before it
}

TEST_CASE("an answer may come in pieces, also to clients that know no chunks") {
  sample_server sample;
  http_connection client(sample.port());
  for (int i = 0; i < 3; ++i) CHECK(client.get("/pieces").body == "one two three");
  http_connection old(sample.port());
  REQUIRE(old.send("GET /pieces HTTP/1.0\r\n\r\n"));
  CHECK(old.receive().status == 200);
  CHECK(old.rest() == "one two three");
}

TEST_CASE("pieces that come before the header wait for it, and those behind the end are left out") {
  sample_server sample;
  http_connection client(sample.port());
  for (int i = 0; i < 100; ++i) REQUIRE(client.get("/disorder").body == "one two ");
}

TEST_CASE("a handler that forgets or throws leaves no client waiting") {
  sample_server sample;
  http_connection client(sample.port());
  for (const auto& [path, detail] : {std::pair{"/dropped", "the request was dropped"}, {"/broken", "out of luck"}}) {
    const auto answer = client.get(path);
    CHECK(answer.status == 500);
    CHECK(answer.has("Content-Type: application/problem+json"));
    CHECK(nlohmann::json::parse(answer.body)["detail"] == detail);
  }
  CHECK(client.get("/fine").status == 200);
}

TEST_CASE("an answer that was begun and forgotten ends its connection, not like a whole one") {
  sample_server sample;
  http_connection client(sample.port());
  REQUIRE(client.send("GET /begun HTTP/1.1\r\nHost: localhost\r\n\r\n"));
  CHECK(client.rest().find("0\r\n\r\n") == std::string::npos);
  CHECK(client.is_ended());
}

TEST_CASE("no value of a header begins another one") {
  sample_server sample;
  const auto answer = http_connection(sample.port()).get("/lines");
  CHECK(answer.has("Content-Type: text/html  Set-Cookie: a=b"));
  CHECK(answer.has("X-Name: a X-Other: b"));
}

TEST_CASE("whoever makes an answer is told when its client has gone") {
  sample_server sample;
  const bool has_asked_again = GENERATE(false, true);
  {
    http_connection client(sample.port());
    REQUIRE(client.send("GET /never HTTP/1.1\r\nHost: localhost\r\n\r\n"));
    REQUIRE(sample.asked.get_future().wait_for(10s) == std::future_status::ready);
    // One after the other: this one waits.
    if (has_asked_again) REQUIRE(client.send("GET /fine HTTP/1.1\r\nHost: localhost\r\n\r\n"));
  }
  REQUIRE(sample.gone.get_future().wait_for(10s) == std::future_status::ready);
  sample.kept->answer({200, "text/plain", "too late", {}});
  CHECK(http_connection(sample.port()).get("/fine").status == 200);
}

TEST_CASE("a client that takes nothing of an endless answer is given up, within the limit") {
  http::limits limits;
  limits.waiting_bytes_max = 1'000'000;
  sample_server sample(limits);
  http_connection client(sample.port());
  REQUIRE(client.send("GET /endless HTTP/1.1\r\nHost: localhost\r\n\r\n"));
  REQUIRE(sample.given_up.get_future().wait_for(20s) == std::future_status::ready);
  CHECK(sample.pieces > 5);
}

TEST_CASE("requests that come before the last one is answered are answered in order") {
  sample_server sample;
  http_connection client(sample.port());
  std::string many;
  for (int i = 0; i < 50; ++i)
    many +=
        "GET /" + std::string(i % 3 == 0 ? "later" : "now") + "?" + std::to_string(i) + " HTTP/1.1\r\nHost: x\r\n\r\n";
  REQUIRE(client.send(many));
  for (int i = 0; i < 50; ++i)
    REQUIRE(client.receive().body == "GET /" + std::string(i % 3 == 0 ? "later " : "now ") + std::to_string(i) + " ");
}

TEST_CASE("what is no HTTP, too long a header and too long a body are refused, each with its status") {
  http::limits limits;
  limits.body_bytes_max = 10'000;
  sample_server sample(limits);
  const std::pair<std::string, int> rows[] = {
      {"hello\r\n\r\n", 400},
      {std::string("\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03", 11), 400},
      {"GET / HTTP/2.0\r\n\r\n", 400},
      {"GET / HTTP/1.1\r\nContent-Length: many\r\n\r\n", 400},
      {"POST / HTTP/1.1\r\nTransfer-Encoding: gzip\r\n\r\nPOST /smuggled HTTP/1.1\r\nContent-Length: 0\r\n\r\n", 400},
      {"POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\nzz\r\n{}\r\n", 400},
      {"GET / HTTP/1.1\r\nX: " + std::string(20'000, 'x') + "\r\n\r\n", 431},
      {"POST / HTTP/1.1\r\nContent-Length: 10001\r\n\r\n", 413},
      {"POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n2711\r\n" + std::string(10'001, 'x') + "\r\n0\r\n\r\n",
       413}};
  for (const auto& [text, status] : rows) {
    INFO(text.substr(0, 60));
    http_connection client(sample.port());
    REQUIRE(client.send(text));
    check_refused(client, status, "invalid_argument");
  }
  CHECK(http_connection(sample.port()).ask("POST", "/", std::string(10'000, 'x')).status == 200);
}

TEST_CASE("a client that asks first whether its body is wanted is told to go on") {
  sample_server sample;
  http_connection client(sample.port());
  REQUIRE(client.send("POST /x HTTP/1.1\r\nHost: x\r\nContent-Length: 4\r\nExpect: 100-continue\r\n\r\n"));
  CHECK(client.receive(false).status == 100);
  REQUIRE(client.send("body"));
  CHECK(client.receive().body == "POST /x  body");
}

TEST_CASE("a request that does not come to its end is told so") {
  http::limits limits;
  limits.header = limits.body = 2s;
  sample_server sample(limits);
  for (const char* half : {"GET / HTTP/1.1\r\nHost:", "POST / HTTP/1.1\r\nContent-Length: 9\r\n\r\nhalf"}) {
    INFO(half);
    http_connection client(sample.port());
    REQUIRE(client.send(half));
    check_refused(client, 408, "deadline_exceeded");
  }
  http_connection known(sample.port());
  REQUIRE(known.get("/first").status == 200);
  REQUIRE(known.send("GET / HTTP/1.1\r\nHost:"));  // long before the time between two requests is over
  check_refused(known, 408, "deadline_exceeded");
}

TEST_CASE("a client that finds all connections busy is told so") {
  http::limits limits;
  limits.connections_max = 1;
  sample_server sample(limits);
  http_connection busy(sample.port());
  REQUIRE(busy.send("POST /x HTTP/1.1\r\nHost: x\r\nContent-Length: 4\r\nExpect: 100-continue\r\n\r\n"));
  REQUIRE(busy.receive(false).status == 100);
  http_connection refused(sample.port());
  check_refused(refused, 503, "unavailable");
  REQUIRE(busy.send("body"));
  CHECK(busy.receive().status == 200);
}

TEST_CASE("silent connections end, and lock out nobody") {
  http::limits limits;
  limits.connections_max = 20;
  limits.header = 2s;
  sample_server sample(limits);
  http_connection silent(sample.port());
  REQUIRE(silent.is_open());
  CHECK(silent.is_ended());
  std::vector<std::unique_ptr<http_connection>> crowd;
  for (int i = 0; i < 100; ++i) {
    crowd.push_back(std::make_unique<http_connection>(sample.port()));
    if (i % 10 == 0) REQUIRE(http_connection(sample.port()).get("/fine").status == 200);
  }
}

TEST_CASE("a piece that many streams share counts once, and everything is refunded") {
  const auto budget = std::make_shared<stream_budget>(1'000'000);
  {
    std::deque<stream_buffer> streams;
    const auto shared = std::make_shared<const piece>(std::string(100'000, 'x'), budget);
    for (int i = 0; i < 100; ++i)
      CHECK(streams.emplace_back(4'000'000, budget).push(shared) == stream_buffer::pushed::first);
    CHECK(budget->used_bytes() > 100'000);
    CHECK(budget->used_bytes() < 110'000);
    streams[0].pop();
    streams[1].set_gone();
    CHECK(streams[1].push(shared) == stream_buffer::pushed::closed);
  }
  CHECK(budget->used_bytes() == 0);
}

TEST_CASE("when the stream budget is spent, only a client that has read everything gets more") {
  const auto budget = std::make_shared<stream_budget>(1'000);
  const auto make = [&](std::size_t bytes) { return std::make_shared<const piece>(std::string(bytes, 'x'), budget); };
  stream_buffer slow(4'000'000, budget);
  stream_buffer fast(4'000'000, budget);
  CHECK(slow.push(make(1'000)) == stream_buffer::pushed::first);
  CHECK(fast.push(make(1)) == stream_buffer::pushed::first);
  CHECK(slow.push(make(1)) == stream_buffer::pushed::overflow);
  slow.pop();
  CHECK(slow.push(make(1)) == stream_buffer::pushed::closed);  // it would follow a gap
}

TEST_CASE("when the stream budget is tight, the client that is furthest behind is disconnected") {
  http::limits limits;
  limits.streams = std::make_shared<stream_budget>(20'000'000);
  std::promise<void> slow_is_gone;
  std::array<std::promise<exchange_ptr>, 2> begun;
  const auto opened = http::server::open(
      "127.0.0.1", 0,
      [&](const http::request& request, const exchange_ptr& exchange) {
        exchange->begin({200, "text/plain", {}, {}});
        begun.at(request.path == "/slow" ? 0 : 1).set_value(exchange);
      },
      limits);
  REQUIRE(opened.has_value());
  http_connection slow((*opened)->port());
  http_connection other((*opened)->port());
  REQUIRE(slow.send("GET /slow HTTP/1.1\r\nHost: localhost\r\n\r\n"));
  REQUIRE(other.send("GET /other HTTP/1.1\r\nHost: localhost\r\n\r\n"));
  const auto to_slow = begun[0].get_future().get();
  const auto to_other = begun[1].get_future().get();
  to_slow->on_gone([&] { slow_is_gone.set_value(); });
  CHECK(to_slow->write(std::string(12'000'000, 'x')));
  CHECK(to_other->write(std::string(4'000'000, 'y')));
  REQUIRE(slow_is_gone.get_future().wait_for(20s) == std::future_status::ready);
  to_other->end();
  CHECK(other.receive().body.size() == 4'000'000);
}

TEST_CASE("of several headers with one name, only the last one is sent") {
  sample_server sample;
  const auto answer = http_connection(sample.port()).get("/twice");
  CHECK(answer.has("x-name: last"));
  CHECK(answer.has("Content-Type: last"));
  CHECK(answer.head.find("first") == std::string::npos);
}

TEST_CASE("an answer that the socket takes only in part arrives intact") {
  sample_server sample;
  http_connection client(sample.port());
  std::string body;
  for (int i = 0; body.size() < (8U << 20U); ++i) body.append(1000, 'x').append(std::to_string(i));
  CHECK((client.ask("POST", "/path", body).body == "POST /path  " + body));
  CHECK(client.get("/path").body == "GET /path  ");
}

TEST_CASE("a job from another thread wakes the server") {
  sample_server sample;
  const auto post = sample.server->poster();
  // If only the server's own timer woke it, this would take four minutes.
  const auto deadline = std::chrono::steady_clock::now() + 60s;
  for (int i = 0; i < 1000; ++i) {
    const auto done = std::make_shared<std::promise<void>>();
    auto has_run = done->get_future();
    post([done] { done->set_value(); });
    REQUIRE(has_run.wait_until(deadline) == std::future_status::ready);
  }
}

TEST_CASE("jobs that keep posting jobs do not starve requests") {
  std::function<void()> endless;  // outlives the server's thread
  sample_server sample;
  endless = [&endless, post = sample.server->poster()] { post(endless); };
  endless();
  CHECK(http_connection(sample.port()).get("/path").status == 200);
}
