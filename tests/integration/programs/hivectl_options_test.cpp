// Options of hivectl that no other test needs: each does what its help says.
#include <algorithm>
#include <catch2/catch.hpp>
#include <fstream>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "tests/integration/support/node_fixture.hpp"

using namespace hive;
using namespace hive::test;
using namespace std::chrono_literals;
using nlohmann::json;

namespace {

bool has(const std::string& text, const std::string& part) { return text.find(part) != std::string::npos; }

finished ctl(const node& server, const std::vector<std::string>& arguments, int status = 0) {
  auto ended = server.ctl(arguments);
  INFO(arguments[0] << " " << arguments[1] << ": " << ended.output);
  REQUIRE(ended.status == status);
  return ended;
}

json ask_json(const node& server, std::vector<std::string> arguments) {
  arguments.insert(arguments.end(), {"-o", "json"});
  return json::parse(ctl(server, arguments).output);
}

std::string first_word(const finished& ended) { return ended.output.substr(0, ended.output.find(' ')); }

std::string file_of(const node& server, const std::string& name, const std::string& text) {
  const auto path = server.folder() / name;
  std::ofstream(path) << text;
  return path.string();
}

const std::string one_step = "name: one\nsteps:\n- {name: only, type: noop}\n";

}  // namespace

TEST_CASE("what task create was told stands in the task") {
  const node server;
  const std::vector<std::string> line{"task",
                                      "create",
                                      "--type",
                                      "noop",
                                      "--title",
                                      "a title",
                                      "--payload",
                                      R"({"a": 1})",
                                      "--content-type",
                                      "application/json",
                                      "--priority",
                                      "-7",
                                      "--require",
                                      "gpu",
                                      "--label",
                                      "team=web",
                                      "--worker-label",
                                      "zone=a",
                                      "--max-attempts",
                                      "5",
                                      "--backoff",
                                      "2s",
                                      "--queue-timeout",
                                      "1h",
                                      "--run-timeout",
                                      "10m",
                                      "--total-timeout",
                                      "1d",
                                      "--key",
                                      "once"};
  const auto id = first_word(ctl(server, line));
  const auto again = ctl(server, line);
  CHECK(first_word(again) == id);
  CHECK(has(again.output, "with this idempotency key"));
  const auto spec = ask_json(server, {"task", "get", id}).at("spec");
  CHECK(spec.at("title") == "a title");
  CHECK(spec.at("payload").at("a") == 1);
  CHECK(spec.at("content_type") == "application/json");
  CHECK(spec.at("priority") == -7);
  CHECK(spec.at("required_capabilities").at(0) == "gpu");
  CHECK(spec.at("labels").at("team") == "web");
  CHECK(spec.at("worker_selector").at("zone") == "a");
  CHECK(spec.at("retry").at("max_attempts") == 5);
  CHECK(spec.at("retry").at("backoff_initial_ms") == 2'000);
  CHECK(spec.at("timeouts").at("queue_ms") == 3'600'000);
  CHECK(spec.at("timeouts").at("run_ms") == 600'000);
  CHECK(spec.at("timeouts").at("total_ms") == 86'400'000);
  const auto later = first_word(ctl(server, {"task", "create", "--type", "noop", "--delay", "1h"}));
  CHECK(ask_json(server, {"task", "get", later}).at("status").at("state") == "scheduled");
  // 0: no limit
  ctl(server, {"task", "create", "--type", "noop", "--delay", "0", "--run-timeout", "0", "--total-timeout", "0"});
}

TEST_CASE("task list shows what its options ask for") {
  const node server;
  const auto first = first_word(ctl(server, {"task", "create", "--type", "nobody-takes-it", "--label", "team=web"}));
  const auto second = first_word(ctl(server, {"task", "create", "--type", "nobody-takes-it", "--label", "team=db"}));
  const auto plan = first_word(ctl(server, {"plan", "submit", file_of(server, "plan.yaml", one_step)}));
  const auto ids = [&](std::vector<std::string> options) {
    options.insert(options.begin(), {"task", "list"});
    std::vector<std::string> found;
    const auto answer = ask_json(server, options);
    for (const auto& task : answer.at("tasks")) found.push_back(task.at("id"));
    return found;
  };
  using list = std::vector<std::string>;
  CHECK(ids({"--type", "nobody-takes-it"}) == list{first, second});
  CHECK(ids({"--type", "nobody-takes-it", "--newest"}) == list{second, first});
  CHECK(ids({"--type", "nobody-takes-it", "--newest", "--limit", "1"}) == list{second});
  CHECK(ids({"--label", "team=web"}) == list{first});
  CHECK(ids({"--state", "pending", "--label", "team=db"}) == list{second});
  CHECK(ids({"--plan", plan}).size() == 1);
  const auto cut = ctl(server, {"task", "list", "--limit", "1"});
  CHECK(has(cut.output, "more tasks exist: raise --limit"));

  const auto worker = server.start_worker("w1", 1);
  const auto held = first_word(ctl(server, {"task", "create", "--type", "hang"}));
  REQUIRE(eventually([&] { return ask_json(server, {"task", "get", held}).at("status").at("state") == "running"; }));
  CHECK(ids({"--worker", "w1"}) == list{held});
  CHECK(ask_json(server, {"worker", "list", "--active", "--limit", "1"}).at("workers").size() == 1);
  ctl(server, {"task", "cancel", held, "--message", "enough", "--grace", "10s"});
  CHECK(has(ctl(server, {"task", "wait", held, "--watch"}, 3).output, "canceled"));
}

TEST_CASE("lists are narrowed down by text and time, and tasks are counted") {
  const node server;
  const auto old = first_word(ctl(server, {"task", "create", "--type", "a", "--title", "Monthly report"}));
  ctl(server, {"task", "cancel", old});
  const auto waiting =
      first_word(ctl(server, {"task", "create", "--type", "a", "--title", "Daily", "--label", "team=Shop"}));
  const auto plan = first_word(ctl(server, {"plan", "submit", file_of(server, "plan.yaml", one_step)}));
  const auto other = first_word(ctl(server, {"plan", "submit", file_of(server, "other.yaml", one_step)}));
  const auto ids = [&](const std::vector<std::string>& line) {
    std::vector<std::string> found;
    const auto answer = ask_json(server, line);
    for (const auto& one : answer.at(line[0] + "s")) found.push_back(one.at("id"));
    return found;
  };
  using list = std::vector<std::string>;
  CHECK(ids({"task", "list", "--title-contains", "REPORT"}) == list{old});
  CHECK(ids({"task", "list", "--label-contains", "sho"}) == list{waiting});
  CHECK(ids({"task", "list", "--finished-after", "1h"}) == list{old});
  CHECK(ids({"task", "list", "--finished-before", "1h"}).empty());
  CHECK(ids({"task", "list", "--type", "a", "--created-after", "1h", "--created-before", "2100-01-01T00:00:00Z"}) ==
        list{old, waiting});
  CHECK(ids({"plan", "list", "--name-contains", "ON", "--created-after", "1h", "--oldest"}) == list{plan, other});
  CHECK(ids({"plan", "list", "--created-before", "1h"}).empty());
  CHECK(ids({"plan", "list", "--finished-after", "1h"}).empty());
  CHECK(ids({"plan", "list", "--finished-before", "1h"}).empty());
  CHECK(ask_json(server, {"task", "list", "--type", "a", "--count"}).at("by_state").at("canceled") == 1);
  const auto counted = ctl(server, {"task", "list", "--title-contains", "daily", "--count"}).output;
  CHECK(has(counted, "queued"));
  CHECK_FALSE(has(counted, "canceled"));
  const auto wrong = ctl(server, {"task", "list", "--created-after", "yesterday"}, exit_status(errc::invalid_argument));
  CHECK(has(wrong.output, "--created-after"));
}

TEST_CASE("a change with --if-revision is made only if nobody else has made one") {
  const node server({"--set", "workers.heartbeat_interval_ms=60000", "--set", "workers.grace_ms=600000"});
  const int refused = exit_status(errc::failed_precondition);
  const auto task = first_word(ctl(server, {"task", "create", "--type", "nobody-takes-it"}));
  const auto plan = first_word(ctl(server, {"plan", "submit", file_of(server, "plan.yaml", one_step)}));
  ctl(server, {"worker", "register", "by-hand"});
  const auto revision = [&](const std::string& what, const std::string& id) {
    return ask_json(server, {what, what == "plan" ? "status" : "get", id}).at("revision").get<std::string>();
  };
  // The line lacks the revision at its end.
  const auto change = [&](std::vector<std::string> line) {
    const auto present = revision(line[0], line[2]);
    INFO(line[0] << " " << line[1]);
    line.emplace_back("1");
    CHECK(has(ctl(server, line, refused).output, "expected_revision"));
    CHECK(revision(line[0], line[2]) == present);
    line.back() = present;
    ctl(server, line);
  };
  change({"task", "cancel", task, "--if-revision"});
  change({"task", "retry", task, "--if-revision"});
  ctl(server, {"task", "cancel", task});
  change({"task", "purge", task, "--if-revision"});
  change({"plan", "pause", plan, "--if-revision"});
  change({"plan", "resume", plan, "--if-revision"});
  change({"plan", "cancel", plan, "--if-revision"});
  change({"plan", "retry", plan, "--if-revision"});
  change({"worker", "drain", "by-hand", "--if-revision"});
  ctl(server, {"task", "cancel", "1", "2", "--if-revision", "1"}, 2);
}

TEST_CASE("a worker that is driven by hand registers, beats and takes nothing new for a while") {
  const node server;
  ctl(server,
      {"worker", "register", "by-hand", "--role", "executor", "--capability", "bash", "--capability", "python"});
  const auto shown = ask_json(server, {"worker", "get", "by-hand"});
  CHECK(shown.at("spec").at("role") == "executor");
  CHECK(shown.at("spec").at("capabilities").size() == 2);
  CHECK(ask_json(server, {"worker", "heartbeat", "by-hand", "--draining"}).at("state") == "draining");
  CHECK(ask_json(server, {"worker", "heartbeat", "by-hand"}).at("state") == "active");
}

TEST_CASE("what waits says how it went") {
  const node server;
  const auto worker = server.start_process_worker("runner", 2);
  CHECK(has(ctl(server, {"task", "create", "--wait", "--", "true"}).output, "completed"));
  CHECK(has(ctl(server, {"task", "create", "--watch", "--max-attempts", "1", "--", "false"}, 3).output, "failed"));
  const auto file = file_of(server, "plan.yaml", "name: one\nsteps:\n- {name: only, run: 'echo out; echo err >&2'}\n");
  const auto ended = ctl(server, {"plan", "submit", "--wait", "--title", "a title", "--key", "k", file});
  CHECK(has(ended.output, "completed"));
  const auto plan =
      ask_json(server, {"plan", "list", "--state", "completed", "--limit", "1"}).at("plans").at(0).at("id");
  const std::string id = plan.get<std::string>();
  CHECK(ask_json(server, {"task", "get", id}).at("spec").at("title") == "a title");
  CHECK(has(ctl(server, {"plan", "submit", "--key", "k", "--title", "a title", file}).output,
            "with this idempotency key"));
  const auto step = ask_json(server, {"task", "list", "--plan", id}).at("tasks").at(0).at("id").get<std::string>();
  CHECK(ctl(server, {"task", "logs", "--follow", "--only-stdout", step}).output == "out\n");
  CHECK(ctl(server, {"task", "logs", "--follow", "--only-stderr", step}).output == "err\n");
}

TEST_CASE("a plan has the parent that it is given, and keeps what was said of it") {
  const node server;
  const auto parent = first_word(ctl(server, {"task", "create", "--type", "report"}));
  const auto file = file_of(server, "plan.yaml", one_step);
  CHECK(first_word(ctl(server, {"plan", "submit", "--parent", parent, file})) == parent);
  for (const char* const action : {"pause", "resume", "cancel", "retry"}) {
    const std::string why = std::string{"because of "} + action;
    if (std::string{action} == "pause") ctl(server, {"plan", "pause", parent, "--message", why});
    if (std::string{action} == "resume") ctl(server, {"plan", "resume", parent, "--message", why});
    if (std::string{action} == "cancel") ctl(server, {"plan", "cancel", parent, "--message", why});
    if (std::string{action} == "retry") ctl(server, {"plan", "retry", parent, "--message", why});
    CHECK(has(ctl(server, {"events", "tail", "--from-start", "--no-follow", "--plan", parent}).output, why));
  }
}

TEST_CASE("a recorded workflow is drawn and submitted without a wait when its time scale is zero") {
  const node server;
  const auto file = file_of(server, "w.json",
                            R"({"name": "w", "schemaVersion": "1.5", "workflow": {"specification": {"tasks": [
                                {"id": "a", "name": "a", "parents": [], "children": ["b"]},
                                {"id": "b", "name": "b", "parents": ["a"], "children": []}]},
                                "execution": {"tasks": [{"id": "a", "runtimeInSeconds": 1000},
                                                        {"id": "b", "runtimeInSeconds": 1000}]}}})");
  CHECK(
      has(ctl(server, {"plan", "graph", "--from", "wfformat", "--time-scale", "0", "--output", "mermaid", file}).output,
          "s0 --> s1"));
  const auto worker = server.start_process_worker("runner", 1);
  ctl(server, {"plan", "submit", "--from", "wfformat", "--time-scale", "0", "--wait", file});
}

TEST_CASE("events tail begins and ends where it is told") {
  const node server;
  for (int i = 0; i < 3; ++i) ctl(server, {"task", "create", "--type", i == 2 ? "other" : "noop"});
  const auto count = [&](std::vector<std::string> options) {
    options.insert(options.begin(), {"events", "tail"});
    const auto output = ctl(server, options).output;
    return std::count(output.begin(), output.end(), '\n');
  };
  CHECK(count({"--from-start", "--no-follow", "--name", "task.created"}) == 3);
  CHECK(count({"--from-start", "--no-follow", "--name", "task.created", "--type", "other"}) == 1);
  CHECK(count({"--from-start", "--limit", "2"}) == 2);
  CHECK(count({"--after", "1", "--limit", "1"}) == 1);
  const auto worker = server.start_worker("w1", 1);
  REQUIRE(eventually([&] { return server.ctl({"worker", "get", "w1"}).status == 0; }));
  CHECK(count({"--from-start", "--no-follow", "--worker", "w1"}) >= 1);
  CHECK(has(ctl(server, {"task", "list", "--linearizable", "--output", "yaml"}).output, "tasks:"));
}

TEST_CASE("every program tells its version, and hivectl all of its help at once") {
  for (const char* const name : {"hivectl", "hived", "hive-worker", "hive-bench"}) {
    INFO(name);
    if (std::string{name} == "hivectl") {
      const auto all = run({program("hivectl"), "--help-all"});
      CHECK(all.status == 0);
      CHECK(has(all.output, "Explain why a task is waiting"));
      continue;
    }
    const auto told = run({program(name), "--version"});
    CHECK(told.status == 0);
    CHECK(has(told.output, std::string{name} + " "));
  }
}

TEST_CASE("hived shows the configuration in force and ends") {
  const auto shown = run({program("hived"), "--print-config", "--log-level", "debug", "--log-format", "json"});
  INFO(shown.output);
  CHECK(shown.status == 0);
  CHECK(has(shown.output, "level = \"debug\""));
  CHECK(has(shown.output, "format = \"json\""));
}

TEST_CASE("a node that stands alone refuses every change of members with what to do") {
  const node server;
  const int refused = exit_status(errc::failed_precondition);
  ctl(server, {"cluster", "add", "4", "127.0.0.1:7119", "--stand-by"}, refused);
  ctl(server, {"cluster", "demote", "1", "--force"}, refused);
  ctl(server, {"cluster", "remove", "1", "--force"}, refused);
}

TEST_CASE("a limit's reservation wait, a queue's retention and a webhook's subjects are stored") {
  const node server({"--set", "webhooks.allow_private_addresses=true"});
  CHECK(ask_json(server, {"limit", "set", "l", "--reserve-after", "1m"}).at("reserve_after_ms") == 60'000);
  CHECK(ask_json(server, {"queue", "create", "q", "--retention", "2h"}).at("retention_ms") == 7'200'000);
  CHECK(ask_json(server, {"queue", "update", "q", "--retention", "1h30m"}).at("retention_ms") == 5'400'000);
  CHECK(ask_json(server, {"queue", "create", "r", "--reserve-after", "1s"}).at("reserve_after_ms") == 1'000);
  CHECK(ask_json(server, {"queue", "update", "r", "--reserve-after", "2s"}).at("reserve_after_ms") == 2'000);
  const std::string url = "http://127.0.0.1:" + std::to_string(server.http_port()) + "/unused";
  const auto webhook = ask_json(server, {"webhook", "create", "w", url, "--subject", "a", "--subject", "b"});
  CHECK(webhook.at("filter").at("subjects") == nlohmann::json::array({"a", "b"}));
}
