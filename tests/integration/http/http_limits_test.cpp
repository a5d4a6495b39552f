// What the HTTP API takes at most, where it listens and whom its settings let in, by real processes.
#include <unistd.h>

#include <catch2/catch.hpp>
#include <fstream>
#include <nlohmann/json.hpp>

#include "apps/hive-bench/nodes/free_ports.hpp"
#include "tests/http_connection.hpp"
#include "tests/integration/support/node_fixture.hpp"
#include "tests/silent_listener.hpp"
#include "tests/skip.hpp"

using namespace hive;
using namespace hive::test;
using nlohmann::json;

namespace {

const std::string base = "/api/v1";

/// The status of curl's answer, run as a user who is neither the node's own nor root.
std::string status_for_stranger(const node& server) {
  return run({"setpriv", "--reuid", "4321", "--regid", "4321", "--clear-groups", "curl", "-s", "-o", "/dev/null", "-w",
              "%{http_code}", "http://127.0.0.1:" + std::to_string(server.http_port()) + base + "/status"})
      .output;
}

/// What hived writes to ports.json, and its log, where nobody says where the HTTP API shall be.
std::pair<json, std::string> start_by_default(const std::string& listen, const std::string& metrics_listen) {
  const temporary_folder folder;
  const auto ports = folder.path() / "data" / "ports.json";
  process hived({program("hived"), "--data-dir", (folder.path() / "data").string(), "--listen", listen,
                 "--metrics-listen", metrics_listen},
                folder.path() / "log");
  REQUIRE(eventually([&] { return std::filesystem::exists(ports) || !hived.is_running(); }));
  std::ifstream file(ports);
  return {file.is_open() ? json::parse(file) : json{}, hived.output()};
}

/// The endpoint `distance` ports below a reserved one. Its port is not reserved, so it has another loopback address.
std::string endpoint_below(std::uint16_t port, int distance) { return "127.0.0.2:" + std::to_string(port - distance); }

/// Whether the API refuses the request for that field.
void check_refused(http_connection& connection, const std::string& path, const json& body, const std::string& field) {
  const auto answer = connection.ask("POST", base + path, body.dump());
  INFO(path << "\n" << answer.body.substr(0, 500));
  REQUIRE(answer.status == 400);
  CHECK(json::parse(answer.body).value("field", "") == field);
}

}  // namespace

TEST_CASE("http.body_bytes_max is the longest body that is taken") {
  const node server({"--set", "http.body_bytes_max=65536"});
  const auto ask = [&](std::size_t payload_bytes) {
    const json spec{{"type", "t"}, {"payload", std::string(payload_bytes, 'x')}};
    return http_connection(server.http_port()).ask("POST", base + "/tasks", spec.dump()).status;
  };
  CHECK(ask(65'000) == 201);
  CHECK(ask(66'000) == 413);
}

TEST_CASE("beyond http.connections_max the connection that has been idle longest goes") {
  const node server({"--set", "http.connections_max=2"});
  http_connection first(server.http_port());
  CHECK(first.ask("GET", base + "/status").status == 200);
  http_connection second(server.http_port());
  CHECK(second.ask("GET", base + "/status").status == 200);
  http_connection third(server.http_port());
  CHECK(third.ask("GET", base + "/status").status == 200);
  CHECK(first.ask("GET", base + "/status").status == 0);
  CHECK(second.ask("GET", base + "/status").status == 200);
}

TEST_CASE("a header that is too long, and a query of too many fields, are refused") {
  const node server;
  http_connection connection(server.http_port());
  std::string query = "limit=1";
  for (int i = 0; i < 1'000; ++i) query += "&a";
  const auto answer = connection.get(base + "/tasks?" + query);
  CHECK(answer.status == 400);
  CHECK(answer.body.find("more than 1000 parameters") != std::string::npos);
  CHECK(connection.get(base + "/status", "X: " + std::string(16'384, 'x') + "\r\n").status == 431);
}

TEST_CASE("where nobody says, the HTTP API has the port after that of the pages") {
  const auto port = bench::free_ports(1).front();
  CHECK(start_by_default("127.0.0.1:0", endpoint_below(port, 1)).first.at("http") == port);
  CHECK(start_by_default(endpoint_below(port, 2), "").first.at("http") == port);
  // If that is taken: a free one.
  const silent_listener other;
  const auto [ports, log] = start_by_default("127.0.0.1:0", endpoint_below(other.port, 1));
  INFO(log);
  REQUIRE(ports.is_object());
  CHECK(ports.at("http") != other.port);
  CHECK(ports.at("http") != 0);
  CHECK(log.find("is taken, so that a free one is used port=" + std::to_string(other.port)) != std::string::npos);
}

TEST_CASE("plain.users and plain.trust_loopback let other users of this machine use the API") {
  if (::geteuid() != 0) {
    report_skipped("needs root");
    return;
  }
  CHECK(status_for_stranger(node{}) == "401");
  CHECK(status_for_stranger(node({"--set", "plain.users=4321"})) == "200");
  CHECK(status_for_stranger(node({"--trust-loopback"})) == "200");
}

TEST_CASE("lists that are too long are refused as a whole") {
  const node server;
  http_connection connection(server.http_port());
  check_refused(connection, "/tasks", json(1'001, {{"type", "t"}}), "");
  check_refused(connection, "/tasks/wait", {{"task_ids", json(1'001, "task-0000000000zzz")}}, "task_ids");
  const auto opened = connection.ask("POST", base + "/sessions", R"({"name": "w", "slots": 2})");
  REQUIRE(opened.status == 201);
  const std::string session = "/sessions/" + json::parse(opened.body).at("session_id").get<std::string>();
  const json attempt{{"task_id", "task-0000000000zzz"}, {"attempt", 1}};
  check_refused(connection, session + "/claim", {{"max", 4'097}}, "max");
  check_refused(connection, session + "/claim", {{"running", json(4'097, attempt)}}, "running");
  check_refused(connection, session + "/heartbeat", {{"running", json(4'097, attempt)}}, "running");
  check_refused(connection, session + "/reports", {{"reports", json(1'001, attempt)}}, "reports");
  check_refused(connection, session + "/reports", {{"prefetch", 4'097}}, "prefetch");
}

TEST_CASE("a claim gets no more tasks than it asks for") {
  const node server;
  http_connection connection(server.http_port());
  const json spec{{"type", "t"}};
  REQUIRE(connection.ask("POST", base + "/tasks", json{spec, spec, spec}.dump()).status == 200);
  const auto opened = connection.ask("POST", base + "/sessions", R"({"name": "w", "slots": 3})");
  const std::string session = json::parse(opened.body).at("session_id");
  const auto claimed = connection.ask("POST", base + "/sessions/" + session + "/claim?wait=10s", R"({"max": 1})");
  CHECK(json::parse(claimed.body).at("tasks").size() == 1);
}
