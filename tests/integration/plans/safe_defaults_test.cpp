// Requests that ask for no protection, on a real node and worker.
#include <filesystem>
#include <string>

#include <catch2/catch.hpp>
#include <nlohmann/json.hpp>

#include "tests/http_connection.hpp"
#include "tests/integration/support/plan_runs.hpp"

namespace hive::test {
namespace {

std::string submit_raw_step(const node& server, const std::string& script) {
  const nlohmann::json task{
      {"type", "process"}, {"payload", {{"argv", {"/bin/sh", "-c", script}}}}, {"retry", {{"max_attempts", 1}}}};
  auto request = nlohmann::json::parse(R"({"document": {"steps": [{"name": "a"}, {"name": "b", "needs": ["a"]}]}})");
  request["document"]["steps"][0]["task"] = task;
  const auto answer = http_connection(server.http_port()).ask("POST", "/api/v1/plans", request.dump());
  INFO(answer.body);
  REQUIRE(answer.status == 201);
  return nlohmann::json::parse(answer.body).at("plan_id").get<std::string>();
}

std::string submit_file_step(const node& server, const std::string& script) {
  const std::string step = "{name: a, retry: {max_attempts: 1}, run: '" + script + "'}";
  return submitted(server, {plan_file(server, "steps: [" + step + ", {name: b, needs: a}]\n")});
}

}  // namespace

TEST_CASE("a failed command stops its step, in a raw HTTP request and in a plain plan file") {
  const node server;
  const auto worker = server.start_process_worker("runner", 1);
  const auto before = server.folder() / "before";
  const auto after = server.folder() / "after";
  for (const auto submit : {submit_raw_step, submit_file_step}) {
    for (const std::string command : {"false", "false | true"}) {
      CAPTURE(command, submit == submit_raw_step);
      const std::string plan =
          submit(server, "touch " + before.string() + "; " + command + "; touch " + after.string());
      CHECK(end_of(server, plan) == "failed");
      CHECK_THAT(states(server, plan), Catch::StartsWith("a failed\n") && !Catch::Contains("b completed"));
      CHECK(std::filesystem::remove(before));
      CHECK_FALSE(std::filesystem::remove(after));
    }
  }
}

}  // namespace hive::test
