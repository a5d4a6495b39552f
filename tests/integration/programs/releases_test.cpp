// Command lines that release 0.1.0 accepted and release 1.0.0 refused.
#include <catch2/catch.hpp>

#include <string>
#include <vector>

#include <nlohmann/json.hpp>

#include "tests/integration/support/node_fixture.hpp"

namespace {

/// Runs hivectl, requires success and returns all that it printed.
std::string ctl_output(const hive::test::node& server, std::vector<std::string> arguments) {
  const auto ended = server.ctl(std::move(arguments));
  INFO(ended.output);
  REQUIRE(ended.status == 0);
  return ended.output;
}

nlohmann::json all_tasks(const hive::test::node& server) {
  return nlohmann::json::parse(ctl_output(server, {"task", "list", "-o", "json"}))["tasks"];
}

bool mentions(const std::string& output, const std::string& words) { return output.find(words) != std::string::npos; }

}  // namespace

TEST_CASE("0 takes the default of --backoff, --max-attempts, --grace and the --limit of events") {
  const hive::test::node server;
  ctl_output(server, {"task", "create", "--type", "t", "--backoff", "0", "--max-attempts", "0"});
  const auto task = all_tasks(server).at(0);
  CHECK(task["spec"]["retry"]["backoff_initial_ms"] == 1'000);
  CHECK(task["spec"]["retry"]["max_attempts"] == 10);
  CHECK(mentions(ctl_output(server, {"task", "cancel", task["id"], "--grace", "0"}), "canceled"));
  CHECK(mentions(ctl_output(server, {"events", "tail", "--no-follow", "--limit", "0"}), "task.canceled"));
}

TEST_CASE("a payload that is not JSON is stored as it is, with a warning") {
  const hive::test::node server;
  CHECK(mentions(ctl_output(server, {"task", "create", "--type", "t", "--payload", "hello"}),
                 "warning: --payload is not valid JSON"));
  const auto task = ctl_output(server, {"task", "get", all_tasks(server).at(0)["id"], "-o", "json"});
  CHECK(nlohmann::json::parse(task)["spec"]["payload"] == "hello");
}

TEST_CASE("an unknown HIVE_ variable gets one warning and stops neither hived nor hivectl") {
  const hive::test::node server({}, {"HIVE_NODE_NAME=a"});
  const auto ended = server.ctl({"status"}, std::chrono::seconds{60}, {"HIVE_ENDPOINTS=x"});
  CHECK(ended.status == 0);
  const std::string warning = "name=HIVE_ENDPOINTS: it is ignored; did you mean HIVE_ENDPOINT?";
  CHECK(mentions(ended.output, warning));
  CHECK(ended.output.find(warning) == ended.output.rfind(warning));
}
