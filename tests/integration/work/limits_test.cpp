// Limits, queues, turns and unique keys, with real nodes, workers and processes.
#include <algorithm>
#include <chrono>
#include <fstream>
#include <iterator>
#include <sstream>
#include <string>
#include <vector>

#include <catch2/catch.hpp>
#include <nlohmann/json.hpp>

#include "tests/integration/support/ask_hivectl.hpp"
#include "tests/integration/support/slot_shares.hpp"

using namespace hive;
using namespace hive::test;
using namespace std::chrono_literals;
using nlohmann::json;

namespace {

constexpr int invalid = 11;
constexpr int missing = 12;
constexpr int taken = 13;

void await_all(const node& server, const std::vector<std::string>& tasks) {
  std::vector<std::string> arguments{"task", "wait", "--for", "60s"};
  arguments.insert(arguments.end(), tasks.begin(), tasks.end());
  const auto waited = server.ctl(arguments, 120s);
  INFO(waited.output);
  REQUIRE(waited.status == 0);
}

std::vector<std::string> lines_of(const std::filesystem::path& file) {
  std::ifstream in(file);
  std::vector<std::string> lines;
  for (std::string line; std::getline(in, line);) lines.push_back(line);
  return lines;
}

}  // namespace

TEST_CASE("no more processes run at a time than a limit says, also when the node is killed again and again") {
  node server;
  REQUIRE(server.ctl({"limit", "set", "db", "--max-running", "3"}).status == 0);
  const auto first = server.start_process_worker("first", 8);
  const auto second = server.start_process_worker("second", 8);
  const auto file = server.folder() / "seen";
  const std::string script = "echo + >> " + file.string() + "; sleep 0.05; echo - >> " + file.string();
  std::vector<std::string> tasks;
  REQUIRE(server.ctl({"queue", "pause", "default"}).status == 0);  // so that all wait at the same time
  for (int i = 0; i < 60; ++i) tasks.push_back(created(server, {"--limit", "db"}, script));
  REQUIRE(server.ctl({"queue", "resume", "default"}).status == 0);
  for (int round = 0; round < 3; ++round) {
    server.kill();
    server.start();
  }
  await_all(server, tasks);
  int running = 0;
  int most = 0;
  const auto seen = lines_of(file);
  for (const auto& mark : seen) {
    running += mark == "+" ? 1 : -1;
    most = std::max(most, running);
  }
  CHECK(seen.size() == 120);
  CHECK(most == 3);
  CHECK(server.ctl({"debug", "check"}).status == 0);
}

TEST_CASE("processes start as evenly as a rate says") {
  node server;
  const auto worker = server.start_process_worker("w", 16);
  REQUIRE(server.ctl({"limit", "set", "api", "--rate", "20/1s"}).status == 0);
  const auto file = server.folder() / "starts";
  std::vector<std::string> tasks;
  const auto begun_ms = std::chrono::system_clock::now().time_since_epoch() / 1ms;
  for (int i = 0; i < 30; ++i) tasks.push_back(created(server, {"--limit", "api"}, "date +%s%N >> " + file.string()));
  await_all(server, tasks);
  std::vector<std::int64_t> starts;
  for (const auto& line : lines_of(file)) starts.push_back(std::stoll(line) / 1'000'000);
  std::sort(starts.begin(), starts.end());
  REQUIRE(starts.size() == 30);
  // 30 of 50 ms each. The first process may start late, so the time counts from before it.
  CHECK(starts.back() - begun_ms > 1'400);
}

TEST_CASE("short tasks follow each other at a limit without a pause") {
  node server;
  REQUIRE(server.ctl({"limit", "set", "two", "--max-running", "2"}).status == 0);
  const auto worker = server.start_worker("w", 16);
  std::vector<v1::TaskSpec> specs(200, task_of("nap"));
  for (auto& spec : specs) {
    spec.set_payload("50");
    spec.add_limits()->set_name("two");
  }
  const auto start = std::chrono::steady_clock::now();
  REQUIRE(server.connect()->create_tasks(std::move(specs)));
  const auto all_done = [&] {
    return ask(server, {"task", "list", "--state", "completed", "--count"}).at("total") == 200;
  };
  CHECK(eventually(all_done, 60s));  // polling for room once a second would take longer
  const auto took = std::chrono::steady_clock::now() - start;
  CHECK(took >= 5s);  // two at a time
}

TEST_CASE("explain and show tell who has what a task waits for") {
  node server;
  const auto worker = server.start_process_worker("w", 4);
  REQUIRE(server.ctl({"limit", "set", "gpu", "--max-running", "1"}).status == 0);
  REQUIRE(server.ctl({"limit", "set", "gpu", "--key", "big", "--max-running", "4", "--rate", "5/1s", "--burst", "4"})
              .status == 0);
  const auto holder = created(server, {"--limit", "gpu"}, "sleep 60");
  const auto waiting = created(server, {"--limit", "gpu", "--limit", "gpu:big=4"}, "true");
  REQUIRE(eventually([&] { return explained(server, waiting).find(holder) != std::string::npos; }));
  CHECK_THAT(explained(server, waiting), Catch::Contains("Waiting for limit \"gpu\": 1 of 1 in use."));
  const json shown = ask(server, {"limit", "show", "gpu"});
  CHECK(shown.at("keys").at(0).at("holders").at(0).at("task_id") == holder);
  CHECK(ask(server, {"limit", "list"}).at(0).at("waiting") == 1);
  CHECK_THAT(server.ctl({"status"}).output, Catch::Contains("1 queued task by limits, queues and holds"));
  REQUIRE(server.ctl({"task", "cancel", holder}).status == 0);
  await_all(server, {waiting});
  CHECK(ask(server, {"limit", "set", "gpu", "--key", "big", "--remove"}).at("keys").empty());
  CHECK(server.ctl({"limit", "delete", "gpu"}).status == 0);
  CHECK(server.ctl({"limit", "delete", "gpu"}).status == missing);
}

TEST_CASE("a key that is held starts nothing until it is released") {
  node server;
  const auto worker = server.start_process_worker("w", 4);
  REQUIRE(server.ctl({"limit", "hold", "api", "acme", "--for", "1h", "--message", "429"}).status == 0);
  const auto held = created(server, {"--limit", "api:acme"}, "true");
  await_all(server, {created(server, {"--limit", "api:other"}, "true")});
  CHECK_THAT(explained(server, held), Catch::Contains("is held until") && Catch::Contains("429"));
  REQUIRE(server.ctl({"limit", "release", "api", "acme", "--message", "it answers again"}).status == 0);
  await_all(server, {held});
}

TEST_CASE("queues are served by the workers that name them, pause, and go on") {
  node server;
  const auto night = server.start_process_worker("night", 2, {}, {"--queue", "night", "--queue", "weekend"});
  REQUIRE(server.ctl({"queue", "create", "night", "--max-running", "1", "--rate", "100/1s", "--burst", "5"}).status ==
          0);
  REQUIRE(server.ctl({"queue", "pause", "night", "--message", "backup"}).status == 0);
  const auto task = created(server, {"--queue", "night"}, "true");
  const auto other = created(server, {}, "true");
  await_all(server, {created(server, {"--queue", "weekend"}, "true")});
  CHECK_THAT(explained(server, task), Catch::Contains("Its queue \"night\" is paused: backup."));
  CHECK_THAT(explained(server, other), Catch::Contains("lacks queue 'default'"));
  CHECK_THAT(server.ctl({"queue", "show", "night"}).output, Catch::Contains("paused since"));
  CHECK(ask(server, {"queue", "list"}).size() == 2);  // that of `weekend` is empty again, and was never set
  REQUIRE(server.ctl({"queue", "resume", "night", "--message", "done"}).status == 0);
  await_all(server, {task});
  CHECK(server.ctl({"queue", "delete", "night"}).status == 0);
  CHECK(server.ctl({"queue", "show", "nobody's"}).status == missing);
}

TEST_CASE("a customer with many tasks does not keep one with few waiting") {
  const node server;
  for (int i = 0; i < 20; ++i) created(server, {"--fair-key", "large=1"}, "sleep 0.05");
  for (int i = 0; i < 4; ++i) created(server, {"--fair-key", "small"}, "sleep 0.05");
  check_slot_shares(server, 20, 1);
}

TEST_CASE("there is one task of a unique key at a time") {
  node server;
  const std::vector<std::string> report{"--unique", "report"};
  const auto first = created(server, report, "true");
  CHECK(created(server, report, "true") == first);
  const auto with = [&](std::vector<std::string> more) {
    std::vector<std::string> line{"task", "create", "--unique", "report"};
    line.insert(line.end(), more.begin(), more.end());
    line.insert(line.end(), {"--", "true"});
    return server.ctl(line);
  };
  CHECK(with({"--on-conflict", "reject"}).status == taken);
  CHECK(with({"--on-conflict", "replace", "--unique-while", "waiting", "--unique-for", "1h"}).status == 0);
  CHECK(ask(server, {"task", "get", first}).at("status").at("state") == "canceled");
}

TEST_CASE("steps of a plan count for limits, by keys that expressions give") {
  node server;
  const auto worker = server.start_process_worker("w", 8);
  REQUIRE(server.ctl({"limit", "set", "customer", "--max-running", "1"}).status == 0);
  const auto file = server.folder() / "plan.yaml";
  const auto seen = server.folder() / "seen";
  std::ofstream{file} << "params: {customers: [a, b, a, b, a, b]}\n"
                         "defaults: {queue: night, fairness: {key: plans, weight: 2}}\n"
                         "steps:\n"
                         "  - name: fetch\n"
                         "    foreach: \"${{ params.customers }}\"\n"
                         "    limits: [{name: customer, key: \"${{ item }}\", units: 1}, unset]\n"
                         "    run: \"echo $HIVE_ITEM+ >> "
                      << seen.string() << "; sleep 0.1; echo $HIVE_ITEM- >> " << seen.string() << "\"\n";
  const auto done = server.ctl({"plan", "submit", "--wait", file.string()});
  INFO(done.output);
  REQUIRE(done.status == 0);
  const auto marks = lines_of(seen);
  REQUIRE(marks.size() == 12);
  for (const char customer : {'a', 'b'}) {
    std::string own;
    for (const auto& mark : marks) {
      if (mark.front() == customer) own += mark.back();
    }
    CHECK(own == "+-+-+-");
  }
}

TEST_CASE("what nobody can have meant is refused by its name") {
  node server;
  REQUIRE(server.ctl({"limit", "set", "gpu", "--max-running", "2"}).status == 0);
  struct bad {
    std::string line;
    int status;
    std::string says;
  };
  const std::string long_name(129, 'x');
  const std::vector<bad> all{
      {"task create --limit gpu=3 -- true", invalid, "the task asks for 3 units, but limit \"gpu\" allows only 2"},
      {"task create --limit gpu=0 -- true", invalid, "--limit"},
      {"task create --limit gpu= -- true", invalid, "--limit"},
      {"task create --limit gpu=x -- true", invalid, "--limit"},
      {"task create --limit =2 -- true", invalid, "--limit"},
      {"task create --limit :key -- true", invalid, "--limit"},
      {"task create --limit gpu --limit gpu -- true", invalid, "is given twice"},
      {"task create --limit gpu:a --limit gpu:a=2 -- true", invalid, "with the same key"},
      {"task create --limit " + long_name + " -- true", invalid, "limits[0].name"},
      {"task create --limit 1 --limit 2 --limit 3 --limit 4 --limit 5 --limit 6 --limit 7 --limit 8 --limit 9 -- true",
       invalid, "at most 8"},
      {"task create --queue " + long_name + " -- true", invalid, "queue"},
      {"task create --fair-key a=0 -- true", invalid, "--fair-key"},
      {"task create --fair-key a=1001 -- true", invalid, "fairness.weight"},
      {"task create --fair-key " + long_name + " -- true", invalid, "fairness.key"},
      {"task create --unique " + long_name + " -- true", invalid, "unique.key"},
      {"task create --unique a --unique-while never -- true", 2, "--unique-while"},
      {"task create --unique a --unique-for x -- true", invalid, "--unique-for"},
      {"task create --unique a --on-conflict ignore -- true", 2, "--on-conflict"},
      {"task create --unique-while active -- true", 2, "--unique"},
      {"limit set gpu --max-running -1", 2, "--max-running"},
      {"limit set gpu --rate 5", invalid, "--rate"},
      {"limit set gpu --rate 0/1s", invalid, "--rate"},
      {"limit set gpu --rate 5/0s", invalid, "--rate"},
      {"limit set gpu --rate 5/1", invalid, "--rate"},
      {"limit set gpu --rate 5/400d", invalid, "rate.per_ms"},
      {"limit set gpu --rate 1000001/1s", invalid, "rate.count"},
      {"limit set gpu --burst 5", invalid, "--burst"},
      {"limit set gpu --rate 5/1s --burst 0", 2, "--burst"},
      {"limit set " + long_name, invalid, "name"},
      {"limit set gpu --key " + std::string(257, 'x') + " --max-running 1", invalid, "keys[0].key"},
      {"limit hold gpu", 2, "--for"},
      {"limit hold gpu --for 0s", invalid, "--for"},
      {"limit hold gpu --for soon", invalid, "--for"},
      {"limit show nothing", missing, "nothing"},
      {"limit delete nothing", missing, "nothing"},
      {"queue create " + long_name, invalid, "name"},
      {"queue create night --rate 5/week", invalid, "--rate"},
      {"queue delete nothing", missing, "nothing"},
  };
  for (const bad& one : all) {
    std::istringstream words(one.line);
    const auto refused = server.ctl({std::istream_iterator<std::string>{words}, {}});
    CAPTURE(one.line, refused.output);
    CHECK(refused.status == one.status);
    CHECK_THAT(refused.output, Catch::Contains(one.says));
  }
  CHECK(ask(server, {"task", "list"}).at("tasks").empty());
}
