// Retries of items, gates, backfills and long lists of cancels, through hivectl and HTTP on a real node.
#include <fstream>
#include <map>
#include <sstream>
#include <string>
#include <vector>

#include <catch2/catch.hpp>
#include <nlohmann/json.hpp>

#include "tests/http_connection.hpp"
#include "tests/integration/support/plan_runs.hpp"

using namespace hive;
using namespace hive::test;
using nlohmann::json;

namespace {

std::string trace_of(const node& server) {
  std::ostringstream text;
  text << std::ifstream{server.folder() / "trace"}.rdbuf();
  return text.str();
}

json posted(http_connection& connection, const std::string& path, const json& body) {
  const auto answer = connection.ask("POST", "/api/v1" + path, body.dump());
  INFO(answer.body);
  REQUIRE(answer.status < 300);
  return json::parse(answer.body);
}

}  // namespace

TEST_CASE("every retry command runs just the failed item of an array that completed") {
  const node server;
  const auto worker = server.start_process_worker("runner", 1);
  const std::string folder = server.folder().string();
  const std::string plan =
      submitted(server, {plan_file(server,
                                   "steps:\n- {name: load, array: 1-3, max_failures: 1, retry: {max_attempts: 1}, run: "
                                   "'echo $HIVE_ITEM >>" +
                                       folder + "/trace; test $HIVE_ITEM != 2'}\n" +
                                       "- {name: sum, needs: load, run: echo sum >>" + folder + "/trace}\n")});
  REQUIRE(end_of(server, plan) == "completed");
  const std::string array = ask(server, {"plan", "status", "--steps", plan}).at("steps")[0].at("task_id");
  const std::string item = ask(server, {"task", "list", "--array", array, "--state", "failed"}).at("tasks")[0].at("id");
  const std::string failures = server.ctl({"task", "failures"}).output;
  std::string group;
  std::istringstream{failures.substr(failures.find('\n'))} >> group;
  std::string expected = "1\n2\n3\nsum\n";
  for (const auto& command : std::vector<std::vector<std::string>>{{"plan", "retry", plan},
                                                                   {"task", "retry", array},
                                                                   {"task", "retry", item},
                                                                   {"task", "failures", "--retry", group}}) {
    const auto retried = server.ctl(command);
    INFO(command[1] << " " << command[2] << ": " << retried.output);
    REQUIRE(retried.status == 0);
    CHECK(end_of(server, plan) == "completed");
    expected += "2\n";
    CHECK(trace_of(server) == expected);
  }
  CHECK(server.ctl({"debug", "check"}).status == 0);
}

TEST_CASE("HTTP clients can ask for all_completed, and a gate that would not hold is refused") {
  const node server;
  http_connection connection(server.http_port());
  json request = json::parse(R"({"document": {"name": "p", "steps": [{"name": "build"},
      {"name": "ask", "condition": "false", "wait": {"is_approval": true}},
      {"name": "ship", "needs": ["build", "ask"]}]}})");
  const auto refused = connection.ask("POST", "/api/v1/plans", request.dump());
  CHECK(refused.status == 400);
  CHECK_THAT(refused.body, Catch::Contains("all_completed"));
  request["document"]["steps"][2]["trigger"] = "all_completed";
  const json strict = posted(connection, "/plans", request);
  CHECK(strict.value("warnings", json::array()).empty());
  CHECK(end_of(server, strict.at("plan_id")) == "completed");
  CHECK(states(server, strict.at("plan_id")) == "build completed\nask skipped\nship skipped\n");
}

TEST_CASE("a backfill prints all its ids, and runs them in order, one at a time") {
  const node server;
  const auto worker = server.start_process_worker("runner", 4);
  const std::string trace = (server.folder() / "trace").string();
  ask(server, {"schedule", "create", "s", "--cron", "@yearly", "--", "sh", "-c",
               "echo + ${HIVE_FIRE_TIME%%-*} >>" + trace + "; sleep 0.1; echo - >>" + trace});
  const json runs =
      ask(server, {"schedule", "backfill", "s", "--from", "2021-01-01T00:00:00Z", "--to", "2024-01-01T00:00:00Z"})
          .at("task_ids");
  REQUIRE(runs.size() == 3);
  CHECK(end_of(server, runs.back()) == "completed");
  CHECK(trace_of(server) == "+ 2021\n-\n+ 2022\n-\n+ 2023\n-\n");
}

TEST_CASE("a schedule follows its queue's defaults through updates, and can lose its end") {
  const node server({"--set", "tracing.endpoint=http://127.0.0.1:1/v1/traces"});
  ask(server, {"queue", "create", "night", "--run-timeout", "1s"});
  for (int again = 0; again < 2; ++again) {  // the same spec, with another trace
    ask(server, {"schedule", "create", "s", "--cron", "@yearly", "--until", "2037-01-01T00:00:00Z", "--max-firings",
                 "2", "--queue", "night", "--type", "t"});
  }
  const json spec =
      ask(server, {"schedule", "update", "s", "--until", "none", "--max-firings", "none"}).at("schedule").at("spec");
  CHECK(spec.value("max_firings", 0) == 0);
  CHECK(spec.dump().find("2037") == std::string::npos);
  ask(server, {"queue", "update", "night", "--run-timeout", "1h"});
  const std::string task = ask(server, {"schedule", "trigger", "s"}).at("task_ids")[0];
  CHECK(ask(server, {"task", "get", task}).at("spec").at("timeouts").at("run_ms") == 3'600'000);
}

TEST_CASE("many large plans are created by a backfill, and canceled by one list, over several commits") {
  const node server;
  std::string text = "steps:\n";
  for (int i = 0; i < 1'000; ++i) text += "- {name: s" + std::to_string(i) + ", type: nobody}\n";
  ask(server,
      {"schedule", "create", "s", "--cron", "@yearly", "--overlap", "allow", "--plan", plan_file(server, text)});
  const std::vector<std::string> plans =
      ask(server, {"schedule", "backfill", "s", "--from", "2016-01-01T00:00:00Z", "--to", "2024-01-01T00:00:00Z"})
          .at("task_ids");
  REQUIRE(plans.size() == 8);
  const auto status_of = [&](const std::string& plan) { return ask(server, {"task", "get", plan}).at("status"); };
  CHECK(status_of(plans.front()).at("created_at") != status_of(plans.back()).at("created_at"));
  const auto connection = server.connect();
  std::vector<async_client::future<task_change>> cancels;  // the client sends them as one list
  cancels.reserve(plans.size());
  for (const std::string& plan : plans) cancels.push_back(connection->async().cancel_task(*parse_task_id(plan)));
  for (auto& cancel : cancels) REQUIRE(cancel.get());
  std::map<std::string, int> ended_together;
  for (const std::string& plan : plans) {
    CHECK(end_of(server, plan) == "canceled");
    CHECK(++ended_together[status_of(plan).at("finished_at")] <= 4);
  }
}
