// What a step gets of the steps before it, and what it leaves as its log, through real processes.
#include <algorithm>
#include <catch2/catch.hpp>
#include <filesystem>
#include <sstream>

#include "tests/client/tcp_relay.hpp"
#include "tests/integration/support/node_fixture.hpp"

using namespace hive;
using namespace hive::test;
using namespace std::chrono_literals;

namespace {

v1::TaskSpec process_of(const std::string& line) {
  auto spec = task_of("process");
  spec.set_payload(R"({"argv":["/bin/sh","-c",")" + line + R"("]})");
  return spec;
}

v1::TaskResult result_of(client& connection, const v1::CreatePlanResponse& plan, std::uint32_t step) {
  const auto task = connection.get_task(task_id{plan.first_step_task_id() + step}, {false, true});
  REQUIRE(task);
  return task->result();
}

/// What the process of that step has written.
std::vector<std::string> printed_lines(const node& server, const v1::CreatePlanResponse& plan, std::uint32_t step) {
  const std::string task = to_string(task_id{plan.first_step_task_id() + step});
  std::istringstream text{server.ctl({"task", "result", task, "--stdout"}).output};
  std::vector<std::string> lines;
  for (std::string line; std::getline(text, line);) lines.push_back(line);
  return lines;
}

}  // namespace

TEST_CASE("a step with more than 10,000 needs gets the result of each, as a process and in a handler of the SDK") {
  constexpr std::uint32_t width = 10'050;
  node server;
  auto client = server.connect();
  const auto worker = server.start_worker("handlers", 64);
  const auto executor = server.start_process_worker("processes", 2);
  v1::PlanDocument document;
  std::vector<std::string> middle;
  for (std::uint32_t i = 0; i < width; ++i) {
    // Of the last one the name would be too long for a file; others have the name that it would have got.
    middle.push_back(i + 1 == width ? std::string(128, '/') : "input-" + std::to_string(i));
    auto spec = task_of("noop");
    spec.set_payload(std::to_string(10'000 + i % 1'000));
    add_step(document, middle.back(), {}, spec);
  }
  add_step(document, "files", middle, process_of("ls $HIVE_INPUTS_DIR | wc -l; cat $HIVE_INPUTS_DIR/* | wc -c"));
  add_step(document, "sum", middle, task_of("sum"));
  const auto plan = client->submit_plan(std::move(document));
  REQUIRE(plan);
  const auto ended = client->wait_plan(plan_id{plan->plan_id()}, 300s);
  REQUIRE(ended);
  REQUIRE(ended->status().state() == v1::PLAN_STATE_COMPLETED);
  const auto bytes = std::to_string(5 * width);
  CHECK_THAT(result_of(*client, *plan, width).payload(),
             Catch::Contains("\"" + std::to_string(width) + "\\n" + bytes + "\\n\""));
  CHECK(result_of(*client, *plan, width + 1).payload() == "[" + std::to_string(width) + "," + bytes + "]");
}

TEST_CASE("a process lists what 20,000 steps left, and what 20,000 items left, although all were killed") {
  constexpr std::uint32_t width = 20'000;
  node server;
  auto client = server.connect();
  auto worker = server.start_worker("handlers", 64);
  auto executor = server.start_process_worker("processes", 2);
  v1::PlanDocument document;
  std::vector<std::string> names;
  for (std::uint32_t i = 0; i < width; ++i) {
    names.push_back("step-" + std::to_string(i));
    add_step(document, names.back(), {}, {});  // no work
  }
  auto many = task_of("noop");
  many.mutable_fan_out()->set_range_first(0);
  many.mutable_fan_out()->set_range_last(width - 1);
  many.set_payload("\"item ${{ item }}\"");
  add_step(document, "many", {}, many).set_has_templates(true);
  add_step(document, "join_steps", names, process_of("ls -U $HIVE_INPUTS_DIR"));
  add_step(document, "join_items", {"many"}, process_of("cut -d, -f4 $HIVE_INPUTS_DIR/many.jsonl"));
  const auto plan = client->submit_plan(std::move(document));
  REQUIRE(plan);
  const task_id join{plan->first_step_task_id() + width + 1};
  REQUIRE(eventually([&] { return client->get_task(join)->status().attempt() > 0; }, 60s));
  executor.kill();
  worker.kill();
  server.kill();
  server.start();
  const auto next_worker = server.start_worker("handlers", 64);
  const auto next_executor = server.start_process_worker("processes", 2);
  const auto ended = client->wait_plan(plan_id{plan->plan_id()}, 120s);
  REQUIRE(ended);
  REQUIRE(ended->status().state() == v1::PLAN_STATE_COMPLETED);

  std::vector<std::string> listed = printed_lines(server, *plan, width + 1);
  std::sort(listed.begin(), listed.end());
  std::sort(names.begin(), names.end());
  CHECK(listed == names);
  listed = printed_lines(server, *plan, width + 2);
  REQUIRE(listed.size() == width);
  for (std::uint32_t i = 0; i < width; ++i) REQUIRE(listed[i] == R"("json":"item )" + std::to_string(i) + '"');
}

TEST_CASE("results that are too large for an assignment arrive whole") {
  node server;
  auto client = server.connect();
  const auto worker = server.start_worker("handlers", 4);
  const auto executor = server.start_process_worker("processes", 2);
  v1::PlanDocument document;
  std::vector<std::string> middle;
  for (int i = 0; i < 5; ++i) {
    middle.push_back("large-" + std::to_string(i));
    auto spec = task_of("noop");
    spec.set_payload(std::string(300'000, static_cast<char>('a' + i)));
    spec.set_content_type("text/plain");
    add_step(document, middle.back(), {}, spec);
  }
  add_step(document, "files", middle, process_of("cat $HIVE_INPUTS_DIR/* | wc -c"));
  add_step(document, "sum", middle, task_of("sum"));
  const auto plan = client->submit_plan(std::move(document));
  REQUIRE(plan);
  const auto ended = client->wait_plan(plan_id{plan->plan_id()}, 60s);
  REQUIRE(ended);
  REQUIRE(ended->status().state() == v1::PLAN_STATE_COMPLETED);
  CHECK_THAT(result_of(*client, *plan, 5).payload(), Catch::Contains("\"1500000\\n\""));
  CHECK(result_of(*client, *plan, 6).payload() == "[5,1500000]");
}

TEST_CASE("the log of a task is not doubled when the answer to its report is lost") {
  node server{{"--set", "workers.grace_ms=60000"}};
  auto client = server.connect();
  tcp_relay relay(static_cast<std::uint16_t>(std::stoul(server.endpoint().substr(server.endpoint().find(':') + 1))));
  const process executor{{program("hive-worker"), "--name", "relayed", "--slots", "1"},
                         server.folder() / "relayed.log",
                         {"HIVE_ENDPOINT=127.0.0.1:" + std::to_string(relay.port())}};
  const auto gate = server.folder() / "go";
  const auto task = client->create_task(process_of("echo first; until [ -e " + gate.string() +
                                                   " ]; do sleep 0.05; done; echo second; sleep 1; echo third"));
  REQUIRE(task);
  const auto log = [&] {
    std::string text;
    const auto page = client->get_task_logs(task->id);
    REQUIRE(page);
    for (const auto& chunk : page->chunks()) text += chunk.data();
    return text;
  };
  REQUIRE(eventually([&] { return log() == "first\n"; }));
  relay.swallow_answers();
  std::filesystem::create_directory(gate);
  // If the answer for "first" is the one that is lost, the worker holds "second" back until the cut.
  eventually([&] { return log() == "first\nsecond\n"; }, 5s);
  relay.cut();
  const auto ended = client->wait_task(task->id, 60s);
  REQUIRE(ended);
  CHECK(ended->status().state() == v1::TASK_STATE_COMPLETED);
  CHECK(ended->status().attempt() == 1);
  CHECK(log() == "first\nsecond\nthird\n");
}
