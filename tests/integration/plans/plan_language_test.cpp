// Plans that decide, with real nodes, workers and processes: examples/plans, as a person would run them.
#include <chrono>
#include <fstream>
#include <string>
#include <vector>

#include <catch2/catch.hpp>
#include <nlohmann/json.hpp>

#include "tests/integration/support/plan_runs.hpp"
#include "tests/integration/support/shifted_clock.hpp"

using namespace hive;
using namespace hive::test;
using namespace std::chrono_literals;
using nlohmann::json;

TEST_CASE("a release builds, asks, ships and tells") {
  const node server;
  const auto worker = server.start_process_worker("runner", 4);
  const auto plan = submitted(server, {"-p", "version=1.4", "-p", "with_docs=false", example("release")});
  answered(server, {"plan", "approve", plan});
  CHECK(end_of(server, plan) == "completed");
  CHECK(states(server, plan) ==
        "build completed\ndocs skipped\npublish_docs skipped\nlint failed\nask completed\nship completed\n"
        "page skipped\nmail completed\n");
  CHECK(output_of(server, plan, "ship").starts_with("shipped app-1.4.tar as user "));
  CHECK(output_of(server, plan, "mail") == "release 1.4 completed, bad: []\n");
  CHECK(server.ctl({"task", "result", plan}).output.starts_with("\"shipped app-1.4.tar"));
  CHECK(ask(server, {"task", "get", ask(server, {"plan", "status", "--steps", plan}).at("steps")[0].at("task_id")})
            .at("spec")
            .at("title") == "Build 1.4");
}

TEST_CASE("a release that is rejected pages somebody and tells") {
  const node server;
  const auto worker = server.start_process_worker("runner", 4);
  const auto plan = submitted(server, {"-p", "version=1.5", example("release")});
  answered(server, {"plan", "approve", plan, "ask", "--reject", "--message", "not on a Friday"});
  CHECK(end_of(server, plan) == "failed");
  CHECK(output_of(server, plan, "page") == "somebody get up\n");
  CHECK(output_of(server, plan, "mail") == "release 1.5 failed, bad: [\"ask\",\"ship\"]\n");
  CHECK(server.ctl({"plan", "status", plan}).output.find("not on a Friday") != std::string::npos);
  const auto late = server.ctl({"plan", "approve", plan, "ask"});
  CHECK(late.status == exit_status(errc::failed_precondition));
  CHECK(late.output.find("the approval was already answered: rejected by") != std::string::npos);
}

TEST_CASE("parameters are checked before anything is sent") {
  const node server;
  const auto refused = [&](const std::vector<std::string>& given) {
    std::vector<std::string> words{"plan", "submit"};
    for (const auto& one : given) words.insert(words.end(), {"-p", one});
    words.push_back(example("release"));
    const auto done = server.ctl(words);
    CHECK(done.status == exit_status(errc::invalid_argument));
    return done.output;
  };
  CHECK(refused({}).find("is required: what to call it") != std::string::npos);
  CHECK(refused({"version=x"}).find("must match") != std::string::npos);
  CHECK(refused({"version=1.4", "with_docs=perhaps"}).find("must be true or false, got a string") != std::string::npos);
  CHECK(refused({"vresion=1.4"}).find("did you mean 'version'?") != std::string::npos);
  CHECK(refused({"version"}).find("is not NAME=VALUE") != std::string::npos);
  CHECK(refused({"version=1.4", "version=1.5"}).find("given twice") != std::string::npos);
  CHECK(ask(server, {"plan", "list"}).value("plans", json::array()).empty());
}

TEST_CASE("a coin that is flipped takes one branch") {
  const node server;
  const auto worker = server.start_process_worker("runner", 2);
  const auto plan = submitted(server, {example("flip_coin")});
  REQUIRE(end_of(server, plan) == "completed");
  const bool is_heads = output_of(server, plan, "flip") == "heads\n";
  CHECK(states(server, plan) == std::string{"flip completed\nheads "} + (is_heads ? "completed" : "skipped") +
                                    "\ntails " + (is_heads ? "skipped" : "completed") + "\njoin completed\n");
  CHECK(output_of(server, plan, "join") == (is_heads ? "it was heads\n" : "it was tails\n"));
}

TEST_CASE("a step is repeated until it is content") {
  const node server;
  const auto worker = server.start_process_worker("runner", 2);
  const auto plan = submitted(server, {example("wait_until_ready")});
  REQUIRE(end_of(server, plan) == "completed");
  CHECK(output_of(server, plan, "fetch") == "it is there after 3 tries\n");
}

TEST_CASE("an exit code ends a plan early, and well") {
  const node server;
  const auto worker = server.start_process_worker("runner", 2);
  const auto idle = submitted(server, {example("nothing_to_do")});
  CHECK(end_of(server, idle) == "completed");
  CHECK(states(server, idle) == "look completed\nimport skipped\nlog completed\n");
  const auto busy = submitted(server, {"-p", "new_files=3", example("nothing_to_do")});
  CHECK(end_of(server, busy) == "completed");
  CHECK(output_of(server, busy, "import") == "imported 3 files\n");
}

TEST_CASE("a cancel and a deadline leave time to clean up") {
  const node server;
  const auto worker = server.start_process_worker("runner", 2);
  const std::string steps = R"(
steps:
- {name: long, run: exec sleep 60}
- {name: clean, needs: long, when: always, run: echo cleaned}
finally:
- {name: mail, argv: [echo, "${{ plan.state }}"]}
)";
  const auto late = submitted(server, {plan_file(server, "deadline: 2s" + steps)});
  CHECK(end_of(server, late) == "failed");
  CHECK(output_of(server, late, "clean") == "cleaned\n");
  CHECK(output_of(server, late, "mail") == "failed\n");
  const auto file = plan_file(server, steps);
  const auto canceled = submitted(server, {file});
  REQUIRE(eventually([&] { return states(server, canceled).starts_with("long running"); }, 30s));
  CHECK(server.ctl({"plan", "cancel", canceled}).status == 0);
  CHECK(end_of(server, canceled) == "canceled");
  CHECK(output_of(server, canceled, "clean") == "cleaned\n");
  CHECK(output_of(server, canceled, "mail") == "canceled\n");
  const auto ended = submitted(server, {file});
  REQUIRE(eventually([&] { return states(server, ended).starts_with("long running"); }, 30s));
  CHECK(server.ctl({"plan", "cancel", "--all", ended}).status == 0);
  CHECK(end_of(server, ended) == "canceled");
  CHECK(states(server, ended) == "long canceled\nclean canceled\nmail canceled\n");
}

TEST_CASE("what a plan waits for outlives a node that is killed") {
  node server;
  const auto worker = server.start_process_worker("runner", 2);
  const auto file = plan_file(server, R"(
max_parallel: 1
steps:
- {name: ask, wait: {approval: true}}
- {name: cool, wait: 3s}
- {name: poll, run: "echo ${{ round }}", repeat: {until: json >= 3, every: 500ms, max: 50}}
- {name: all, needs: [ask, cool, poll]}
- {name: tell, needs: all, argv: [echo, "${{ steps.ask.json.data.colour }} ${{ steps.poll.output }}"]}
)");
  const auto plan = submitted(server, {file});
  for (int i = 0; i < 3; ++i) {
    server.kill();
    server.start();
  }
  answered(server, {"plan", "approve", plan, "ask", "--data", R"({"colour": "red"})"});
  CHECK(end_of(server, plan) == "completed");
  CHECK(output_of(server, plan, "tell") == "red 3\n");
  CHECK(ask(server, {"debug", "check"}).value("violations", json::array()).empty());
}

TEST_CASE("a mistake in an expression is refused with its line, before anything is sent") {
  const node server;
  const auto file = plan_file(server, R"(
params: {target: all}
steps:
- {name: flip-coin, run: a}
- name: b
  needs: flip-coin
  if: steps.flip-coin.output == params.tarrget
  run: b
)");
  const auto done = server.ctl({"plan", "submit", file});
  CHECK(done.status == exit_status(errc::invalid_argument));
  INFO(done.output);
  CHECK(done.output.find("plan.yaml:7: steps[1].if: ") != std::string::npos);
  CHECK(done.output.find("steps['flip-coin']") != std::string::npos);
}

TEST_CASE("each key of a step does with real processes what the page says") {
  const node server;
  const auto worker = server.start_process_worker("runner", 4);
  const auto file = plan_file(server, R"(
failure_policy: continue
defaults: {retry: {max_attempts: 3, backoff: 1ms}}
steps:
- {name: bad, run: exit 3, retry: {when: exit_code == 75}}
- {name: again, run: exit 75, retry: {when: exit_code == 75}, allow_failure: true}
- {name: off, if: "false", run: "true"}
- {name: completed, needs: [again, off], when: completed, run: "true"}
- {name: none_failed, needs: off, when: none_failed, run: "true"}
- {name: any_completed, needs: [bad, again], when: any_completed, run: "true"}
- {name: failed, needs: bad, when: failed, run: "true"}
- {name: not_failed, needs: again, when: failed, run: "true"}
- {name: ended, needs: bad, when: ended, run: "true"}
- {name: behind, needs: bad, run: "true"}
- {name: until, wait: {until: "2020-01-01T00:00:00Z"}}
- {name: unanswered, wait: {approval: true, timeout: 100ms}}
- {name: unanswered_skip, wait: {approval: true, timeout: 100ms, on_timeout: skip}}
- {name: unanswered_complete, wait: {approval: true, timeout: 100ms, on_timeout: complete}}
- {name: code_complete, run: exit 4, on_exit: {4: complete}}
- {name: code_skip, run: exit 4, on_exit: {4: skip}}
- {name: code_fail, run: exit 4, on_exit: {4: fail}}
- {name: killed, run: kill -9 $$, on_exit: {137: complete}}
- {name: rounds_fail, run: "true", repeat: {until: "false", every: 1ms, max: 2}}
- {name: rounds_skip, run: "true", repeat: {until: "false", every: 1ms, max: 2, on_max: skip}}
- {name: rounds_complete, run: "true", repeat: {until: "false", every: 1ms, max: 2, on_max: complete}}
)");
  const auto plan = submitted(server, {file});
  CHECK(end_of(server, plan) == "failed");
  std::string found;
  const json status = ask(server, {"plan", "status", "--steps", plan});
  for (const json& step : status.at("steps")) {
    found += step.at("name").get<std::string>() + " " + step.at("state").get<std::string>() + " " +
             std::to_string(step.at("attempt").get<int>()) + "\n";
  }
  CHECK(found ==
        "bad failed 1\nagain failed 3\noff skipped 0\ncompleted completed 1\nnone_failed completed 1\n"
        "any_completed completed 1\nfailed completed 1\nnot_failed skipped 0\nended completed 1\nbehind skipped 0\n"
        "until completed 0\nunanswered failed 0\nunanswered_skip skipped 0\nunanswered_complete completed 0\n"
        "code_complete completed 1\ncode_skip skipped 1\ncode_fail failed 1\nkilled completed 1\n"
        "rounds_fail failed 2\nrounds_skip skipped 2\nrounds_complete completed 2\n");
}

TEST_CASE("max_parallel and end_plan hold for real processes") {
  const node server;
  const auto worker = server.start_process_worker("runner", 4);
  const std::string lock = (server.folder() / "lock").string();
  std::string steps;
  for (int i = 0; i < 8; ++i) {
    steps += "- {name: s" + std::to_string(i) + ", run: \"mkdir " + lock + " && sleep 0.05 && rmdir " + lock + "\"}\n";
  }
  const auto alone =
      submitted(server, {plan_file(server, "max_parallel: 1\ndefaults: {retry: {max_attempts: 1}}\nsteps:\n" + steps)});
  CHECK(end_of(server, alone) == "completed");

  const auto ended = submitted(server, {plan_file(server, R"(
steps:
- {name: long, run: exec sleep 60}
- {name: soon, wait: 300ms}
- {name: stop, needs: soon, end_plan: failed}
)")});
  CHECK(end_of(server, ended) == "failed");
  CHECK(states(server, ended) == "long canceled\nsoon completed\nstop completed\n");
}

TEST_CASE("each key of a parameter refuses what it does not allow") {
  const node server;
  const auto file = plan_file(server, R"(
params:
  n: {type: integer, default: 3, min: 1, max: 5}
  colour: {default: red, enum: [red, green]}
  list: {type: list}
steps:
- {name: a}
result: "[params.n, params.colour, params.list]"
)");
  const auto refusal = [&](const std::string& value) {
    const auto done = server.ctl({"plan", "submit", "-p", value, file});
    CHECK(done.status == exit_status(errc::invalid_argument));
    return done.output;
  };
  CHECK(refusal("n=0").find("must be at least 1") != std::string::npos);
  CHECK(refusal("n=6").find("must be at most 5") != std::string::npos);
  CHECK(refusal("n=many").find("must be an integer, got a string") != std::string::npos);
  CHECK(refusal("colour=blue").find("must be one of") != std::string::npos);
  CHECK(refusal("list={}").find("must be a list") != std::string::npos);
  const auto plan = submitted(server, {"-p", "n=5", "-p", "colour=green", "-p", "list=[1]", file});
  CHECK(end_of(server, plan) == "completed");
  CHECK(server.ctl({"task", "result", plan}).output == R"([5,"green",[1]])");
}

TEST_CASE("a clock that jumps neither ends a wait nor prolongs it") {
  const temporary_folder folder;
  const shifted_clock clock{folder.path()};
  const node server({}, clock.environment());
  const auto file = plan_file(server, R"(
steps:
- {name: cool, wait: 2s}
- {name: ask, wait: {approval: true, timeout: 1h}}
)");
  const auto plan = submitted(server, {file});
  clock.shift(24h);  // the approval would be over, and in the other direction the wait would not end
  CHECK(eventually([&] { return states(server, plan) == "cool completed\nask blocked\n"; }, 30s));
  const auto next = submitted(server, {file});
  clock.shift(-24h);
  CHECK(eventually([&] { return states(server, next) == "cool completed\nask blocked\n"; }, 30s));
}

TEST_CASE("a machine is given back after a cancel and after the deadline") {
  const bool is_canceled = GENERATE(true, false);
  const node server;
  const auto worker = server.start_process_worker("runner", 2);
  const auto plan = submitted(server, {example("clean_up")});
  REQUIRE(eventually([&] { return states(server, plan).find("ask skipped") != std::string::npos; }));
  if (is_canceled) CHECK(server.ctl({"plan", "cancel", plan}).status == 0);
  const std::string end = is_canceled ? "canceled" : "failed";
  CHECK(end_of(server, plan) == end);
  CHECK(output_of(server, plan, "give_back") == "search gives machine-7 back: " + end + "\n");
  CHECK_THAT(server.ctl({"plan", "status", plan}).output, Catch::Contains("rented by the minute"));
  CHECK(ask(server, {"task", "list", "--label", "team=search"}).at("tasks").at(0).at("id") == plan);
}

TEST_CASE("finally_timeout ends a process that hangs, also if the node was killed meanwhile") {
  node server;
  const auto worker = server.start_process_worker("runner", 1);
  const auto plan = submitted(server, {plan_file(server,
                                                 "steps: [{name: stop, end_plan: failed, message: 'no ${{ 1 + 1 }}'}]\n"
                                                 "finally: [{name: hangs, run: sleep 3600}]\nfinally_timeout: 3s\n")});
  server.kill();
  server.start();
  CHECK(end_of(server, plan) == "failed");
  CHECK_THAT(server.ctl({"plan", "status", "--steps", plan}).output,
             Catch::Contains("has ended the plan: no 2") && Catch::Contains("finally_timeout"));
  CHECK(server.ctl({"task", "create", "--wait", "--", "true"}).status == 0);  // the slot is free
}

TEST_CASE("of two approvals one is given, and the other one still waits when node and worker were killed") {
  node server;
  auto first = server.start_process_worker("runner", 2);
  const auto plan =
      submitted(server, {plan_file(server,
                                   "steps:\n- {name: left, wait: {approval: true}}\n"
                                   "- {name: right, wait: {approval: true}}\n"
                                   "- {name: a, needs: left, run: 'true'}\n- {name: b, needs: right, run: 'true'}\n")});
  const auto unclear = server.ctl({"plan", "approve", plan});
  CHECK(unclear.status != 0);
  CHECK_THAT(unclear.output, Catch::Contains("left") && Catch::Contains("right"));
  answered(server, {"plan", "approve", plan, "left"});
  first.kill();
  server.kill();
  server.start();
  const auto second = server.start_process_worker("runner", 2);
  REQUIRE(eventually([&] { return states(server, plan).find("a completed") != std::string::npos; }));
  CHECK(states(server, plan) == "left completed\nright blocked\na completed\nb blocked\n");
  CHECK(server.ctl({"plan", "approve", plan, "left"}).status != 0);
  answered(server, {"plan", "approve", plan});
  CHECK(end_of(server, plan) == "completed");
}

TEST_CASE("a plan is warned of, or refused for its types, before it is sent, and the examples are neither") {
  const node server;
  const auto told = [&](const std::string& second) {
    return server.ctl(
        {"plan", "submit", plan_file(server, "steps:\n- {name: a, run: a}\n- {name: b, needs: a, " + second + "}\n")});
  };
  const auto warned = told("run: '${{ steps.a.output }} x'");
  CHECK(warned.status == 0);
  CHECK_THAT(warned.output, Catch::Contains("warning: step b: steps.a.output chooses the program that runs"));
  CHECK_THAT(server.ctl({"schedule", "create", "s", "--every", "1h", "--plan", server.folder() / "plan.yaml"}).output,
             Catch::Contains("warning: step b"));
  const auto refused = told("if: steps.a.exit_code == '0'");
  CHECK(refused.status == exit_status(errc::invalid_argument));
  CHECK_THAT(refused.output, Catch::Contains("plan.yaml:3") && Catch::Contains("never equal"));
  for (const auto& file : std::filesystem::directory_iterator(HIVE_SOURCE_FOLDER "/examples/plans")) {
    if (file.path().extension() != ".yaml") continue;
    CHECK_THAT(server.ctl({"plan", "submit", "--dry-run", file.path()}).output,
               Catch::Contains("valid; nothing was submitted") && !Catch::Contains("warning"));
  }
}

TEST_CASE("the key of a plan is not taken for the same plan with another target") {
  const node server;
  const auto file = plan_file(server, "steps: [{name: a}, {name: b}]\n");
  const auto plan = submitted(server, {"--key", "k", "--target", "a", file});
  CHECK(submitted(server, {"--key", "k", "--target", "a", file}) == plan);
  CHECK(server.ctl({"plan", "submit", "--key", "k", "--target", "b", file}).status ==
        exit_status(errc::already_exists));
}
