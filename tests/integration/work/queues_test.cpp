// What docs/use/queues-and-limits.md says of queues, of paused types and of tasks that are moved, with real
// processes.
#include <algorithm>
#include <catch2/catch.hpp>
#include <chrono>
#include <fstream>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "tests/http_connection.hpp"
#include "tests/integration/support/ask_hivectl.hpp"
#include "tests/integration/support/slot_shares.hpp"

using namespace hive;
using namespace hive::test;
using namespace std::chrono_literals;
using nlohmann::json;

namespace {

constexpr int refused = 14;
constexpr int full = 15;

std::uint64_t count_of(const node& server, std::vector<std::string> which) {
  which.insert(which.begin(), {"task", "list", "--count"});
  return ask(server, std::move(which)).at("total").get<std::uint64_t>();
}

}  // namespace

TEST_CASE("a task that waits is moved to another queue, priority or start, and one that runs is not") {
  node server;
  const auto order = server.folder() / "order";
  const auto tell = [&](const std::string& word) { return "echo " + word + " >> " + order.string(); };
  REQUIRE(server.ctl({"queue", "pause", "default"}).status == 0);
  const auto first = created(server, {}, tell("first"));
  const auto second = created(server, {}, tell("second"));
  const auto late = created(server, {"--delay", "1h"}, tell("late"));
  CHECK(server.ctl({"task", "reprioritize", second, "--priority", "5"}).output == second + "  moved\n");
  CHECK(ask(server, {"task", "get", second}).at("spec").at("priority") == 5);
  REQUIRE(server.ctl({"task", "move", late, "--delay", "0s"}).status == 0);
  CHECK(state_of(server, late) == "queued");
  REQUIRE(server.ctl({"task", "move", first, "--delay", "1h"}).status == 0);
  CHECK(state_of(server, first) == "scheduled");
  const auto revision = ask(server, {"task", "get", second}).at("revision").get<std::string>();
  CHECK(server.ctl({"task", "move", second, "--to-queue", "night", "--if-revision", "old"}).status == refused);
  REQUIRE(server.ctl({"task", "move", second, "--to-queue", "night", "--if-revision", revision}).status == 0);
  const auto worker = server.start_process_worker("w", 1);
  CHECK(becomes(server, second, "completed"));  // the other queue is not paused
  CHECK(state_of(server, late) == "queued");
  CHECK(server.ctl({"task", "reprioritize", second, "--priority", "1"}).status == refused);
  CHECK_THAT(server.ctl({"task", "move", late}).output, Catch::Contains("--to-queue or --delay"));
  REQUIRE(server.ctl({"queue", "resume", "default"}).status == 0);
  CHECK(becomes(server, late, "completed"));
}

TEST_CASE("all that waits in a queue is found by it, and moved by one command") {
  node server;
  for (int i = 0; i < 20; ++i) created(server, {"--queue", "night", "--label", i % 2 == 0 ? "a=b" : "a=c"}, "true");
  created(server, {}, "true");
  CHECK(count_of(server, {"--queue", "night"}) == 20);
  CHECK(ask(server, {"task", "list", "--queue", "default"}).at("tasks").size() == 1);
  CHECK(ask(server, {"task", "reprioritize", "--type", "process", "--created-after", "1h", "--title-contains", "sh -c",
                     "--priority", "2", "--dry-run"})
            .at("changed") == 21);
  CHECK(ask(server, {"task", "move", "--created-before", "1h", "--delay", "2s", "--dry-run"}).at("changed") == 0);
  CHECK(ask(server, {"task", "move", "--queue", "night", "--label", "a=b", "--to-queue", "day", "--dry-run"})
            .at("changed") == 10);
  CHECK(ask(server, {"task", "move", "--queue", "night", "--label", "a=b", "--to-queue", "day"}).at("changed") == 10);
  CHECK(count_of(server, {"--queue", "day"}) == 10);
  CHECK(ask(server, {"task", "cancel", "--queue", "night"}).at("changed") == 10);
  CHECK(ask(server, {"task", "retry", "--queue", "night"}).at("changed") == 10);
  CHECK(ask(server, {"task", "cancel", "--queue", "night"}).at("changed") == 10);
  CHECK(ask(server, {"task", "purge", "--queue", "night"}).at("changed") == 10);
  CHECK(count_of(server, {}) == 11);
  const auto failed = created(server, {"--queue", "bad", "--max-attempts", "1"}, "exit 3");
  const auto worker = server.start_process_worker("w", 1);
  REQUIRE(becomes(server, failed, "failed"));
  CHECK(ask(server, {"task", "failures", "--queue", "bad"}).size() == 1);
  CHECK(ask(server, {"task", "failures", "--queue", "day"}).empty());
}

TEST_CASE("steps that wait can be moved, those of a plan by one command") {
  node server;
  const auto file = server.folder() / "plan.yaml";
  std::ofstream{file}
      << "steps: [{name: a, run: 'sleep 60'}, {name: b, run: 'true'}, {name: c, needs: [b], run: 'true'}]\n";
  const auto plan = ask(server, {"plan", "submit", file.string()}).at("plan_id").get<std::string>();
  CHECK(ask(server, {"task", "move", "--plan", plan, "--to-queue", "night"}).at("changed") == 3);
  CHECK(ask(server, {"task", "reprioritize", "--plan", plan, "--priority", "7"}).at("changed") == 3);
  CHECK(count_of(server, {"--queue", "night"}) == 3);
  const auto step = ask(server, {"task", "list", "--queue", "night"}).at("tasks").at(0).at("id");
  const auto delayed = server.ctl({"task", "move", step.get<std::string>(), "--delay", "1h"});
  CHECK(delayed.status == refused);
  CHECK_THAT(delayed.output, Catch::Contains("cannot delay a step"));
  REQUIRE(server.ctl({"queue", "pause", "night"}).status == 0);
  const auto worker = server.start_process_worker("w", 4);
  const auto other = created(server, {}, "true");
  REQUIRE(becomes(server, other, "completed"));
  CHECK(count_of(server, {"--state", "running"}) == 1);  // the plan itself
  REQUIRE(server.ctl({"queue", "resume", "night"}).status == 0);
  CHECK(eventually([&] { return count_of(server, {"--state", "completed"}) == 3; }));
}

TEST_CASE("a full queue refuses new tasks, and takes them again when one has started") {
  node server;
  REQUIRE(server.ctl({"queue", "create", "night", "--max-queued", "2"}).status == 0);
  const auto first = created(server, {"--queue", "night"}, "sleep 60");
  created(server, {"--queue", "night"}, "true");
  const auto more = server.ctl({"task", "create", "--queue", "night", "--", "true"}, 10s);  // at once
  CHECK(more.status == full);
  CHECK_THAT(more.output, Catch::Contains("queue \"night\" is full: 2 tasks are waiting"));
  const auto worker = server.start_process_worker("w", 1);
  REQUIRE(becomes(server, first, "running"));
  CHECK(server.ctl({"task", "create", "--queue", "night", "--", "true"}).status == 0);
  CHECK_THAT(server.ctl({"queue", "show", "night"}).output, Catch::Contains("max queued") && Catch::Contains("2"));
}

TEST_CASE("a full queue counts no delayed task, and takes one that is moved into it") {
  node server;
  REQUIRE(server.ctl({"queue", "create", "night", "--max-queued", "1"}).status == 0);
  const auto late = created(server, {"--queue", "night", "--delay", "1h"}, "true");
  created(server, {"--queue", "night"}, "true");
  CHECK(server.ctl({"task", "create", "--queue", "night", "--", "true"}, 10s).status == full);
  created(server, {"--queue", "night", "--delay", "1h"}, "true");
  const auto other = created(server, {}, "true");
  CHECK(server.ctl({"task", "move", other, "--to-queue", "night"}).status == 0);
  CHECK(server.ctl({"task", "move", late, "--delay", "0s"}).status == 0);
  CHECK(count_of(server, {"--queue", "night", "--state", "queued"}) == 3);
}

TEST_CASE("a task that backs off runs at once when it is moved to now, and an array is moved as a whole") {
  node server;
  const auto mark = (server.folder() / "mark").string();
  const auto failing = created(server, {"--max-attempts", "2", "--backoff", "1h"},
                               "test -e " + mark + " || { touch " + mark + "; exit 3; }");
  const auto worker = server.start_process_worker("w", 1);
  REQUIRE(becomes(server, failing, "scheduled"));
  REQUIRE(server.ctl({"task", "move", failing, "--delay", "0s"}).status == 0);
  CHECK(becomes(server, failing, "completed"));
  REQUIRE(server.ctl({"queue", "pause", "night"}).status == 0);
  const auto array = created(server, {"--array", "1-3", "--queue", "night"}, "true");
  const auto moved = server.ctl({"task", "move", array, "--delay", "1h"});
  CHECK(moved.status == refused);
  CHECK_THAT(moved.output, Catch::Contains("cannot delay an array that has started"));
  CHECK(ask(server, {"task", "move", "--queue", "night", "--to-queue", "default"}).at("changed") == 1);
  CHECK(becomes(server, array, "completed"));
}

TEST_CASE("the metrics tell of queues, limits and schedules") {
  node server;
  REQUIRE(server.ctl({"queue", "create", "night", "--weight", "2"}).status == 0);
  REQUIRE(server.ctl({"limit", "set", "api", "--max-running", "1"}).status == 0);
  created(server, {"--queue", "night", "--limit", "api"}, "sleep 60");
  created(server, {"--queue", "night", "--limit", "api"}, "sleep 60");
  const auto worker = server.start_process_worker("w", 2);
  REQUIRE(eventually([&] { return count_of(server, {"--state", "running"}) == 1; }));
  const auto shows = [&](const std::string& line) {
    return http_get(server.metrics_port(), "/metrics").body.find("\n" + line) != std::string::npos;
  };
  const auto tells = [&](const std::string& line) { return eventually([&] { return shows(line); }); };
  CHECK(tells("hive_queue_tasks{queue=\"night\""));
  CHECK(tells("hive_queue_oldest_timestamp_seconds{queue=\"night\"} 1"));
  CHECK(tells("hive_limit_used_units{limit=\"api\"} 1\n"));
  CHECK(tells("hive_limit_waiting_tasks{limit=\"api\"} 1\n"));
  REQUIRE(server.ctl({"schedule", "create", "tick", "--every", "1s", "--", "sleep", "60"}).status == 0);
  CHECK(tells("hive_schedule_next_timestamp_seconds 1"));
  CHECK(tells("hive_schedule_fired_total 1\n"));
  CHECK(tells("hive_schedule_skipped_total "));
  CHECK(eventually([&] { return !shows("hive_schedule_skipped_total 0\n"); }));  // the first still runs
}

TEST_CASE("a queue with three times the weight gets three times as much") {
  const node server;
  for (int i = 0; i < 8; ++i) created(server, {"--queue", "one"}, "sleep 0.05");
  for (int i = 0; i < 24; ++i) created(server, {"--queue", "three"}, "sleep 0.05");
  REQUIRE(server.ctl({"queue", "update", "three", "--weight", "3"}).status == 0);
  check_slot_shares(server, 8, 3);
}

TEST_CASE("an array has a unique key from its start to its end") {
  node server;
  const auto first = created(server, {"--array", "1-3", "--unique", "report"}, "true");
  CHECK(created(server, {"--unique", "report"}, "true") == first);
  const auto worker = server.start_process_worker("w", 2);
  REQUIRE(becomes(server, first, "completed"));
  CHECK(created(server, {"--unique", "report"}, "true") != first);
}

TEST_CASE("one plan of a unique key runs at a time") {
  node server;
  const auto file = server.folder() / "plan.yaml";
  std::ofstream{file} << "steps: [{name: a, run: 'true'}]\n";
  const auto submit = [&](std::vector<std::string> more) {
    more.insert(more.begin(), {"plan", "submit", "--unique", "deploy"});
    more.push_back(file.string());
    return more;
  };
  const auto first = ask(server, submit({})).at("plan_id");
  CHECK(ask(server, submit({})).at("plan_id") == first);
  constexpr int taken = 13;
  CHECK(server.ctl(submit({"--on-conflict", "reject"})).status == taken);
  const auto worker = server.start_process_worker("w", 1);
  CHECK(server.ctl({"plan", "status", "--watch", first.get<std::string>()}).status == 0);
  CHECK(ask(server, submit({})).at("plan_id") != first);
}

TEST_CASE("a C++ handler that was told to come back later lets all tasks of its key rest") {
  node server;
  const auto worker = server.start_worker("w", 1);
  auto busy = task_of("busy");
  busy.add_limits()->set_name("api");
  const auto connection = server.connect();
  const auto first = connection->create_task(busy);
  REQUIRE(first);
  REQUIRE(connection->wait_task(first->id, 20s));
  const auto second = connection->create_task(busy);
  REQUIRE(second);
  CHECK_THAT(explained(server, to_string(second->id)), Catch::Contains("is held until") && Catch::Contains("429"));
}

TEST_CASE("each option of changes of many tasks, and of queues, does what it says") {
  node server;
  const auto web = created(server, {"--label", "team=web"}, "true");
  const auto other = created(server, {}, "exit 3");
  const auto revision = ask(server, {"task", "get", web}).at("revision").get<std::string>();
  const auto changed = [&](std::vector<std::string> arguments) {
    return ask(server, std::move(arguments)).at("changed");
  };
  CHECK(server.ctl({"task", "reprioritize", web, "--priority", "3", "--if-revision", "old"}).status == refused);
  REQUIRE(server.ctl({"task", "reprioritize", web, "--priority", "3", "--if-revision", revision}).status == 0);
  CHECK(changed({"task", "reprioritize", "--label", "team=web", "--priority", "4", "--rate", "10"}) == 1);
  CHECK(changed({"task", "reprioritize", "--created-before", "1h", "--priority", "4"}) == 0);
  CHECK(changed({"task", "move", "--type", "process", "--delay", "1h", "--rate", "1000"}) == 2);
  CHECK(changed({"task", "move", "--created-after", "1h", "--title-contains", "exit", "--delay", "0s"}) == 1);
  CHECK(state_of(server, other) == "queued");
  CHECK(state_of(server, web) == "scheduled");
  CHECK(changed({"task", "cancel", "--type", "process", "--rate", "1"}) == 2);  // takes a second
  CHECK(changed({"task", "retry", "--type", "process", "--rate", "100"}) == 2);
  CHECK(changed({"task", "cancel", "--type", "process"}) == 2);
  CHECK(changed({"task", "purge", "--type", "process", "--rate", "100"}) == 2);

  REQUIRE(
      server
          .ctl({"queue", "update", "day", "--max-running", "3", "--rate", "5/1s", "--burst", "2", "--max-queued", "7"})
          .status == 0);
  REQUIRE(server
              .ctl({"queue", "update", "day", "--max-attempts", "4", "--backoff", "1s", "--queue-timeout", "1h",
                    "--total-timeout", "2h"})
              .status == 0);
  const auto day = ask(server, {"queue", "show", "day"}).at("queue");
  CHECK(day.at("max_running") == 3);
  CHECK(day.at("rate").at("burst") == 2);
  CHECK(day.at("max_queued") == 7);
  CHECK(day.at("retry").at("max_attempts") == 4);
  CHECK(day.at("retry").at("backoff_initial_ms") == 1'000);
  CHECK(day.at("timeouts").at("queue_ms") == 3'600'000);
  CHECK(day.at("timeouts").at("total_ms") == 7'200'000);
}

TEST_CASE("a queue says what its tasks do not say, and what has waited long goes first") {
  node server;
  REQUIRE(server
              .ctl({"queue", "create", "night", "--aging", "1s", "--max-attempts", "1", "--backoff", "5s",
                    "--run-timeout", "3s", "--queue-timeout", "1h", "--total-timeout", "2h"})
              .status == 0);
  const auto again = server.ctl({"queue", "create", "night"});
  CHECK(again.status == 13);
  CHECK_THAT(again.output, Catch::Contains("hivectl queue update night"));
  const auto shown = server.ctl({"queue", "show", "night"}).output;
  for (const char* const part : {"aging          1s", "max attempts   1", "backoff        5s", "queue timeout  1h",
                                 "run timeout    3s", "total timeout  2h"}) {
    CHECK_THAT(shown, Catch::Contains(part));
  }
  REQUIRE(server.ctl({"queue", "pause", "night"}).status == 0);
  const auto slow = created(server, {"--queue", "night"}, "sleep 60");
  const auto own = ask(server, {"task", "get", created(server, {"--queue", "night", "--max-attempts", "3"}, "true")});
  CHECK(own.at("spec").at("retry").at("max_attempts") == 3);
  CHECK(own.at("spec").at("retry").at("backoff_initial_ms") == 5'000);
  const auto old_enough = std::chrono::steady_clock::now() + 2'100ms;
  REQUIRE(eventually([&] { return std::chrono::steady_clock::now() > old_enough; }));
  const auto high = created(server, {"--queue", "night", "--priority", "1"}, "true");
  REQUIRE(server.ctl({"queue", "resume", "night"}).status == 0);
  const auto worker = server.start_process_worker("w", 1);
  REQUIRE(becomes(server, high, "completed"));
  CHECK(state_of(server, slow) == "failed");  // it went first, was stopped, and had one attempt
  REQUIRE(server.ctl({"queue", "update", "night", "--aging", "none", "--run-timeout", "none"}).status == 0);
  CHECK_THAT(server.ctl({"queue", "show", "night"}).output, !Catch::Contains("aging") && Catch::Contains("backoff"));
}

TEST_CASE("steps of plans and tasks of schedules have what their queue says, too") {
  node server;
  REQUIRE(server.ctl({"queue", "create", "night", "--max-attempts", "7", "--run-timeout", "1m"}).status == 0);
  const auto file = server.folder() / "plan.yaml";
  std::ofstream{file} << "steps:\n  - {name: a, queue: night, run: 'true'}\n  - {name: b, run: 'true'}\n";
  const auto plan = ask(server, {"plan", "submit", file.string()}).at("plan_id").get<std::string>();
  const auto steps = ask(server, {"task", "list", "--plan", plan, "--queue", "night"}).at("tasks");
  REQUIRE(steps.size() == 1);
  const auto step = ask(server, {"task", "get", steps[0].at("id").get<std::string>()}).at("spec");
  CHECK(step.at("retry").at("max_attempts") == 7);
  CHECK(step.at("timeouts").at("run_ms") == 60'000);
  ask(server, {"schedule", "create", "s", "--every", "1h", "--type", "t", "--queue", "night"});
  ask(server, {"schedule", "trigger", "s"});
  const auto fired = ask(server, {"task", "list", "--type", "t"}).at("tasks").at(0);
  CHECK(fired.at("spec").at("retry").at("max_attempts") == 7);
}
