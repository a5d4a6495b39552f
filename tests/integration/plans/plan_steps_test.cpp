// What expressions make of a step, and how steps and items wait, with real nodes, workers and processes.
#include "tests/integration/support/plan_runs.hpp"
#include "tests/integration/support/shifted_clock.hpp"

using namespace hive;
using namespace hive::test;
using namespace std::chrono_literals;
using Catch::Contains;

TEST_CASE("each region is approved by itself, also over a kill") {
  node server;
  const auto worker = server.start_process_worker("runner", 2);
  const auto plan = submitted(server, {example("regions")});
  answered(server, {"plan", "approve", plan, "ask[1]", "--as", "the board", "--data", "7"});
  server.kill();
  server.start();
  CHECK_THAT(server.ctl({"plan", "status", plan}).output,
             Contains("ask[0] is waiting") && Contains("Ship to asia?") && !Contains("ask[1]"));
  CHECK_THAT(server.ctl({"plan", "explain", plan, "ask[2]"}).output,
             Contains("Waiting for approval") && Contains("asia"));
  CHECK_THAT(server.ctl({"plan", "approve", plan}).output, Contains("ask[0], ask[2]"));
  CHECK_THAT(server.ctl({"plan", "approve", plan, "ask[1]"}).output, Contains("as the board"));
  for (const char* none : {"ask[3]", "ask[]", "ask[-1]", "ask[99999999999]", "[0]", "ship[0]"})
    CHECK(server.ctl({"plan", "approve", plan, none}).status == exit_status(errc::not_found));
  CHECK(server.ctl({"plan", "approve", plan, "ask[0]", "--as", std::string(257, 'x')}).status ==
        exit_status(errc::invalid_argument));
  CHECK(server.ctl({"plan", "approve", plan, "ask[0]", "--reject"}).status == 0);
  CHECK(server.ctl({"plan", "approve", plan}).status == 0);
  CHECK(end_of(server, plan) == "completed");
  CHECK_THAT(server.ctl({"task", "result", plan}).output,
             Contains("shipped to us") && Contains("shipped to asia") && !Contains("to eu"));
  CHECK(server.ctl({"debug", "check"}).status == 0);
}

TEST_CASE("an early answer outlives a kill, and a wait for a cron line a day without the node") {
  const temporary_folder folder;
  const shifted_clock clock{folder.path()};
  node server({}, clock.environment());
  const auto plan = submitted(server, {plan_file(server, R"(
steps:
- {name: build, run: "true"}
- {name: ask, needs: build, wait: {approval: {prompt: Go, early: true}}}
- {name: morning, wait: {until: {next: "0 9 * * *", time_zone: Asia/Kolkata}}}
result: steps.ask.json.answered_as
)")});
  CHECK_THAT(server.ctl({"plan", "approve", plan, "ask", "--as", "carol"}).output,
             Contains("effective when the step is reached"));
  server.kill();
  clock.shift(25h);
  server.start();
  const auto worker = server.start_process_worker("runner", 1);
  CHECK(end_of(server, plan) == "completed");
  CHECK_THAT(server.ctl({"task", "result", plan}).output, Contains("carol"));
}

TEST_CASE("a queue that an expression names gives no defaults, and is not changed by hand before") {
  const node server;
  REQUIRE(server.ctl({"queue", "create", "default", "--max-attempts", "7"}).status == 0);
  const auto plan = submitted(server, {plan_file(server, R"(
steps:
- {name: a, type: "${{ 't' }}"}
- {name: b, needs: a, type: t, queue: "${{ 'night' }}"}
)")});
  const auto steps = ask(server, {"plan", "status", "--steps", plan}).at("steps");
  const std::string a = steps[0].at("task_id");
  const std::string b = steps[1].at("task_id");
  CHECK(ask(server, {"task", "get", a}).at("spec").at("retry").at("max_attempts") == 7);
  CHECK(ask(server, {"task", "get", b}).at("spec").at("retry").at("max_attempts") == 10);
  CHECK(server.ctl({"task", "move", a, "--to-queue", "rescue"}).status == 0);
  CHECK(server.ctl({"task", "move", b, "--to-queue", "rescue"}).status == exit_status(errc::failed_precondition));
}

TEST_CASE("ten thousand items wait for a time") {
  const node server;
  const auto plan = submitted(server, {plan_file(server, "steps: [{name: cool, array: 1-10000, wait: 1s}]")});
  CHECK(end_of(server, plan) == "completed");
  CHECK(server.ctl({"debug", "check"}).status == 0);
}

TEST_CASE("an item waits in the queue that its expression names, and may fail if that says so") {
  const node server;
  const auto worker = server.start_process_worker("runner", 2);
  REQUIRE(server.ctl({"queue", "pause", "nightly"}).status == 0);
  const auto plan = submitted(server, {plan_file(server, R"(
steps:
- name: test
  foreach: [nightly, stable]
  queue: ${{ item }}
  allow_failure: ${{ item == 'nightly' }}
  retry: {max_attempts: 1000, backoff: 200ms, max_time: 1s}
  run: test $HIVE_ITEM = stable
result: steps.test.failed_items
)")});
  const auto told = [&](const char* item) { return server.ctl({"plan", "explain", plan, item}).output; };
  REQUIRE(eventually([&] { return told("test[1]").find("ompleted") != std::string::npos; }, 30s));
  CHECK_THAT(told("test[0]"), Contains("paused") && Contains("allow_failure"));
  REQUIRE(server.ctl({"queue", "resume", "nightly"}).status == 0);
  CHECK(end_of(server, plan) == "completed");
  CHECK_THAT(server.ctl({"task", "result", plan}).output, Contains("nightly"));
  CHECK(server.ctl({"debug", "check"}).status == 0);
}

TEST_CASE("a step gets a file for each of at most ten thousand items") {
  const node server;
  const auto worker = server.start_process_worker("runner", 1);
  const auto plan = submitted(server, {plan_file(server, R"(
failure_policy: continue
steps:
- {name: few, foreach: [a, b], run: echo $HIVE_ITEM}
- {name: read, needs: few, inputs: files, run: cd $HIVE_INPUTS_DIR && echo */* && cat few/0001.json}
- {name: next, needs: read, run: ls $HIVE_INPUTS_DIR}
- {name: many, array: 0-10000, wait: 1ms}
- {name: too_many, needs: many, inputs: files, run: "true"}
)")});
  CHECK(end_of(server, plan) == "failed");
  CHECK_THAT(output_of(server, plan, "read"),
             Contains("few/0000.json few/0001.json\n{") && Contains(R"("output":"b")"));
  CHECK(output_of(server, plan, "next") == "read\n");
  CHECK_THAT(server.ctl({"plan", "status", "--steps", plan}).output, Contains("step many has 10001 items"));
}
