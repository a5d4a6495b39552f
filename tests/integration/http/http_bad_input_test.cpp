// Malformed requests to the HTTP API: each gets a problem that names its code and field, and the node keeps serving.
#include <catch2/catch.hpp>
#include <nlohmann/json.hpp>

#include "tests/http_connection.hpp"
#include "tests/integration/support/node_fixture.hpp"

using namespace hive;
using namespace hive::test;
using nlohmann::json;

namespace {

struct bad_request {
  std::string method;
  std::string path;
  std::string body;
  int status;
  std::string code;
  std::string field;
};

/// What the problem says to do next.
std::string next_step(const bad_request& row) {
  if (row.code == "invalid_argument") return "correct the request; /api/v1/openapi.json describes the valid fields";
  if (row.code == "failed_precondition") return "check the resource's current state before you try again";
  if (row.field == "session_id") return "open a new session";
  if (row.field == "name") return "check the name";
  return row.field.empty() ? "see /api/v1/ for the available routes"
                           : "check the id or name; finished tasks are purged after their retention period";
}

const std::string invalid = "invalid_argument";
const std::string missing = "not_found";
const std::string unknown_task = "task-0000000000zzz";

bad_request spec(const std::string& body, const std::string& field) {
  return {"POST", "/tasks", body, 400, invalid, field};
}
bad_request get(const std::string& path, const std::string& field) { return {"GET", path, "", 400, invalid, field}; }
bad_request post(const std::string& path, const std::string& body, const std::string& field) {
  return {"POST", path, body, 400, invalid, field};
}

std::vector<bad_request> task_requests() {
  const std::string long_name(129, 'x');
  const std::string deep = std::string(300, '[') + std::string(300, ']');
  return {
      spec("{", ""),
      spec("nonsense", ""),
      spec("1e99999", ""),
      spec("\"text\"", ""),
      spec("5", ""),
      spec("null", ""),
      spec("{}", "type"),
      spec("{\"type\": \"\"}", "type"),
      spec("{\"type\": 5}", "type"),
      spec("{\"type\": [\"t\"]}", "type"),
      spec("{\"tipe\": \"t\"}", "tipe"),
      spec("{\"type\": \"" + long_name + "\"}", "type"),
      spec("{\"type\": \"t\", \"title\": \"" + std::string(257, 't') + "\"}", "title"),
      spec("{\"type\": \"t\", \"title\": {}}", "title"),
      spec("{\"type\": \"t\", \"payload\": \"" + std::string(1'100'000, 'p') + "\"}", "payload"),
      spec("{\"type\": \"t\", \"payload\": " + deep + "}", "payload"),
      spec("{\"type\": \"t\", \"payload\": 5, \"content_type\": \"text/plain\"}", "payload"),
      spec("{\"type\": \"t\", \"payload\": {\"base64\": \"?\"}, \"content_type\": \"image/png\"}", "payload"),
      spec("{\"type\": \"t\", \"priority\": \"high\"}", "priority"),
      spec("{\"type\": \"t\", \"priority\": 1e99}", "priority"),
      spec("{\"type\": \"t\", \"priority\": 2147483648}", "priority"),
      spec("{\"type\": \"t\", \"required_capabilities\": \"gpu\"}", "required_capabilities"),
      spec("{\"type\": \"t\", \"required_capabilities\": [\"\"]}", "required_capabilities[0]"),
      spec("{\"type\": \"t\", \"required_capabilities\": [null]}", "required_capabilities[0]"),
      spec("{\"type\": \"t\", \"labels\": []}", "labels"),
      spec("{\"type\": \"t\", \"labels\": {\"a\": 5}}", "labels.a"),
      spec("{\"type\": \"t\", \"labels\": {\"\": \"x\"}}", "labels[0].key"),
      spec("{\"type\": \"t\", \"worker_selector\": \"a=b\"}", "worker_selector"),
      spec("{\"type\": \"t\", \"not_before_at\": \"tomorrow\"}", "not_before_at"),
      spec("{\"type\": \"t\", \"not_before_at\": 5}", "not_before_at"),
      spec("{\"type\": \"t\", \"delay_ms\": -1}", "delay_ms"),
      spec("{\"type\": \"t\", \"delay_ms\": \"10m\"}", "delay_ms"),
      spec("{\"type\": \"t\", \"retry\": 3}", "retry"),
      spec("{\"type\": \"t\", \"retry\": {\"max_attempts\": 1001}}", "retry.max_attempts"),
      spec("{\"type\": \"t\", \"retry\": {\"max_attempts\": -1}}", "retry.max_attempts"),
      spec("{\"type\": \"t\", \"retry\": {\"tries\": 1}}", "retry.tries"),
      spec("{\"type\": \"t\", \"timeouts\": {\"run_ms\": -5}}", "timeouts.run_ms"),
      spec("{\"type\": \"t\", \"timeouts\": {\"run_ms\": true}}", "timeouts.run_ms"),
      spec("{\"type\": \"t\", \"idempotency_key\": \"" + long_name + "\"}", "idempotency_key"),
      spec("{\"type\": \"t\", \"signature_id\": 5}", "signature_id"),
      spec("[{\"type\": \"t\"}, 5]", "[1]"),
      spec("[{\"type\": \"t\"}, {\"priority\": []}]", "[1].priority"),
      spec("{\"type\": \"\\ud800\"}", ""),
      get("/tasks?limit=1001", "limit"),
      get("/tasks?limit=x", "limit"),
      get("/tasks?limit=-1", "limit"),
      get("/tasks?state=sleeping", "states[0]"),
      get("/tasks?label=x", "label"),
      get("/tasks?label==x", "label"),
      get("/tasks?page_token=nonsense", "page_token"),
      get("/tasks?newest_first=2", "newest_first"),
      get("/tasks?plan_id=x", "plan_id"),
      get("/tasks?worker_id=task-0000000000001", "worker_id"),
      get("/tasks?colour=red", "colour"),
      get("/tasks?title_contains=" + std::string(257, 'x'), "title_contains"),
      get("/tasks?created_after=yesterday", "created_after"),
      get("/tasks?created_before=-1h", "created_before"),
      get("/tasks?finished_after=", "finished_after"),
      get("/tasks?finished_before=2026-13-01T00:00:00Z", "finished_before"),
      get("/tasks?created_after_unix_ms=5", "created_after_unix_ms"),
      get("/tasks?with_counts=all", "with_counts"),
      get("/tasks/7?task_id=8", "task_id"),
      get("/tasks?a=%zz", ""),
      get("/tasks?timeout=soon", "timeout"),
      get("/tasks?timeout=11m", "timeout"),
      get("/tasks/nonsense", "task_id"),
      get("/tasks/0", "task_id"),
      get("/tasks/task-zzzzzzzzzzzzz", "task_id"),
      get("/tasks/%ff", "task_id"),
      get("/tasks/%", ""),
      get("/tasks/7?wait=5", "wait"),
      get("/tasks/7?wait=1h", "wait"),
      get("/tasks/7?with_result=perhaps", "with_result"),
      get("/tasks/x/result", "task_id"),
      get("/tasks/x/payload", "task_id"),
      get("/tasks/x/logs", "task_id"),
      get("/tasks/7/logs?follow=maybe", "follow"),
      get("/tasks/7/logs?offset=-1", "offset"),
      get("/tasks/x/explain", "task_id"),
      get("/tasks/7/inputs?limit=1000000", "limit"),
      {"GET", "/tasks/" + unknown_task, "", 404, missing, "task_id"},
      {"GET", "/tasks/" + unknown_task + "?wait=5s", "", 404, missing, "task_id"},
      {"GET", "/tasks/" + unknown_task + "/result", "", 404, missing, "task_id"},
      {"GET", "/tasks/" + unknown_task + "/payload", "", 404, missing, "task_id"},
      {"GET", "/tasks/" + unknown_task + "/logs", "", 404, missing, "task_id"},
      {"GET", "/tasks/" + unknown_task + "/explain", "", 404, missing, "task_id"},
      {"GET", "/tasks/" + unknown_task + "/dependencies", "", 404, missing, "task_id"},
      {"PATCH", "/tasks/" + unknown_task, "{\"state\": \"running\"}", 404, missing, "task_id"},
      {"PATCH", "/tasks/7", "{\"state\": \"asleep\"}", 400, invalid, "state"},
      {"PATCH", "/tasks/7", "{\"state\": 5}", 400, invalid, "state"},
      {"PATCH", "/tasks/7", "{\"progress_ppm\": \"half\"}", 400, invalid, "progress_ppm"},
      {"PATCH", "/tasks/7", "[]", 400, invalid, ""},
      {"POST", "/tasks/" + unknown_task + "/cancel", "", 404, missing, "task_id"},
      {"POST", "/tasks/" + unknown_task + "/retry", "", 404, missing, "task_id"},
      {"DELETE", "/tasks/" + unknown_task, "", 404, missing, "task_id"},
      post("/tasks/7/cancel", "{\"task_ids\": [\"task-0000000000zzz\"]}", "task_id"),
      {"DELETE", "/tasks/7,8", "", 400, invalid, "task_id"},
      post("/tasks/7,8/cancel", "", "task_id"),
      post("/tasks/7/cancel", "{\"grace\": \"5s\"}", "grace"),
      post("/tasks/7/cancel", "{\"grace_ms\": \"5s\"}", "grace_ms"),
      post("/tasks/wait", "{}", "task_ids"),
      post("/tasks/wait", "{\"task_ids\": []}", "task_ids"),
      post("/tasks/wait", "{\"task_ids\": [\"x\"]}", "task_ids[0]"),
      post("/tasks/wait", "", ""),
  };
}

std::vector<bad_request> other_requests() {
  const std::string step = "{\"name\": \"a\", \"task\": {\"type\": \"t\"}}";
  const auto plan = [](const std::string& steps) {
    return "{\"document\": {\"name\": \"p\", \"steps\": [" + steps + "]}}";
  };
  return {
      post("/plans", "", "steps"),
      post("/plans", "{}", "steps"),
      post("/plans", "{\"steps\": []}", "steps"),
      post("/plans", plan(""), "steps"),
      post("/plans", plan("5"), "document.steps[0]"),
      post("/plans", plan("{\"name\": \"a\", \"task\": {\"payload\": 1}}"), "steps[0].task.type"),
      post("/plans", plan("{\"name\": \"a\", \"condition\": \"1 +\"}"), "steps[0].condition"),
      post("/plans", plan("{\"name\": \"a\", \"trigger\": \"sometimes\"}"), "document.steps[0].trigger"),
      post("/plans", plan(step + "," + step), "steps[1].name"),
      post("/plans", plan("{\"name\": \"a\", \"needs\": [\"b\"], \"task\": {\"type\": \"t\"}}"), "steps[0].needs[0]"),
      post("/plans", plan("{\"name\": \"a\", \"needs\": [\"a\"], \"task\": {\"type\": \"t\"}}"), "steps[0].needs[0]"),
      post("/plans", plan("{\"name\": \"a\", \"needs\": \"b\", \"task\": {\"type\": \"t\"}}"),
           "document.steps[0].needs"),
      post("/plans", plan("{\"name\": \"a\", \"task\": {\"type\": \"t\", \"retry\": 1}}"),
           "document.steps[0].task.retry"),
      post("/plans", "{\"document\": {\"failure_policy\": \"panic\"}}", "document.failure_policy"),
      get("/plans?state=sleeping", "states[0]"),
      get("/plans?limit=5000", "limit"),
      get("/plans?name_contains=" + std::string(257, 'x'), "name_contains"),
      get("/plans?created_after=soon", "created_after"),
      get("/plans/x", "plan_id"),
      get("/plans/7?wait=x", "wait"),
      get("/plans/7?steps_limit=100000", "steps_limit"),
      {"GET", "/plans/" + unknown_task, "", 404, missing, "plan_id"},
      {"GET", "/plans/" + unknown_task + "/next_step", "", 404, missing, "plan_id"},
      {"POST", "/plans/" + unknown_task + "/pause", "", 404, missing, "plan_id"},
      post("/plans/7/explode", "", "action"),
      post("/plans/7/pause", "{\"why\": \"x\"}", "why"),
      post("/workers", "", "name"),
      post("/workers", "{\"name\": \"\"}", "name"),
      post("/workers", "{\"name\": \"w\", \"slots\": 5000}", "slots"),
      post("/workers", "{\"name\": \"w\", \"slots\": -1}", "slots"),
      post("/workers", "{\"name\": \"w\", \"capabilities\": \"gpu\"}", "capabilities"),
      post("/workers", "{\"name\": \"" + std::string(129, 'w') + "\"}", "name"),
      {"GET", "/workers/nobody", "", 404, missing, "name"},
      {"POST", "/workers/nobody/heartbeat", "", 404, missing, "name"},
      {"POST", "/workers/nobody/drain", "", 404, missing, "name"},
      {"DELETE", "/workers/nobody", "", 404, missing, "name"},
      get("/workers?limit=x", "limit"),
      get("/workers?active_only=perhaps", "active_only"),
      post("/sessions", "", "name"),
      post("/sessions", "[]", ""),
      post("/sessions", "{\"name\": \"w\", \"slots\": 5000}", "slots"),
      post("/sessions", "{\"name\": \"w\", \"slots\": \"many\"}", "slots"),
      post("/sessions", "{\"name\": \"w\", \"running\": 5}", "running"),
      post("/sessions", "{\"name\": \"w\", \"running\": [{\"task\": 5}]}", "running[0].task"),
      post("/sessions", "{\"name\": \"w\", \"incarnation\": \"x\"}", "incarnation"),
      {"POST", "/sessions/none/claim", "", 404, missing, "session_id"},
      {"POST", "/sessions/none/reports", "", 404, missing, "session_id"},
      {"POST", "/sessions/none/heartbeat", "", 404, missing, "session_id"},
      {"POST", "/sessions/none/drain", "", 404, missing, "session_id"},
      {"DELETE", "/sessions/none", "", 404, missing, "session_id"},
      post("/events", "", "body"),
      post("/events", "{\"task\": {\"name\": \"Not A Name\", \"task_id\": 7}}", "task.name"),
      post("/events", "{\"task\": {}, \"workflow\": {}}", "workflow"),
      post("/events", "{\"job\": {}}", "job"),
      get("/events?after=x", "after"),
      get("/events?limit=100000", "limit"),
      get("/events?task_id=x", "filter.task_ids[0]"),
      get("/events?name=***", "filter.names[0]"),
      {"POST", "/cluster", "{}", 412, "failed_precondition", "cluster.name"},
      post("/cluster", "{\"explode\": {}}", "explode"),
      {"GET", "/nothing", "", 404, missing, ""},
      {"GET", "/tasks/7/nothing", "", 404, missing, ""},
      {"PUT", "/tasks", "", 405, invalid, ""},
      {"DELETE", "/tasks", "", 405, invalid, ""},
      {"POST", "/status", "", 405, invalid, ""},
      {"BREW", "/tasks", "", 405, invalid, ""},
  };
}

}  // namespace

TEST_CASE("every malformed request gets a problem with its code and its field") {
  const node server;
  http_connection connection(server.http_port());
  auto rows = task_requests();
  const auto more = other_requests();
  rows.insert(rows.end(), more.begin(), more.end());
  CHECK(rows.size() >= 150);
  for (const auto& row : rows) {
    const auto answer = connection.ask(row.method, "/api/v1" + row.path, row.body);
    INFO(row.method << " " << row.path << " " << row.body.substr(0, 200) << "\n" << answer.head << answer.body);
    REQUIRE(answer.status != 0);
    CHECK(answer.status == row.status);
    CHECK(answer.has("Content-Type: application/problem+json"));
    const auto problem = json::parse(answer.body, nullptr, false);
    REQUIRE(problem.is_object());
    CHECK(problem.value("code", "") == row.code);
    CHECK(problem.value("status", 0) == row.status);
    CHECK_FALSE(problem.value("detail", "").empty());
    CHECK(problem.value("field", "") == row.field);
    CHECK(problem.value("next", "") == next_step(row));
  }
  CHECK(connection.get("/api/v1/status").status == 200);
  CHECK(server.ctl({"debug", "check"}).status == 0);
}
