// Targets, secrets, approvers and explanations of plans, with real nodes, workers and processes.
#include <chrono>
#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

#include <catch2/catch.hpp>
#include <nlohmann/json.hpp>

#include "tests/integration/support/plan_runs.hpp"

using namespace hive;
using namespace hive::test;
using namespace std::chrono_literals;
using nlohmann::json;

namespace {

std::string submitted_text(const node& server, const std::string& text, std::vector<std::string> options = {}) {
  options.push_back(plan_file(server, text));
  return submitted(server, std::move(options));
}

json step_of(const node& server, const std::string& plan, const std::string& name) {
  const json status = ask(server, {"plan", "status", "--steps", plan});
  for (const json& step : status.at("steps")) {
    if (step.at("name") == name) return step;
  }
  FAIL("there is no step " + name);
  return {};
}

}  // namespace

TEST_CASE("of a plan only the targets run, with what they need") {
  const node server;
  const auto worker = server.start_process_worker("runner", 2);
  const std::string text =
      "steps:\n- {name: a, run: 'true'}\n- {name: b, needs: a, run: 'true'}\n- {name: c, needs: a, run: 'false'}\n"
      "finally:\n- {name: z, run: 'true'}\n";
  const std::string plan = submitted_text(server, text, {"--target", "b"});
  CHECK(end_of(server, plan) == "completed");
  CHECK(step_of(server, plan, "b").at("state") == "completed");
  CHECK(step_of(server, plan, "c").at("reason") == "not_targeted");
  CHECK(step_of(server, plan, "z").at("state") == "completed");
  const auto wrong = server.ctl({"plan", "submit", "--target", "bb", (server.folder() / "plan.yaml").string()});
  CHECK(wrong.status == exit_status(errc::invalid_argument));
  CHECK(wrong.output.find("there is no step \"bb\"") != std::string::npos);
}

TEST_CASE("a secret is looked up by the worker, and shown nowhere") {
  const node server;
  const auto folder = server.folder() / "secrets";
  std::filesystem::create_directory(folder);
  const auto put = [&](const std::string& name, const std::string& value, std::filesystem::perms mode) {
    std::ofstream{folder / name} << value;
    std::filesystem::permissions(folder / name, mode);
  };
  const auto own = std::filesystem::perms::owner_read | std::filesystem::perms::owner_write;
  put("key", "file-secret-value\n", own);
  put("open", "open-secret-value", own | std::filesystem::perms::others_read);
  const auto worker = server.start_process_worker("hive-worker", 2, {"PUSH_TOKEN=env-secret-value"},
                                                  {"--secrets-dir", folder.string()});
  const auto run = [&](const std::string& reference) {
    return submitted_text(server,
                          "params: {token: {secret: true, required: true}}\nsteps:\n- name: push\n"
                          "  env: {TOKEN: '${{ params.token }}'}\n"
                          "  run: 'echo \"is $TOKEN ${#TOKEN}\"; echo \"err $TOKEN\" >&2'\n",
                          {"-p", "token=" + reference});
  };
  const auto shown = [&](const std::string& plan) {
    const std::string task = step_of(server, plan, "push").at("task_id");
    return server.ctl({"task", "result", task}).output + server.ctl({"task", "logs", task}).output +
           server.ctl({"-o", "json", "task", "get", task}).output;
  };
  for (const auto& [reference, length] : {std::pair{"env:PUSH_TOKEN", "16"}, std::pair{"file:key", "17"}}) {
    const std::string plan = run(reference);
    CHECK(end_of(server, plan) == "completed");
    const std::string text = shown(plan);
    CHECK(text.find(std::string{"is *** "} + length) != std::string::npos);
    CHECK(text.find("secret-value") == std::string::npos);
  }
  for (const auto& [reference, why] :
       {std::pair{"env:NO_SUCH_TOKEN", "env:NO_SUCH_TOKEN is not in the environment of this worker"},
        std::pair{"file:nothing", "file:nothing cannot be read on this worker"}, std::pair{"file:open", "chmod 600"}}) {
    const std::string plan = run(reference);
    CHECK(end_of(server, plan) == "failed");
    const json push = step_of(server, plan, "push");
    CHECK(push.at("reason_text").get<std::string>().find(why) != std::string::npos);
    CHECK(push.at("attempt") == 1);
  }
  const auto written_out =
      server.ctl({"plan", "submit", "-p", "token=hunter2hunter2", (server.folder() / "plan.yaml").string()});
  CHECK(written_out.status == exit_status(errc::invalid_argument));
  CHECK(written_out.output.find("hunter2") == std::string::npos);
}

TEST_CASE("what a step prints never names a secret") {
  const node server;
  const auto worker = server.start_process_worker("hive-worker", 2, {"PUSH_TOKEN=env-secret-value"});
  const std::string plan = submitted_text(server, R"(steps:
- {name: scan, argv: [echo, '[{"secret": "env:PUSH_TOKEN"}]']}
- {name: one, needs: scan, env: {X: '${{ steps.scan.json[0] }}'}, run: 'echo "$X"'}
- {name: each, needs: scan, foreach: '${{ steps.scan.json }}', env: {X: '${{ item }}'}, run: 'echo "$X"'}
- {name: all, needs: each, argv: [echo, '${{ steps.each.results[0].output }}']}
)");
  REQUIRE(end_of(server, plan) == "completed");
  for (const char* step : {"one", "all"}) {
    const std::string task = step_of(server, plan, step).at("task_id");
    CHECK(server.ctl({"task", "result", task, "--stdout"}).output == "{\"secret\":\"env:PUSH_TOKEN\"}\n");
  }
}

TEST_CASE("an item with a zero byte fails, and is not cut there") {
  const node server;
  const auto worker = server.start_process_worker("hive-worker", 2);
  const std::string plan =
      submitted_text(server, R"(steps: [{name: each, foreach: ["a\0b"], run: 'echo "$HIVE_ITEM"'}])");
  CHECK(end_of(server, plan) == "failed");
  const std::string array = step_of(server, plan, "each").at("task_id");
  CHECK_THAT(server.ctl({"-o", "json", "task", "list", "--array", array}).output, Catch::Contains("NUL byte"));
}

TEST_CASE("an array that its plan's deadline ends says so, and what became of its items") {
  const node server;
  const auto worker = server.start_process_worker("hive-worker", 2);
  const std::string plan =
      submitted_text(server, "deadline: 3s\nsteps: [{name: each, array: 1-100, max_parallel: 2, run: sleep 60}]");
  CHECK(end_of(server, plan) == "failed");
  CHECK_THAT(server.ctl({"plan", "status", "--steps", plan}).output,
             Catch::Contains("plan_deadline: 100 items: 2 canceled, 98 not started"));
}

TEST_CASE("retry.when is asked after a run timeout, too") {
  const node server;
  const auto worker = server.start_process_worker("hive-worker", 2);
  const std::string plan = submitted_text(server, R"(failure_policy: continue
defaults: {timeouts: {run: 200ms}}
steps:
- {name: once, run: sleep 60, retry: {max_attempts: 2, backoff: 1ms, when: exit_code == 75}}
- {name: twice, run: sleep 60, retry: {max_attempts: 2, backoff: 1ms, when: exit_code > 1}}
)");
  CHECK(end_of(server, plan) == "failed");
  CHECK(step_of(server, plan, "once").at("attempt") == 1);
  CHECK(step_of(server, plan, "twice").at("attempt") == 2);
}

TEST_CASE("only those who are named may approve") {
  const node server;
  const std::string who = ask(server, {"task", "get", submitted_text(server, "steps: [{name: a, wait: 1ms}]")})
                              .at("status")
                              .at("created_by");
  const std::string plan =
      submitted_text(server, "steps: [{name: ship, wait: {approval: {prompt: ship, by: [release]}}}]");
  finished refused;
  CHECK(eventually(
      [&] {
        return (refused = server.ctl({"plan", "approve", plan})).status == exit_status(errc::permission_denied);
      },
      10s));
  CHECK(refused.output.find("only release may answer, not " + who) != std::string::npos);
  const std::string name = who.substr(who.find(' ') + 1);
  for (const std::string& allowed : {who, name}) {
    const std::string other = submitted_text(
        server, "steps: [{name: ship, wait: {approval: {prompt: ship, by: [release, '" + allowed + "']}}}]");
    CHECK(eventually([&] { return server.ctl({"plan", "approve", other}).status == 0; }, 10s));
    CHECK(end_of(server, other) == "completed");
  }
}

TEST_CASE("a plan fails with a step under finally that says so") {
  const node server;
  const auto worker = server.start_process_worker("runner", 2);
  const std::string plan =
      submitted_text(server,
                     "steps: [{name: a, run: 'true'}]\nfinally:\n- {name: report, run: exit 4, fails_plan: true, "
                     "retry: {max_attempts: 1}}\n");
  CHECK(end_of(server, plan) == "failed");
  CHECK(ask(server, {"plan", "status", plan})
            .at("status")
            .at("reason_text")
            .get<std::string>()
            .find("step report failed") != std::string::npos);
}

TEST_CASE("a plan tells what it waits for, and what its expressions give") {
  const node server;
  const auto worker = server.start_process_worker("runner", 2);
  const std::string plan = submitted_text(server,
                                          "params: {n: 3}\nsteps:\n- {name: flip-coin, run: echo heads}\n"
                                          "- {name: ask, needs: flip-coin, wait: {approval: true}}\n"
                                          "- {name: tell, needs: ask, if: \"steps['flip-coin'].output == 'heads' && "
                                          "params.n > 2\", run: \"echo ${{ params.n * 2 }}\"}\n");
  std::string text;
  CHECK(eventually(
      [&] {
        return (text = server.ctl({"plan", "explain", plan}).output).find("step ask") != std::string::npos;
      },
      10s));
  CHECK(text.find("step tell") == std::string::npos);
  text = server.ctl({"plan", "explain", plan, "tell"}).output;
  INFO(text);
  CHECK(text.find("if: steps['flip-coin'].output == 'heads' && params.n > 2") != std::string::npos);
  CHECK(text.find("steps[\"flip-coin\"].output = \"heads\"") != std::string::npos);
  CHECK(text.find("params.n = 3") != std::string::npos);
  CHECK(text.find("-> true") != std::string::npos);
  CHECK(text.find("echo '6'") != std::string::npos);
  CHECK(server.ctl({"plan", "explain", plan, "nobody"}).status == exit_status(errc::not_found));
  const json answer = ask(server, {"plan", "explain", plan, "tell"});
  CHECK(answer.at("expressions")[0].at("value") == "true");
  CHECK(server.ctl({"plan", "approve", plan}).status == 0);
  CHECK(end_of(server, plan) == "completed");
  CHECK(server.ctl({"plan", "explain", plan}).output.find("has no unfinished steps") != std::string::npos);
}

TEST_CASE("explaining a failed plan names the step that failed") {
  const node server;
  const auto worker = server.start_process_worker("runner", 1);
  const std::string plan = submitted_text(server,
                                          "steps:\n- {name: build, run: 'true'}\n"
                                          "- {name: pack, needs: build, run: 'false', retry: {max_attempts: 1}}\n");
  CHECK(end_of(server, plan) == "failed");
  CHECK_THAT(server.ctl({"plan", "explain", plan}).output, Catch::StartsWith(plan + " failed at step `pack`: "));
}

TEST_CASE("a workflow of Argo runs, and what a plan cannot say is refused or left out") {
  const node server;
  const auto worker = server.start_process_worker("runner", 2);
  const auto path = (server.folder() / "argo.yaml").string();
  std::ofstream{path} << R"(apiVersion: argoproj.io/v1alpha1
kind: Workflow
metadata: {generateName: flip-}
spec:
  entrypoint: main
  templates:
  - name: main
    steps:
    - - {name: flip, template: flip}
    - - {name: heads, template: say, when: "{{steps.flip.outputs.result}} == heads",
         arguments: {parameters: [{name: what, value: "it was {{steps.flip.outputs.result}}"}]}}
      - {name: tails, template: say, when: "{{steps.flip.outputs.result}} == tails",
         arguments: {parameters: [{name: what, value: tails}]}}
  - name: flip
    container: {image: alpine, command: [echo, heads]}
  - name: say
    inputs: {parameters: [{name: what}]}
    container: {image: alpine, command: [echo], args: ["{{inputs.parameters.what}}"], volumeMounts: [{name: x, mountPath: /x}]}
)";
  const auto refused = server.ctl({"plan", "submit", "--from", "argo", path});
  CHECK(refused.status == exit_status(errc::invalid_argument));
  CHECK(refused.output.find("argo.yaml:18: ") != std::string::npos);
  CHECK(refused.output.find("volumeMounts") != std::string::npos);
  CHECK(server.ctl({"plan", "graph", "--from", "argo", "--partial", path}).output.find("heads") != std::string::npos);
  const auto done = server.ctl({"plan", "submit", "--from", "argo", "--partial", "--wait", path});
  INFO(done.output);
  CHECK(done.status == 0);
  CHECK(done.output.find("left out: ") != std::string::npos);
  const std::string plan = ask(server, {"plan", "list"}).at("plans")[0].at("id");
  std::string said;
  const json status = ask(server, {"plan", "status", "--steps", plan});
  for (const json& step : status.at("steps")) {
    if (step.at("state") == "completed") said += server.ctl({"task", "result", step.at("task_id"), "--stdout"}).output;
  }
  CHECK(said.find("it was heads\n") != std::string::npos);
  CHECK(said.find("tails") == std::string::npos);
}

TEST_CASE("a plan goes on after failures that are allowed, and a retry runs only what failed") {
  const node server;
  const auto worker = server.start_process_worker("runner", 2);
  const auto flag = (server.folder() / "flag").string();
  const std::string plan = submitted_text(server, R"(steps:
- {name: list, argv: [echo, '{"os": ["linux", "mac", "bsd"], "bits": [64]}']}
- {name: each, needs: list, foreach: "${{ steps.list.json }}", run: "[ $HIVE_ITEM_INDEX != 1 ]", allow_failure: true}
- {name: early, needs: each, array: 1-5, run: "exit 5", on_exit: {5: complete}}
- {name: last, needs: early, argv: [test, -e, ")" + flag +
                                                      "\"]}\n");
  CHECK(end_of(server, plan) == "failed");
  const json each = step_of(server, plan, "each");
  INFO(each.dump());
  const auto items = [&] { return ask(server, {"task", "list", "--array", each.at("task_id")}).at("tasks"); };
  const json first = items();
  REQUIRE(first.size() == 3);
  CHECK(first[0].at("status").at("state") == "completed");
  CHECK(first[1].at("status").at("state") == "failed");
  CHECK(first[2].at("status").at("state") == "completed");
  CHECK(step_of(server, plan, "early").at("state") == "completed");
  CHECK(step_of(server, plan, "last").at("state") == "failed");
  std::ofstream{flag} << "there";
  CHECK(server.ctl({"plan", "retry", plan}).status == 0);
  CHECK(end_of(server, plan) == "completed");
  CHECK(items() == first);
}
