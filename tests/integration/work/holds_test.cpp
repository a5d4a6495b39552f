// What people hold, and plans that wait as a whole, with real processes.
#include <catch2/catch.hpp>
#include <fstream>
#include <string>

#include "tests/integration/support/ask_hivectl.hpp"

using namespace hive;
using namespace hive::test;

namespace {

constexpr int usage = 2;
constexpr int invalid = 11;
constexpr int missing = 12;
constexpr int refused = 14;

std::string submitted(const node& server, std::vector<std::string> options, const std::string& text) {
  const auto file = server.folder() / "plan.yaml";
  std::ofstream{file} << text;
  options.insert(options.begin(), {"plan", "submit"});
  options.push_back(file.string());
  return ask(server, std::move(options)).at("plan_id").get<std::string>();
}

std::string plan_state(const node& server, const std::string& plan) {
  return ask(server, {"plan", "status", plan}).at("status").at("state").get<std::string>();
}

}  // namespace

TEST_CASE("what is held starts nothing until it is released, also after a kill, and explain says so") {
  node server;
  REQUIRE(server.ctl({"hold", "create", "--type", "process", "--message", "a bad release"}).status == 0);
  REQUIRE(server.ctl({"hold", "create", "--label", "team=web"}).status == 0);
  const auto held = created(server, {"--label", "team=web"}, "true");
  const auto other = created(server, {}, "true");
  server.kill();
  server.start();
  const auto worker = server.start_process_worker("w", 2);
  CHECK_THAT(explained(server, held), Catch::Contains("Tasks of type \"process\" are held: a bad release.") &&
                                          Catch::Contains("with the label team=web are held") &&
                                          Catch::Contains("hivectl hold release type:process"));
  CHECK_THAT(server.ctl({"hold", "list"}).output,
             Catch::Contains("a bad release") && Catch::Contains("label:team=web"));
  CHECK(ask(server, {"hold", "list"}).size() == 2);
  CHECK(state_of(server, other) == "queued");
  REQUIRE(server.ctl({"hold", "release", "type:process", "--message", "mended"}).status == 0);
  CHECK(becomes(server, other, "completed"));
  CHECK(state_of(server, held) == "queued");
  REQUIRE(server.ctl({"hold", "release", "--label", "team=web"}).status == 0);
  CHECK(becomes(server, held, "completed"));
  REQUIRE(server.ctl({"hold", "create", "--queue", "night"}).status == 0);
  CHECK_THAT(server.ctl({"queue", "list"}).output, Catch::Contains("paused"));
  CHECK(server.ctl({"queue", "delete", "night"}).status == refused);
  REQUIRE(server.ctl({"hold", "release", "--queue", "night"}).status == 0);
  CHECK_THAT(server.ctl({"queue", "list"}).output, !Catch::Contains("paused"));
  CHECK(server.ctl({"hold", "release", "--type", "nobody holds it"}).status == missing);
  CHECK_THAT(server.ctl({"hold", "create", "--type", "mail*"}).output, Catch::Contains("type:mail* is one exact name"));
  CHECK(server.ctl({"hold", "create"}).status == usage);
  CHECK(server.ctl({"hold", "create", "--type", "a", "--queue", "b"}).status == usage);
  CHECK(server.ctl({"hold", "create", "--label", "team"}).status == invalid);
}

TEST_CASE("plans take turns at a limit, each as a whole, and a killed node loses none") {
  node server;
  REQUIRE(server.ctl({"limit", "set", "deploy", "--max-running", "1"}).status == 0);
  const auto mark = (server.folder() / "mark").string();
  const std::string text = "limits: [deploy]\nsteps:\n  - {name: a, run: 'mkdir " + mark +
                           "'}\n  - {name: b, needs: [a], limits: [deploy], run: 'rmdir " + mark + "'}\n";
  std::vector<std::string> plans;
  for (int i = 0; i < 6; ++i) plans.push_back(submitted(server, {}, text));
  const auto file = (server.folder() / "plan.yaml").string();
  const auto also = ask(server, {"plan", "submit", "--limit", "other:key=2", file}).at("plan_id").get<std::string>();
  CHECK(plan_state(server, also) == "waiting");
  CHECK(plan_state(server, plans.back()) == "waiting");
  CHECK_THAT(explained(server, plans.back()),
             Catch::Contains("Waiting for limit \"deploy\": 1 of 1 in use") && Catch::Contains(plans.front()));
  CHECK(ask(server, {"limit", "show", "deploy"}).at("limit").at("waiting") == 6);
  server.kill();
  server.start();
  const auto worker = server.start_process_worker("w", 8);
  for (const auto& plan : plans) {
    CHECK(server.ctl({"task", "wait", plan}).status == 0);  // `mkdir` fails if two run at once
  }
}

TEST_CASE("a newer plan or task of a unique key restarts it") {
  node server;
  const auto worker = server.start_process_worker("w", 4);
  const std::vector<std::string> options{"--unique", "site", "--on-conflict", "restart"};
  const auto old = submitted(server, options, "steps: [{name: a, run: 'exec sleep 60'}]\n");
  REQUIRE(eventually([&] { return ask(server, {"task", "list", "--state", "running"}).at("tasks").size() == 2; }));
  const auto newer = submitted(server, options, "steps: [{name: a, run: 'true'}]\n");
  CHECK(server.ctl({"task", "wait", newer}).status == 0);
  CHECK(plan_state(server, old) == "canceled");
  const auto first = created(server, {"--unique", "report"}, "exec sleep 60");
  REQUIRE(becomes(server, first, "running"));
  const auto second = created(server, {"--unique", "report", "--on-conflict", "restart"}, "true");
  CHECK(becomes(server, second, "completed"));
  CHECK(state_of(server, first) == "canceled");
}

TEST_CASE("a total holds for all keys of a limit together") {
  node server;
  REQUIRE(server.ctl({"limit", "set", "api", "--max-running", "2", "--total", "3"}).status == 0);
  for (const char* const key : {"api:a", "api:a", "api:a", "api:b", "api:c"})
    created(server, {"--limit", key}, "exec sleep 60");
  const auto worker = server.start_process_worker("w", 8);
  const auto running = [&] { return ask(server, {"task", "list", "--state", "running", "--count"}).at("total"); };
  CHECK(eventually([&] { return running() == 3; }));
  CHECK_THAT(server.ctl({"limit", "show", "api"}).output,
             Catch::Contains("total        3 of 3") && !Catch::Contains("open"));
  REQUIRE(server.ctl({"limit", "set", "api", "--total", "0"}).status == 0);
  CHECK(eventually([&] { return running() == 4; }));
}
