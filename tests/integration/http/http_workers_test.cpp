// Workers and others over HTTP whose connections break, stay silent or lose an answer.
#include <catch2/catch.hpp>
#include <fstream>
#include <nlohmann/json.hpp>
#include <optional>
#include <sstream>

#include "tests/http_connection.hpp"
#include "tests/integration/support/node_fixture.hpp"

using namespace hive;
using namespace hive::test;
using namespace std::chrono_literals;
using nlohmann::json;
using std::chrono::steady_clock;

namespace {

const std::string base = "/api/v1";

json ask(const node& server, const std::string& method, const std::string& path, const json& body = json::object()) {
  const auto answer = http_connection(server.http_port()).ask(method, base + path, body.dump());
  INFO(method << " " << path << "\n" << answer.head << answer.body);
  REQUIRE(answer.status / 100 == 2);
  return json::parse(answer.body);
}

/// The path of a new session.
std::string open_session(const node& server, const std::string& name) {
  return "/sessions/" + ask(server, "POST", "/sessions", {{"name", name}}).at("session_id").get<std::string>();
}

std::string post(const std::string& path) {
  return "POST " + base + path + " HTTP/1.1\r\nHost: localhost\r\nContent-Length: 0\r\n\r\n";
}

/// Until the node has given up a worker of which it heard nothing.
bool wait_given_up(node& server, const std::string& name) {
  return eventually([&] {
    return server.hived().output().find("the session of a silent HTTP worker has ended name=\"" + name + "\"") !=
           std::string::npos;
  });
}

/// After how many hundredths of a second the kernel asks the peers of this port whether they are there: of each
/// connection.
std::vector<unsigned long> probes_due(std::uint16_t port) {
  constexpr const char* established = "01";
  constexpr const char* keepalive = "02:";
  std::ostringstream local;
  local << "0100007F:" << std::uppercase << std::hex << std::setfill('0') << std::setw(4) << port;
  std::vector<unsigned long> found;
  std::ifstream table("/proc/net/tcp");
  for (std::string line; std::getline(table, line);) {
    std::istringstream fields(line);
    std::string number, from, to, state, queues, timer;
    fields >> number >> from >> to >> state >> queues >> timer;
    if (from == local.str() && state == established && timer.starts_with(keepalive))
      found.push_back(std::stoul(timer.substr(3), nullptr, 16));
  }
  return found;
}

}  // namespace

TEST_CASE("a worker that goes on with a canceled task is told again to stop it") {
  const node server;
  const auto session = open_session(server, "w");
  const std::string id = ask(server, "POST", "/tasks", {{"type", "t"}}).at("task_id");
  const json running{{"running", {{{"task_id", id}, {"attempt", 1}}}}};
  REQUIRE(ask(server, "POST", session + "/claim").at("tasks").size() == 1);
  ask(server, "POST", "/tasks/" + id + "/cancel");
  const auto claim = [&] { return ask(server, "POST", session + "/claim?wait=5s", running).at("cancel"); };
  REQUIRE(claim().size() == 1);  // as if this answer had been lost
  CHECK(claim().size() == 1);
  CHECK(eventually([&] { return ask(server, "POST", session + "/heartbeat", running).at("cancel").size() == 1; }));
}

TEST_CASE("a worker whose claim breaks has the whole grace to come back") {
  node server({"--set", "workers.grace_ms=1500"});
  const auto session = open_session(server, "claiming");
  std::optional<http_connection> claim(server.http_port());
  REQUIRE(claim->send(post(session + "/claim")));
  open_session(server, "silent");
  REQUIRE(wait_given_up(server, "silent"));  // the claim has waited for longer than the grace
  const auto since = steady_clock::now();
  claim.reset();
  REQUIRE(wait_given_up(server, "claiming"));
  CHECK(steady_clock::now() - since > 1'400ms);
}

TEST_CASE("a claim is answered within 20 s, and meanwhile its worker's machine is asked whether it is there") {
  const node server;
  const auto session = open_session(server, "w");
  http_connection claim(server.http_port(), 25);
  REQUIRE(claim.send(post(session + "/claim?wait=10m")));
  CHECK(eventually([&] {
    const auto due = probes_due(server.http_port());
    return due.size() == 1 && due.front() <= 500;
  }));
  CHECK(json::parse(claim.receive().body).at("tasks").empty());
}

TEST_CASE("a wait ends with its client") {
  const node server;
  const std::string id = ask(server, "POST", "/tasks", {{"type", "t"}}).at("task_id");
  const std::string request = R"({"document": {"steps": [{"name": "a", "task": {"type": "t"}}]}})";
  const std::string plan_id = ask(server, "POST", "/plans", json::parse(request)).at("plan_id");
  const auto has_subscribers = [&](int count) {
    return eventually([&] { return ask(server, "GET", "/status").at("subscribers") == count; }, 10s);
  };
  std::optional<http_connection> one(server.http_port());
  std::optional<http_connection> any(server.http_port());
  REQUIRE(one->send("GET " + base + "/tasks/" + id + "?wait=10m HTTP/1.1\r\nHost: localhost\r\n\r\n"));
  const std::string asked = json{{"task_ids", {id}}}.dump();
  REQUIRE(any->send("POST " + base + "/tasks/wait?wait=10m HTTP/1.1\r\nHost: localhost\r\nContent-Length: " +
                    std::to_string(asked.size()) + "\r\n\r\n" + asked));
  std::optional<http_connection> plan(server.http_port());
  REQUIRE(plan->send("GET " + base + "/plans/" + plan_id + "?wait=10m HTTP/1.1\r\nHost: localhost\r\n\r\n"));
  REQUIRE(has_subscribers(1));  // only a wait for a plan subscribes
  one.reset();
  any.reset();
  plan.reset();
  CHECK(has_subscribers(0));
  // The node still has the two reads, and their answers find no client.
  ask(server, "POST", "/tasks/" + id + "/cancel");
  CHECK(ask(server, "POST", "/tasks/wait", {{"task_ids", {id}}}).at("items").size() == 1);
}
