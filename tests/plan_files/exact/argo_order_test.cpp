// Argo's exit hooks, parallelism, locks and schedules.
#include <catch2/catch.hpp>

#include "tests/plan_files/argo_fixture.hpp"

namespace hive::test::argo {

TEST_CASE("the next Argo step waits for an exit hook") {
  const std::string hook = "template: echo, hooks: {exit: {template: echo}}}";
  const std::string main =
      GENERATE_COPY("steps: [[{name: a, " + hook + "], [{name: b, template: echo}]]",
                    "dag: {tasks: [{name: a, " + hook + ", {name: b, template: echo, depends: a}]}");
  CHECK(outline(read(workflow("  - name: main\n    " + main + "\n" + echo))).back() == "b: a a.onExit COMPLETED");
}

TEST_CASE("an Argo template's parallelism counts its own steps, and a nested template as one") {
  const std::string pair = "  - {name: pair, steps: [[{name: x, template: echo}, {name: y, template: echo}]]}\n";
  const packed_plan rounds = read(workflow(
      "  - {name: main, parallelism: 1, steps: [[{name: a, template: pair, withItems: [1, 2]}]]}\n" + pair + echo));
  CHECK(rounds.head().max_parallel() == 0);
  CHECK(outline(rounds) == lines{"a.0.x:", "a.0.y:", "a.1.turn: a.0.x a.0.y ENDED if false",
                                 "a.1.x: a.1.turn NONE_FAILED", "a.1.y: a.1.turn NONE_FAILED"});

  const packed_plan nested = read(
      workflow("  - {name: main, steps: [[{name: n, template: inner}]]}\n"
               "  - {name: inner, parallelism: 2, dag: {tasks: [{name: a, template: echo}, {name: b, template: echo},\n"
               "     {name: c, template: echo, depends: b}, {name: d, template: echo}, {name: e, template: echo, "
               "withItems: [1, 2, 3]}]}}\n" +
               echo));
  CHECK(outline(nested) == lines{"n.a:", "n.b:", "n.c: n.b", "n.d.turn: n.a ENDED if false",
                                 "n.d: n.d.turn NONE_FAILED", "n.e.turn: n.c n.d ENDED if false",
                                 "n.e: n.e.turn NONE_FAILED"});
  CHECK(step_named(nested, "n.e").task().fan_out().max_parallel() == 2);
}

TEST_CASE("Argo's locks become limits") {
  std::vector<v1::Limit> needed;
  plan_files::argo_options options;
  options.limits = &needed;
  const packed_plan plan =
      read(workflow("  - name: main\n    container: {command: [a]}\n"
                    "    synchronization: {mutexes: [{name: 'db-{{workflow.parameters.p}}'}], semaphore: "
                    "{configMapKeyRef: {name: c, key: k}}}\n",
                    "  arguments: {parameters: [{name: p, value: x}]}\n  synchronization: {mutex: {name: deploy}}\n"),
           options);
  CHECK(plan.head().limits(0).name() + ":" + plan.head().limits(0).key() == "argo-mutex:deploy");
  CHECK(plan.step(0).task().limits(0).key() == "db-${{ params.p }}");
  CHECK(plan.step(0).task().limits(1).name() == "c.k");
  REQUIRE(needed.size() == 2);
  CHECK(needed[0].max_running() == 1);
  CHECK(needed[1].max_running() == 0);
}

TEST_CASE("a CronWorkflow gives a schedule its times and policies, or runs once") {
  const std::string text =
      "kind: CronWorkflow\nspec:\n  schedules: ['0 1/6 * * *']\n  timezone: Asia/Tokyo\n  concurrencyPolicy: Replace\n"
      "  startingDeadlineSeconds: 30\n  workflowSpec: {entrypoint: a, templates: [{name: a, container: {command: "
      "[a]}}]}\n";
  v1::ScheduleSpec schedule;
  lines notices;
  read(text, {false, nullptr, &notices, nullptr, &schedule});
  CHECK(schedule.cron(0) + " " + schedule.time_zone() == "0 1/6 * * * Asia/Tokyo");
  CHECK(schedule.overlap() == v1::OVERLAP_POLICY_CANCEL_OTHER);
  CHECK(schedule.catch_up() == v1::CATCH_UP_LAST);
  CHECK(schedule.catch_up_window_ms() == 30'000);
  CHECK(notices.empty());
  read(text, {false, nullptr, &notices});
  CHECK_THAT(notices.at(0), Catch::Contains("the plan runs once"));
}

TEST_CASE("a parameter in the code of an Argo script is warned of") {
  const auto notices_for = [](const std::string& script) {
    lines notices;
    read(workflow("  - {name: main, script: {" + script + "}}\n", "  arguments: {parameters: [{name: p}]}\n"),
         {.notices = &notices});
    return notices;
  };
  const std::string command = GENERATE("command: [python]", "command: [bash, -e]");
  CHECK_THAT(notices_for(command + ", source: 'f {{workflow.parameters.p}}'").at(0),
             Catch::StartsWith("w.yaml:8: ") && Catch::Contains("would run any code in them"));
  CHECK(notices_for(command + ", source: f, env: [{name: P, value: '{{workflow.parameters.p}}'}]").empty());
}

}  // namespace hive::test::argo
