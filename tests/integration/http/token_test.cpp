// Tokens for the HTTP API, by real processes.
#include <catch2/catch.hpp>
#include <filesystem>
#include <fstream>
#include <future>
#include <nlohmann/json.hpp>

#include "client/calls/channel.hpp"
#include "tests/http_connection.hpp"
#include "tests/integration/cluster/cluster_fixture.hpp"
#include "tests/integration/support/tls_fixture.hpp"

using namespace hive;
using namespace hive::test;
using namespace std::chrono_literals;
using nlohmann::json;

namespace {

const std::string base = "/api/v1";

std::string shown(const std::string& secret) { return "Authorization: Bearer " + secret + "\r\n"; }

http_answer ask(std::uint16_t port, const std::string& secret, const std::string& method, const std::string& path,
                const std::string& body = {}) {
  return http_connection(port).ask(method, base + path, body, secret.empty() ? std::string{} : shown(secret));
}

/// The secret, as a script gets it.
std::string secret_of(const finished& made) {
  INFO(made.output);
  REQUIRE(made.status == 0);
  const auto at = made.output.find("hive_");
  REQUIRE(at != std::string::npos);
  return made.output.substr(at, made.output.find('\n', at) - at);
}

std::string make_token(const node& server, const std::string& name, const std::string& role,
                       const std::vector<std::string>& more = {}) {
  std::vector<std::string> arguments{"token", "create", name, "--role", role};
  arguments.insert(arguments.end(), more.begin(), more.end());
  return secret_of(server.ctl(arguments));
}

json listed(const node& server) { return json::parse(server.ctl({"token", "list", "-o", "json"}).output); }

/// Whether any file below the folder has the text in it.
bool has_text(const std::filesystem::path& folder, const std::string& text) {
  for (const auto& one : std::filesystem::recursive_directory_iterator(folder)) {
    if (!one.is_regular_file()) continue;
    std::ifstream file(one.path(), std::ios::binary);
    const std::string content{std::istreambuf_iterator<char>(file), {}};
    if (content.find(text) != std::string::npos) return true;
  }
  return false;
}

std::uint16_t http_port(const cluster& members, std::size_t i) {
  std::ifstream file(members.data_folder(i) / "ports.json");
  return json::parse(file).at("http");
}

}  // namespace

TEST_CASE("each token may what its role may, and is told what it lacks") {
  const node server;
  const auto port = server.http_port();
  const auto reader = make_token(server, "dashboard", "reader");
  const auto submitter = make_token(server, "ci", "submitter");
  const auto worker = make_token(server, "runner", "worker");
  const auto operator_ = make_token(server, "ops", "operator");
  const auto admin = make_token(server, "root", "admin");
  const std::string task = R"({"type": "t"})";
  const std::string session = R"({"name": "w"})";

  for (const auto& secret : {reader, submitter, worker, operator_, admin})
    CHECK(ask(port, secret, "GET", "/status").status == 200);
  CHECK(ask(port, reader, "GET", "/tasks").status == 200);
  const auto refused = ask(port, reader, "POST", "/tasks", task);
  CHECK(refused.status == 403);
  const auto problem = json::parse(refused.body);
  CHECK(problem.at("code") == "permission_denied");
  CHECK(problem.at("detail").get<std::string>().find("CreateTasks") != std::string::npos);
  CHECK(problem.at("detail").get<std::string>().find("operator") != std::string::npos);
  const auto made = ask(port, submitter, "POST", "/tasks", task);
  REQUIRE(made.status == 201);
  const std::string id = json::parse(made.body).at("task_id");
  // What is there besides the operations of the schema has the same rules.
  CHECK(ask(port, reader, "GET", "/tasks/" + id + "/payload").status == 200);
  CHECK(ask(port, reader, "POST", "/tasks/wait?wait=1ms", R"({"task_ids": [")" + id + "\"]}").status == 200);
  CHECK(ask(port, submitter, "POST", "/sessions", session).status == 403);
  CHECK(ask(port, worker, "POST", "/sessions", session).status == 201);
  CHECK(ask(port, worker, "POST", "/tasks", task).status == 403);
  CHECK(ask(port, worker, "GET", "/tasks").status == 403);
  // It is let through, and a node that stands alone has nothing to change.
  CHECK(ask(port, submitter, "POST", "/cluster", R"({"remove": {"node_id": 1}})").status == 403);
  CHECK(ask(port, operator_, "POST", "/cluster", R"({"remove": {"node_id": 1}})").status == 412);
  CHECK(ask(port, operator_, "GET", "/tokens").status == 403);
  CHECK(ask(port, admin, "POST", "/tokens", R"({"name": "more", "role": "reader"})").status == 201);
  CHECK(json::parse(ask(port, admin, "GET", "/tokens").body).at("tokens").size() == 6);
  CHECK(ask(port, admin, "DELETE", "/tokens/more").status == 200);
}

TEST_CASE("a token that is unknown, revoked or expired is answered with status 401 and how to do it") {
  const node server;
  const auto port = server.http_port();
  const auto check_refused = [&](const std::string& secret) {
    const auto answer = ask(port, secret, "GET", "/status");
    CHECK(answer.status == 401);
    CHECK(answer.has("WWW-Authenticate: Bearer"));
    CHECK(answer.has("Content-Type: application/problem+json"));
    CHECK(answer.body.find(secret) == std::string::npos);
  };
  check_refused("hive_" + std::string(64, '0'));
  check_refused("hive_");
  const auto revoked = make_token(server, "revoked", "reader");
  CHECK(ask(port, revoked, "GET", "/status").status == 200);
  CHECK(server.ctl({"token", "revoke", "revoked"}).status == 0);
  check_refused(revoked);
  CHECK(server.ctl({"token", "revoke", "revoked"}).status == exit_status(errc::not_found));
  const auto brief = make_token(server, "brief", "reader", {"--expires", "300ms"});
  REQUIRE(eventually([&] { return ask(port, brief, "GET", "/status").status == 401; }));
  check_refused(brief);
  REQUIRE(eventually([&] { return listed(server).empty(); }));
}

TEST_CASE("hivectl token makes, lists and revokes, and keeps no secret") {
  node server;
  const auto secret = make_token(server, "ci", "submitter", {"--expires", "30d"});
  const auto unnamed = server.ctl({"token", "create", "--role", "reader", "-o", "json"});
  REQUIRE(unnamed.status == 0);
  const auto made = json::parse(unnamed.output);
  CHECK(made.at("secret").get<std::string>().starts_with("hive_"));
  const std::string name = made.at("token").at("name");
  CHECK(name.starts_with("reader-"));

  const auto all = listed(server);
  REQUIRE(all.size() == 2);
  CHECK(all.at(0).at("name") == "ci");
  CHECK(all.at(0).at("role") == "submitter");
  CHECK(all.at(0).at("created_by").get<std::string>().starts_with("user "));
  CHECK(all.at(0).contains("expires_at"));
  CHECK(server.ctl({"token", "create", "month", "--role", "reader", "--expires", "30d"}).output.find("in 30d") !=
        std::string::npos);
  CHECK(server.ctl({"token", "revoke", "month"}).status == 0);
  const auto table = server.ctl({"token", "list"}).output;
  for (const char* word : {"NAME", "EXPIRES", "ci", "submitter", "in 29d23h", "never"})
    CHECK(table.find(word) != std::string::npos);
  CHECK(table.find("hive_") == std::string::npos);

  CHECK(server.ctl({"token", "create", "ci", "--role", "reader"}).status == exit_status(errc::already_exists));
  CHECK(server.ctl({"token", "create", "two words", "--role", "reader"}).status == exit_status(errc::invalid_argument));
  CHECK(server.ctl({"token", "create", "x", "--role", "king"}).status == 2);
  CHECK(server.ctl({"token", "create", "x"}).status == 2);
  CHECK(server.ctl({"token", "create", "x", "--role", "reader", "--expires", "soon"}).status != 0);

  CHECK(ask(server.http_port(), secret, "GET", "/tasks").status == 200);
  const auto events = server.ctl({"events", "tail", "--from-start", "--limit", "2", "-o", "json"}).output;
  CHECK(events.find("token.created") != std::string::npos);
  CHECK(events.find(secret) == std::string::npos);
  http_connection live(server.http_port());
  REQUIRE(
      live.send("GET /api/v1/events?after=e0&name=token.created HTTP/1.1\r\nHost: localhost\r\n"
                "Accept: text/event-stream\r\n\r\n"));
  REQUIRE(live.receive_head().status == 200);
  std::string told;
  while (told.find("\ndata: ") == std::string::npos) {
    const auto chunk = live.receive_chunk();
    REQUIRE_FALSE(chunk.empty());
    told += chunk;
  }
  CHECK(told.find("event: token.created\n") != std::string::npos);
  // Neither the store nor the log of the node has it: it was said once.
  CHECK(server.stop() == 0);
  CHECK_FALSE(has_text(server.folder(), secret));
  server.start();
  CHECK(ask(server.http_port(), secret, "GET", "/tasks").status == 200);
}

TEST_CASE("what is under way for a token ends with it") {
  const node server;
  const auto port = server.http_port();
  const auto secret = make_token(server, "dashboard", "reader");
  const auto task = json::parse(ask(port, {}, "POST", "/tasks", R"({"type": "nobody"})").body);
  http_connection stream(port);
  REQUIRE(stream.send("GET " + base + "/events HTTP/1.1\r\nHost: localhost\r\nAccept: text/event-stream\r\n" +
                      shown(secret) + "\r\n"));
  REQUIRE(stream.receive_head().status == 200);
  http_connection wait(port);
  REQUIRE(wait.send("GET " + base + "/tasks/" + task.at("task_id").get<std::string>() +
                    "?wait=10m HTTP/1.1\r\nHost: localhost\r\n" + shown(secret) + "\r\n"));
  http_connection own(port);
  REQUIRE(own.send("GET " + base + "/events HTTP/1.1\r\nHost: localhost\r\nAccept: text/event-stream\r\n\r\n"));
  REQUIRE(own.receive_head().status == 200);

  REQUIRE(server.ctl({"token", "revoke", "dashboard"}).status == 0);
  CHECK(wait.receive().status == 401);
  static_cast<void>(stream.rest());  // comes back when the node has closed the connection
  // Others go on.
  REQUIRE(eventually([&] { return json::parse(ask(port, {}, "GET", "/status").body).at("subscribers") >= 1; }));
  CHECK(ask(port, {}, "POST", "/tasks", R"({"type": "seen"})").status == 201);
  std::string seen;
  while (seen.find("seen") == std::string::npos && !(seen = own.receive_chunk()).empty()) continue;
  CHECK(seen.find("seen") != std::string::npos);
}

TEST_CASE("beyond http.requests_per_second_max a token gets status 429, and others go on") {
  const node server({"--set", "http.requests_per_second_max=5"});
  const auto port = server.http_port();
  const auto busy = make_token(server, "busy", "reader");
  const auto quiet = make_token(server, "quiet", "reader");
  http_connection connection(port);
  http_answer refused;
  REQUIRE(eventually([&] {
    refused = connection.get(base + "/status", shown(busy));
    return refused.status == 429;
  }));
  CHECK(refused.has("Retry-After: 1"));
  CHECK(refused.body.find("http.requests_per_second_max") != std::string::npos);
  CHECK(ask(port, quiet, "GET", "/status").status == 200);
  for (int i = 0; i < 50; ++i) CHECK(connection.get(base + "/status").status == 200);
}

TEST_CASE("who asked is kept with tasks, plans and events, whichever way it came") {
  const node server;
  const auto port = server.http_port();
  const auto secret = make_token(server, "ci", "submitter");
  const std::string by_token = json::parse(ask(port, secret, "POST", "/tasks", R"({"type": "t"})").body).at("task_id");
  const auto shown_task = json::parse(server.ctl({"task", "get", by_token, "-o", "json"}).output);
  CHECK(shown_task.at("status").at("created_by") == "token ci");
  CHECK(server.ctl({"task", "get", by_token}).output.find("token ci") != std::string::npos);
  CHECK(server.ctl({"task", "cancel", by_token}).status == 0);

  // Nobody can say by the request itself on whose behalf it is.
  CHECK(ask(port, secret, "POST", "/tasks", R"({"type": "t", "on_behalf_of": ["user x"]})").status == 400);
  const std::string plan = R"({"document": {"name": "p", "steps": [{"name": "a", "task": {"type": "t"}}]}})";
  const std::string plan_id = json::parse(ask(port, secret, "POST", "/plans", plan).body).at("plan_id");
  CHECK(server.ctl({"plan", "status", plan_id}).output.find("token ci") != std::string::npos);

  const auto events = json::parse(ask(port, {}, "GET", "/events").body).at("events");
  std::map<std::string, std::string> by;
  for (const auto& event : events) {
    for (const char* kind : {"task", "workflow", "token"})
      if (event.contains(kind)) by[event.at(kind).at("name")] = event.value("by", "");
  }
  CHECK(by["task.created"] == "token ci");
  CHECK(by["plan.created"] == "token ci");
  CHECK(by["task.canceled"].starts_with("user "));
  CHECK(by["token.created"].starts_with("user "));
}

TEST_CASE("with TLS admins make tokens, readers read, and only nodes ask for somebody else") {
  const secure_node node;
  node.issued.tls({"issue", "admin", "owner"});
  node.issued.tls({"issue", "reader", "reader"});
  const std::vector<std::string> make{"token", "create", "ci", "--role", "reader"};
  for (const char* const name : {"me", "admin"})  // a client, an operator
    CHECK(node.ctl(name, make).status == exit_status(errc::permission_denied));
  static_cast<void>(secret_of(node.ctl("owner", make)));
  CHECK(node.ctl("owner", {"token", "list"}).output.find("certificate owner") != std::string::npos);
  CHECK(node.ctl("reader", {"task", "list"}).status == 0);
  CHECK(node.ctl("reader", {"task", "create", "--type", "t"}).status == exit_status(errc::permission_denied));

  const auto creator = [&](const std::string& who) {
    const auto connection = channel::open(node.issued.client_settings(who, node.server.endpoint()));
    REQUIRE(connection);
    v1::CreateTasksRequest request;
    *request.add_specs() = task_of("t");
    request.add_on_behalf_of("user mallory");
    std::promise<result<v1::CreateTasksResponse>> made;
    (*connection)->start(request, repeat::never, [&made](result<v1::CreateTasksResponse> reply) {
      made.set_value(std::move(reply));
    });
    const auto reply = made.get_future().get();
    REQUIRE(reply);
    const auto shown_task =
        node.ctl("me", {"task", "get", to_string(task_id{reply->items(0).task_id()}), "-o", "json"}).output;
    return json::parse(shown_task).at("status").at("created_by").get<std::string>();
  };
  CHECK(creator("me") == "certificate me");
  CHECK(creator("n1") == "user mallory");
}

TEST_CASE("a token works on every node of a cluster, outlives its leader, and stops everywhere when it is revoked") {
  cluster members(3);
  const auto made = members.ctl({"token", "create", "ci", "--role", "submitter"});
  const auto secret = secret_of(made);
  const auto status_at = [&](std::size_t i) { return ask(http_port(members, i), secret, "GET", "/tasks").status; };
  const auto works_at = [&](std::size_t i) { return eventually([&] { return status_at(i) == 200; }); };
  for (std::size_t i = 0; i < 3; ++i) {
    CAPTURE(i);
    CHECK(works_at(i));
    // A follower passes it on to the leader, with who asked.
    const auto task = ask(http_port(members, i), secret, "POST", "/tasks", R"({"type": "t"})");
    REQUIRE(task.status == 201);
    const std::string id = json::parse(task.body).at("task_id");
    CHECK(members.ctl({"task", "get", id}).output.find("token ci") != std::string::npos);
  }
  const std::size_t first = members.wait_leader();
  members.kill(first);
  const std::size_t second = members.wait_leader();
  CHECK(works_at(second));
  REQUIRE(members.ctl({"token", "revoke", "ci"}).status == 0);
  members.start(first);
  for (std::size_t i = 0; i < 3; ++i) {
    CAPTURE(i);
    CHECK(eventually([&] { return status_at(i) == 401; }));
  }
}
