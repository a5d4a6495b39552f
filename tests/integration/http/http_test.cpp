// The HTTP API, by real processes that know nothing of actors.
#include <unistd.h>

#include <catch2/catch.hpp>
#include <fstream>
#include <nlohmann/json.hpp>
#include <regex>

#include "tests/http_connection.hpp"
#include "tests/integration/support/node_fixture.hpp"
#include "tests/skip.hpp"

using namespace hive;
using namespace hive::test;
using namespace std::chrono_literals;
using nlohmann::json;

namespace {

const std::string base = "/api/v1";

/// The JSON of an answer whose status is as expected.
json ask(std::uint16_t port, const std::string& method, const std::string& path, const json& body = nullptr,
         int status = 200, const std::string& headers = {}) {
  const auto answer =
      http_connection(port).ask(method, base + path, body.is_null() ? std::string{} : body.dump(), headers);
  INFO(method << " " << path << " " << body.dump() << "\n" << answer.head << answer.body);
  REQUIRE(answer.status == status);
  return answer.body.empty() ? json{} : json::parse(answer.body);
}

std::string create(const node& server, const std::string& type, const json& payload = nullptr) {
  return ask(server.http_port(), "POST", "/tasks", {{"type", type}, {"payload", payload}}, 201).at("task_id");
}

json state_of(const node& server, const std::string& task) {
  return ask(server.http_port(), "GET", "/tasks/" + task).at("status").at("state");
}

/// A worker as somebody without an SDK writes it.
struct plain_worker {
  plain_worker(const node& server, const std::string& name, const json& running = json::array(), int slots = 2)
      : port(server.http_port()),
        opened(ask(port, "POST", "/sessions",
                   {{"name", name}, {"slots", slots}, {"incarnation", 77}, {"running", running}}, 201)),
        path("/sessions/" + opened.at("session_id").get<std::string>()) {}

  [[nodiscard]] json claim(const json& running, const std::string& wait = "10s") const {
    return ask(port, "POST", path + "/claim?wait=" + wait, {{"running", running}});
  }
  [[nodiscard]] json report(const json& task, const char* how, const json& what) const {
    const json report{{"task_id", task.at("task_id")}, {"attempt", task.at("attempt")}, {how, what}};
    return ask(port, "POST", path + "/reports", {{"reports", {report}}}).at("items").at(0);
  }

  std::uint16_t port;
  json opened;
  std::string path;
};

json attempt_of(const json& task) { return {{"task_id", task.at("task_id")}, {"attempt", task.at("attempt")}}; }

}  // namespace

TEST_CASE("a task lives its life over HTTP, and its result comes back byte for byte") {
  const node server({"--http-listen", "127.0.0.1:0"});
  const auto port = server.http_port();
  const json spec{{"type", "report"}, {"title", "monthly"}, {"payload", {{"month", 5}}}, {"labels", {{"team", "red"}}}};
  const auto made = ask(port, "POST", "/tasks", spec, 201, "Idempotency-Key: once\r\n");
  const std::string id = made.at("task_id");
  CHECK(made.at("state") == "queued");
  CHECK(ask(port, "POST", "/tasks", spec, 201, "Idempotency-Key: once\r\n").at("is_replay") == true);
  CHECK(ask(port, "GET", "/tasks?state=pending&label=team=red").at("tasks").size() == 1);
  CHECK(ask(port, "GET", "/tasks/" + id).at("spec").at("payload").at("month") == 5);
  CHECK(ask(port, "GET", "/tasks/" + id + "/explain").at("summary") == "No worker is registered.");
  CHECK(ask(port, "PATCH", "/tasks/" + id, {{"state", "running"}}).at("attempt") == 1);
  const std::string content = "bytes \xFF\xFE, not text";
  auto client = server.connect();
  v1::TaskStatusUpdate update;
  update.set_task_id(parse_task_id(id)->value);
  update.set_state(v1::TASK_STATE_COMPLETED);
  update.set_has_result(true);
  update.set_result(content);
  update.set_result_content_type("image/png");
  REQUIRE(client->update_task_status(update).has_value());
  CHECK(ask(port, "GET", "/tasks/" + id + "?wait=10s").at("status").at("state") == "completed");
  http_connection connection(port);
  const auto whole = connection.get(base + "/tasks/" + id + "/result");
  CHECK(whole.body == content);
  CHECK(whole.has("Content-Type: image/png"));
  const auto part = connection.get(base + "/tasks/" + id + "/result", "Range: bytes=6-7\r\n");
  CHECK(part.status == 206);
  CHECK(part.body == "\xFF\xFE");
  CHECK(connection.get(base + "/tasks/" + id + "/result", "Range: bytes=900-\r\n").status == 416);
  CHECK(ask(port, "DELETE", "/tasks/" + id).at("task_id") == id);
  ask(port, "GET", "/tasks/" + id, nullptr, 404);
}

TEST_CASE("a list is told of each refused item, also if there is just one") {
  const node server;
  const auto port = server.http_port();
  for (std::size_t count = 1; count <= 2; ++count) {
    const auto items = ask(port, "POST", "/tasks", json(count, {{"type", ""}})).at("items");
    REQUIRE(items.size() == count);
    CHECK(items.at(0).at("status").at("code") == "invalid_argument");
    CHECK(items.at(0).at("status").at("field") == "spec.type");
    CHECK_FALSE(items.at(0).at("status").at("next").get<std::string>().empty());
  }
  CHECK(ask(port, "POST", "/tasks", {{"type", ""}}, 400).at("field") == "type");
}

TEST_CASE("an ETag tells whether something has changed, and guards changes") {
  const node server;
  const auto port = server.http_port();
  http_connection connection(port);
  const auto tag_of = [&](const std::string& path) {
    const auto answer = connection.get(base + path);
    std::smatch found;
    REQUIRE(std::regex_search(answer.head, found, std::regex("\r\nETag: (\"[0-9]+-[0-9]+\")\r\n")));
    return found[1].str();
  };
  const std::string task = "/tasks/" + create(server, "a");
  const auto first = tag_of(task);
  const auto same = connection.get(base + task, "If-None-Match: W/\"other\", " + first + "\r\n");
  CHECK(same.status == 304);
  CHECK(same.body.empty());
  CHECK(same.has("ETag: " + first));
  CHECK(same.head.find("Content-Length") == std::string::npos);
  ask(port, "PATCH", task, {{"state", "running"}}, 200, "If-Match: " + first + "\r\n");
  CHECK(connection.get(base + task, "If-None-Match: " + first + "\r\n").status == 200);
  const auto refused = ask(port, "POST", task + "/cancel", nullptr, 412, "If-Match: " + first + "\r\n");
  ask(port, "POST", task + "/cancel", nullptr, 400, "If-Match: \"-x\"\r\n");
  CHECK(refused.at("code") == "failed_precondition");
  CHECK(refused.at("field") == "expected_revision");
  CHECK(tag_of(task) != first);
  ask(port, "POST", task + "/cancel", nullptr, 200, "If-Match: " + tag_of(task) + "\r\n");
  ask(port, "POST", task + "/retry", nullptr, 200, "If-Match: *\r\n");

  const json request = json::parse(R"({"document": {"name": "p", "steps": [{"name": "a", "task": {"type": "b"}}]}})");
  const auto made = ask(port, "POST", "/plans", request, 201);
  const std::string plan = "/plans/" + made.at("plan_id").get<std::string>();
  const auto before = tag_of(plan);
  ask(port, "POST", plan + "/pause", nullptr, 200, "If-Match: " + before + "\r\n");
  ask(port, "POST", plan + "/resume", nullptr, 412, "If-Match: " + before + "\r\n");
  ask(port, "POST", "/workers", {{"name", "w"}}, 201);
  const auto idle = tag_of("/workers/w");
  ask(port, "POST", "/workers/w/drain", nullptr, 200, "If-Match: " + idle + "\r\n");
  ask(port, "DELETE", "/workers/w", nullptr, 412, "If-Match: " + idle + "\r\n");
}

TEST_CASE("a wait ends with the task or with its time, and of many tasks with the first") {
  const node server;
  const auto port = server.http_port();
  const auto slow = create(server, "nobody");
  CHECK(ask(port, "GET", "/tasks/" + slow + "?wait=50ms").at("status").at("state") == "queued");
  const auto fast = create(server, "noop");
  const auto worker = server.start_worker("w", 1);
  const auto ended = ask(port, "POST", "/tasks/wait?wait=20s", {{"task_ids", {slow, fast}}, {"with_result", true}});
  REQUIRE(ended.at("items").size() == 1);
  CHECK(ended.at("items").at(0).at("task").at("id") == fast);
  const auto unknown = ask(port, "POST", "/tasks/wait?wait=20s", {{"task_ids", {slow, "task-0000000000zzz"}}});
  CHECK(unknown.at("items").at(0).at("status").at("code") == "not_found");
  CHECK(unknown.at("items").at(0).at("task_id") == "task-0000000000zzz");
  CHECK(ask(port, "POST", "/tasks/wait?wait=50ms", {{"task_ids", {slow}}}).at("items").empty());
}

TEST_CASE("a wait without time finds what has already ended") {
  const node server;
  const auto queued = create(server, "nobody");
  const auto ended = create(server, "nobody");
  ask(server.http_port(), "POST", "/tasks/" + ended + "/cancel", json::object());
  const auto found = ask(server.http_port(), "POST", "/tasks/wait?wait=0s", {{"task_ids", {queued, ended}}});
  REQUIRE(found.at("items").size() == 1);
  CHECK(found.at("items").at(0).at("task").at("id") == ended);
  CHECK(ask(server.http_port(), "POST", "/tasks/wait?wait=0s", {{"task_ids", {queued}}}).at("items").empty());

  auto client = server.connect();
  CHECK(client->wait_task(*parse_task_id(ended), 0ms));
  const auto unfinished = client->wait_task(*parse_task_id(queued), 0ms);
  REQUIRE_FALSE(unfinished);
  CHECK(unfinished.failure().code == errc::deadline_exceeded);
}

TEST_CASE("a log is followed while its process writes it") {
  const node server;
  const auto worker = server.start_process_worker("runner", 1);
  const auto id =
      create(server, "process", {{"argv", {"sh", "-c", "echo first; echo second; cat"}}, {"stdin", "third"}});
  http_connection connection(server.http_port());
  CHECK(connection.get(base + "/tasks/" + id + "/logs?follow=true").body == "first\nsecond\nthird");
  CHECK(connection.get(base + "/tasks/" + id + "/logs?offset=6").body == "second\nthird");
  const auto pieces = json::parse(connection.get(base + "/tasks/" + id + "/logs", "Accept: application/json\r\n").body);
  CHECK(pieces.at("chunks").at(0).at("stream") == "stdout");
}

TEST_CASE("a plan is submitted, controlled and waited for") {
  const node server;
  const auto port = server.http_port();
  const json plan = json::parse(R"({"document": {"name": "p", "steps": [
      {"name": "a", "task": {"type": "noop"}}, {"name": "b", "needs": ["a"], "task": {"type": "noop"}}]}})");
  const std::string id = ask(port, "POST", "/plans", plan, 201).at("plan_id");
  CHECK(ask(port, "GET", "/plans/" + id + "/next_step").at("step").at("name") == "a");
  const auto steps = ask(port, "GET", "/plans/" + id + "?with_steps=true").at("steps");
  const std::string second = steps.at(1).at("task_id");
  CHECK(ask(port, "GET", "/tasks/" + second + "/dependencies").at("unmet").at(0).at("name") == "a");
  CHECK(ask(port, "POST", "/plans/" + id + "/pause", {{"message", "lunch"}}).at("state") == "paused");
  CHECK(ask(port, "POST", "/plans/" + id + "/resume").at("state") == "running");
  const auto worker = server.start_worker("w", 2);
  CHECK(ask(port, "GET", "/plans/" + id + "?wait=20s").at("plan").at("status").at("state") == "completed");
  CHECK(ask(port, "GET", "/plans?state=completed").at("plans").size() == 1);
}

TEST_CASE("a worker without actors claims, reports and is told what to stop") {
  const node server;
  const plain_worker worker(server, "http-1");
  const auto id = create(server, "resize", {{"width", 100}});
  const auto claimed = worker.claim(json::array());
  REQUIRE(claimed.at("tasks").size() == 1);
  const auto task = claimed.at("tasks").at(0);
  CHECK(task.at("task_id") == id);
  CHECK(task.at("spec").at("payload").at("width") == 100);
  CHECK(worker.report(task, "started", json::object()).at("state") == "running");
  CHECK(worker.report(task, "progress", {{"ppm", 500'000}}).at("state") == "running");
  CHECK(worker.report(task, "completed", {{"result", {{"size", 7}}}}).at("state") == "completed");
  CHECK(ask(server.http_port(), "GET", "/tasks/" + id).at("result").at("payload").at("size") == 7);

  const auto canceled = create(server, "resize");
  const auto held = worker.claim(json::array()).at("tasks").at(0);
  CHECK(worker.report(held, "started", json::object()).at("state") == "running");
  ask(server.http_port(), "POST", "/tasks/" + canceled + "/cancel");
  CHECK(worker.claim(json::array({attempt_of(held)})).at("cancel").at(0).at("task_id") == canceled);
  CHECK(worker.report(held, "canceled", json::object()).at("state") == "canceled");
  CHECK(state_of(server, canceled) == "canceled");
}

TEST_CASE("work whose answer was lost comes again, and what is named does not") {
  const node server;
  const plain_worker worker(server, "http-1");
  const auto id = create(server, "t");
  const auto first = worker.claim(json::array());
  REQUIRE(first.at("tasks").size() == 1);
  const auto again = worker.claim(json::array());  // as if the first answer had never come
  REQUIRE(again.at("tasks").size() == 1);
  CHECK(again.at("tasks").at(0).at("task_id") == id);
  CHECK(again.at("tasks").at(0).at("attempt") == 1);
  CHECK(worker.claim(json::array({attempt_of(again.at("tasks").at(0))}), "50ms").at("tasks").empty());
}

TEST_CASE("a worker that names what it holds goes on with it after a kill of the node") {
  node server;
  json held;
  {
    const plain_worker worker(server, "http-1");
    create(server, "long");
    held = worker.claim(json::array()).at("tasks").at(0);
    REQUIRE(worker.report(held, "started", json::object()).at("state") == "running");
  }
  server.kill();
  server.start();
  const plain_worker again(server, "http-1", json::array({attempt_of(held)}));
  REQUIRE(again.opened.at("kept").size() == 1);
  CHECK(again.opened.at("kept").at(0).at("task_id") == held.at("task_id"));
  CHECK(again.report(held, "completed", {{"result", 1}}).at("state") == "completed");
}

TEST_CASE("of two sessions of one worker the newer one stays, and works") {
  const node server;
  const plain_worker forgotten(server, "http-1");  // as if the answer had been lost
  const plain_worker worker(server, "http-1");
  ask(server.http_port(), "POST", forgotten.path + "/heartbeat", nullptr, 404);
  for (int i = 0; i < 20; ++i) {
    const auto id = create(server, "t");
    const auto taken = worker.claim(json::array()).at("tasks");
    REQUIRE(taken.size() == 1);
    CHECK(taken.at(0).at("attempt") == 1);
    CHECK(worker.report(taken.at(0), "completed", json::object()).at("state") == "completed");
  }
}

TEST_CASE("a worker that falls silent loses its tasks to another one") {
  const node server({"--set", "workers.grace_ms=2000", "--set", "workers.heartbeat_interval_ms=100"});
  const plain_worker silent(server, "http-1");
  const auto id = create(server, "t");
  REQUIRE(silent.claim(json::array()).at("tasks").size() == 1);
  const plain_worker other(server, "http-2");
  json taken = json::array();
  REQUIRE(eventually([&] { return !(taken = other.claim(json::array(), "1s").at("tasks")).empty(); }));
  CHECK(taken.at(0).at("task_id") == id);
  CHECK(taken.at(0).at("attempt") == 2);
  ask(server.http_port(), "POST", silent.path + "/heartbeat", nullptr, 404);
}

TEST_CASE("events come as a stream, and go on from the last one that was seen") {
  const node server;
  http_connection live(server.http_port());
  REQUIRE(live.send("GET " + base +
                    "/events?name=task.created HTTP/1.1\r\nHost: localhost\r\n"
                    "Accept: text/event-stream\r\n\r\n"));
  const auto next_event = [](http_connection& from) {
    for (std::string text; !(text = from.receive_chunk()).empty();)
      if (text.find("\ndata: ") != std::string::npos) return text;
    return std::string{};
  };
  REQUIRE(live.receive_head().has("Content-Type: text/event-stream"));
  // The stream begins from now: tasks are made until it tells of one.
  const auto first = create(server, "a");
  REQUIRE(eventually([&] { return ask(server.http_port(), "GET", "/status").at("subscribers") == 1; }));
  const auto second = create(server, "b");
  auto event = next_event(live);
  if (event.find(first) != std::string::npos) event = next_event(live);
  CHECK(event.find("event: task.created\n") != std::string::npos);
  CHECK(event.find(second) != std::string::npos);
  std::smatch found;
  REQUIRE(std::regex_search(event, found, std::regex("id: (e[0-9]+)\n")));
  const auto third = create(server, "c");
  http_connection again(server.http_port());
  REQUIRE(again.send("GET " + base +
                     "/events?name=task.created HTTP/1.1\r\nHost: localhost\r\n"
                     "Accept: text/event-stream\r\nLast-Event-ID: " +
                     found.str(1) + "\r\n\r\n"));
  REQUIRE(again.receive_head().status == 200);
  CHECK(next_event(again).find(third) != std::string::npos);
  const auto page = ask(server.http_port(), "GET", "/events?after=e0&limit=1");
  CHECK(page.at("events").size() == 1);
  CHECK(page.at("cursor") == "e1");
}

TEST_CASE("events of clients are published one by one or as a list") {
  const node server;
  const auto id = create(server, "t");
  const json event{{"task", {{"name", "report.mailed"}, {"task_id", id}, {"data", {{"to", "x"}}}}}};
  CHECK(ask(server.http_port(), "POST", "/events", event, 201).at("seq") > 0);
  CHECK(ask(server.http_port(), "POST", "/events", {event, event}).at("items").size() == 2);
  const auto read = ask(server.http_port(), "GET", "/events?name=report.*");
  CHECK(read.at("events").size() == 3);
  CHECK(read.at("events").at(0).at("task").at("data").at("to") == "x");
}

TEST_CASE("the API serves whom the node serves, and no page of a stranger") {
  const node server;
  http_connection connection(server.http_port());
  const std::string tasks = base + "/tasks";
  CHECK(connection.ask("POST", tasks, R"({"type": "t"})", "Origin: http://evil.example\r\n").status == 403);
  CHECK(connection.ask("POST", tasks, R"({"type": "t"})", "Origin: http://localhost\r\nContent-Type: text/plain\r\n")
            .status == 201);
  CHECK(connection.send("GET " + tasks + " HTTP/1.1\r\nHost: evil.example\r\n\r\n"));
  CHECK(connection.receive().status == 403);
  if (::geteuid() != 0) {
    report_skipped("the part about other users needs root");
    return;
  }
  const std::string url = "http://127.0.0.1:" + std::to_string(server.http_port()) + base + "/status";
  const auto as_stranger = [&](std::vector<std::string> more) {
    std::vector<std::string> command{"setpriv",        "--reuid", "4321", "--regid", "4321",
                                     "--clear-groups", "curl",    "-s",   url};
    command.insert(command.end(), more.begin(), more.end());
    return run(command).output;
  };
  CHECK(as_stranger({}).find("permission_denied") != std::string::npos);
  std::ifstream file(server.data_folder() / "token");
  std::string token;
  file >> token;
  CHECK(as_stranger({"-H", "Authorization: Bearer " + token}).find("\"role\":\"standalone\"") != std::string::npos);
  CHECK(as_stranger({"-H", "Authorization: Bearer x" + token}).find("permission_denied") != std::string::npos);
}

TEST_CASE("the API can be turned off, and has the port after that of the pages where nobody says") {
  const node without({"--http-listen", ""});
  CHECK(without.http_port() == 0);
  const node other;
  const auto taken = run({program("hived"), "--data-dir", (other.folder() / "second").string(), "--listen",
                          "127.0.0.1:0", "--http-listen", "127.0.0.1:" + std::to_string(other.http_port())});
  CHECK(taken.status == exit_status(errc::unavailable));
  CHECK(taken.output.find("http.listen") != std::string::npos);
  const auto beyond = run({program("hived"), "--data-dir", (other.folder() / "second").string(), "--listen",
                           "127.0.0.1:0", "--http-listen", "0.0.0.0:0"});
  CHECK(beyond.status == exit_status(errc::invalid_argument));
}
