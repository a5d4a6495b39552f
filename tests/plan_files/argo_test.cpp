#include <algorithm>
#include <string>

#include "tests/plan_files/argo_fixture.hpp"

using namespace hive;
using namespace hive::test::argo;

TEST_CASE("a container becomes a process, named by its template, that is tried once") {
  const packed_plan plan =
      read(workflow("  - name: main\n    container:\n      image: alpine:3\n      command: [sh, -c]\n"
                    "      args: ['echo $HOME {{workflow.name}}']\n      workingDir: /tmp\n"
                    "      env: [{name: A, value: b}, {name: EMPTY}]\n"));
  REQUIRE(plan.size() == 1);
  CHECK(plan.head().name() == "w");
  CHECK(plan.name(0) == "main");
  CHECK(plan.step(0).task().type() == "process");
  CHECK(plan.step(0).task().retry().max_attempts() == 1);
  CHECK(plan.step(0).has_templates());
  CHECK(json::parse(plan.step(0).task().payload()) ==
        json{{"argv", {"sh", "-c", "set +eu +o pipefail; echo $HOME ${{ raw(plan.name) }}"}},
             {"env", {{"A", "b"}, {"EMPTY", ""}}},
             {"cwd", "/tmp"}});
}

TEST_CASE("a script becomes a script with its interpreter") {
  const packed_plan plan =
      read(workflow("  - name: main\n    script:\n      image: python\n      command: [python3, -u]\n"
                    "      source: |\n        print('${{x}}'.format(1))\n"),
           {true});
  CHECK(json::parse(plan.step(0).task().payload()) ==
        json{{"script", "print('$${{x}}'.format(1))\n"}, {"interpreter", {"python3", "-u"}}});
}

TEST_CASE("arguments of a script stand before it, and without a source only they are run") {
  const auto payload_of = [](const std::string& script) {
    return json::parse(read(workflow("  - {name: main, script: " + script + "}\n")).step(0).task().payload());
  };
  CHECK(payload_of("{command: [sh], args: [-x], source: ls}") ==
        json{{"script", "set +eu +o pipefail; ls"}, {"interpreter", {"sh", "-x"}}});
  CHECK(payload_of("{command: [ls], args: [-l]}") == json{{"argv", {"ls", "-l"}}});
  CHECK(payload_of("{source: ls}") == json{{"script", "set +eu +o pipefail; ls"}});
  CHECK(payload_of("{command: [sh, -c], source: ls}") ==
        json{{"script", "set +eu +o pipefail; ls"}, {"interpreter", {"sh"}}});
  CHECK(payload_of("{command: [sh, -c], source: '#!/bin/x'}") == json{{"script", "#!/bin/x"}});
}

TEST_CASE("variables of a container are written into its command as Kubernetes does") {
  const packed_plan plan =
      read(workflow("  - name: main\n    container:\n      command: [echo, $(A) $(B) $$(A) $(date)]\n"
                    "      env: [{name: A, value: '{{workflow.name}}'}]\n"));
  CHECK(argv_of(plan, "main") == json{"echo", "${{ plan.name }} $(B) $(A) $(date)"});
}

TEST_CASE("images are told, and not used") {
  lines notices;
  lines left_out;
  read(workflow("  - name: main\n    steps: [[{name: a, template: a}, {name: b, template: b}]]\n"
                "  - name: a\n    container: {image: alpine, command: [a]}\n"
                "  - name: b\n    container: {image: busybox, command: [b]}\n"),
       {false, &left_out, &notices});
  CHECK(left_out.empty());
  CHECK(notices == lines{"w.yaml:10: spec.templates[1].container.image: images are ignored: commands run directly on "
                         "the workers, which need the programs from alpine, busybox"});
}

TEST_CASE("stages run one after the other, and the steps of a stage beside each other") {
  const packed_plan plan =
      read(workflow("  - name: main\n    steps:\n    - - {name: a, template: echo}\n"
                    "    - - {name: b, template: echo}\n      - {name: c, template: echo}\n"
                    "    - - {name: d, template: echo}\n" +
                    echo));
  CHECK(outline(plan) == lines{"a:", "b: a", "c: a", "d: b c COMPLETED"});
}

TEST_CASE("tasks of a DAG need what they depend on, in any order of the file") {
  const packed_plan plan =
      read(workflow("  - name: main\n    dag:\n      tasks:\n"
                    "      - {name: d, template: echo, depends: b && c.Succeeded}\n"
                    "      - {name: a, template: echo}\n"
                    "      - {name: b, template: echo, dependencies: [a]}\n"
                    "      - {name: c, template: echo, depends: a}\n" +
                    echo));
  CHECK(outline(plan) == lines{"a:", "b: a", "c: a", "d: b c COMPLETED"});
  CHECK(plan.head().failure_policy() == v1::FAILURE_POLICY_UNSPECIFIED);
}

TEST_CASE("a condition over the ends of tasks becomes one over their states") {
  const packed_plan plan =
      read(workflow("  - name: main\n    dag:\n      failFast: false\n      tasks:\n"
                    "      - {name: a, template: echo}\n"
                    "      - {name: mend, template: echo, depends: a.Failed}\n"
                    "      - {name: last, template: echo, depends: a || mend}\n" +
                    echo));
  CHECK(outline(plan) ==
        lines{"a:", "mend: a ENDED if steps.a.state == 'failed'",
              "last: a mend ENDED if steps.a.state == 'completed' || steps.mend.state == 'completed'"});
  CHECK(step_named(plan, "a").allow_failure());
  CHECK_FALSE(step_named(plan, "mend").allow_failure());
  CHECK_FALSE(step_named(plan, "last").allow_failure());
  CHECK(plan.head().failure_policy() == v1::FAILURE_POLICY_CONTINUE);
}

TEST_CASE("a failure that keeps a last task from running is not allowed") {
  const packed_plan plan =
      read(workflow("  - name: main\n    dag:\n      tasks:\n"
                    "      - {name: a, template: echo}\n"
                    "      - {name: mend, template: echo, depends: a.Failed}\n"
                    "      - {name: last, template: echo, depends: a}\n" +
                    echo));
  CHECK_FALSE(step_named(plan, "a").allow_failure());
}

TEST_CASE("two failures that are allowed one by one, but not together, fail the plan") {
  const packed_plan plan =
      read(workflow("  - name: main\n    dag:\n      tasks:\n"
                    "      - {name: a, template: echo}\n      - {name: b, template: echo}\n"
                    "      - {name: last, template: echo, depends: a || b}\n" +
                    echo));
  CHECK(step_named(plan, "a").allow_failure());
  CHECK(step_named(plan, "b").allow_failure());
  const v1::PlanStepSpec check = step_named(plan, "failed");
  CHECK(check.ends_plan() == v1::PLAN_END_FAILED);
  CHECK(check.condition() ==
        "steps.last.state == 'skipped' && (steps.a.state == 'failed' || steps.b.state == 'failed')");
}

TEST_CASE("only the targets of a DAG run, and what they need") {
  const packed_plan plan =
      read(workflow("  - name: main\n    dag:\n      target: c\n      tasks:\n"
                    "      - {name: a, template: echo}\n"
                    "      - {name: b, template: echo, depends: a}\n"
                    "      - {name: c, template: echo, depends: a}\n" +
                    echo));
  CHECK(outline(plan) == lines{"a:", "c: a"});
}

TEST_CASE("the steps of a nested template are named behind the step that uses it") {
  const std::string inner =
      "  - name: inner\n    steps:\n    - - {name: x, template: echo}\n      - {name: y, template: echo}\n";
  const packed_plan plan =
      read(workflow("  - name: main\n    steps:\n    - - {name: a, template: inner}\n"
                    "    - - {name: b, template: inner}\n" +
                    inner + echo));
  CHECK(outline(plan) == lines{"a.x:", "a.y:", "a: a.x a.y COMPLETED", "b.x: a", "b.y: a"});
  CHECK(step_named(plan, "a").task().type().empty());
}

TEST_CASE("a nested template with a condition is passed over as a whole") {
  const std::string inner =
      "  - name: inner\n    steps:\n    - - {name: x, template: echo, when: '{{workflow.name}} == x'}\n"
      "    - - {name: y, template: echo}\n";
  const packed_plan plan =
      read(workflow("  - name: main\n    steps:\n    - - {name: a, template: inner, when: '{{workflow.uid}} == 7'}\n"
                    "    - - {name: b, template: echo}\n" +
                    inner + echo));
  CHECK(outline(plan) == lines{"a.start: if string(plan.id) == '7'", "a.x: a.start if plan.name == 'x'",
                               "a.y: a.x NONE_FAILED if steps['a.start'].state == 'completed'",
                               "a: a.y NONE_FAILED if steps['a.start'].state == 'completed'", "b: a NONE_FAILED"});
}

TEST_CASE("arguments are passed through templates, and defaults hold where none is given") {
  const std::string inner =
      "  - name: inner\n    inputs: {parameters: [{name: who}]}\n    steps:\n"
      "    - - name: x\n        template: echo\n        arguments: {parameters: [{name: x, value: 'hi "
      "{{inputs.parameters.who}}'}]}\n"
      "    - - {name: y, template: echo}\n";
  const packed_plan plan =
      read(workflow("  - name: main\n    steps:\n    - - name: a\n        template: inner\n"
                    "        arguments: {parameters: [{name: who, value: '{{workflow.parameters.first-name}}!'}]}\n" +
                        inner + echo,
                    "  arguments: {parameters: [{name: first-name, value: Ann}]}\n"));
  CHECK(argv_of(plan, "a.x") == json{"echo", "hi ${{ params['first-name'] }}!"});
  CHECK(argv_of(plan, "a.y") == json{"echo", "none"});
}

TEST_CASE("parameters of the workflow are texts of the plan, and the inputs of its first template") {
  const packed_plan plan = read(workflow(
      "  - name: main\n    inputs: {parameters: [{name: n}]}\n    container: {command: ['{{inputs.parameters.n}}']}\n",
      "  arguments:\n    parameters:\n    - {name: n, value: 5, enum: ['5', '6'], description: how many}\n"
      "    - {name: given, valueFrom: {configMapKeyRef: {name: c, key: k}}}\n"));
  REQUIRE(plan.head().parameters_size() == 2);
  const v1::PlanParameter& number = plan.head().parameters(0);
  CHECK(number.type() == v1::PlanParameter::TYPE_STRING);
  CHECK(number.default_value() == "\"5\"");
  CHECK(number.allowed_values() == R"(["5","6"])");
  CHECK(number.description() == "how many");
  CHECK(plan.head().parameters(1).is_required());
  CHECK(argv_of(plan, "main") == json{"${{ params.n }}"});
}

TEST_CASE("conditions are read as Argo does, where words are texts") {
  CHECK(condition_of("{{steps.flip-coin.outputs.result}} == heads") == "steps['flip-coin'].output == 'heads'");
  CHECK(condition_of("'{{steps.flip-coin.outputs.result}}' != \"a b\"") == "steps['flip-coin'].output != 'a b'");
  CHECK(condition_of("x-{{workflow.name}} == {{inputs.parameters.word}}") == "'x-' + string(plan.name) == 'heads'");
  CHECK(condition_of("{{workflow.name}} >= {{inputs.parameters.five}}") == "double(plan.name) >= 5");
  CHECK(condition_of("{{workflow.name}} =~ '^a'") == "plan.name.matches('^a')");
  CHECK(condition_of("{{workflow.name}} in (a, 'b')") == "plan.name in ['a', 'b']");
  CHECK(condition_of("{{workflow.name}}") == "plan.name == 'true'");
  CHECK(condition_of("!({{workflow.name}} == a || {{workflow.name}} == b) && {{workflow.uid}} != 1") ==
        "!(plan.name == 'a' || plan.name == 'b') && string(plan.id) != '1'");
  CHECK(condition_of("{{steps.flip-coin.status}} == Failed") == "steps['flip-coin'].state == 'failed'");
  CHECK(condition_of("{{steps.flip-coin.status}} != Succeeded") == "!(steps['flip-coin'].state == 'completed')");
}

TEST_CASE("conditions over what is known already are worked out") {
  CHECK(condition_of("{{inputs.parameters.five}} == 5.0").empty());
  CHECK(condition_of("{{inputs.parameters.word}} == tails") == "false");
  CHECK(condition_of("{{inputs.parameters.word}} == tails || {{workflow.name}} == a") == "plan.name == 'a'");
  CHECK(condition_of("true && false") == "false");
}

TEST_CASE("expressions of Argo become those of plans as far as both say the same") {
  CHECK(condition_of("{{= steps['flip-coin'].outputs.result == 'heads' and asInt(inputs.parameters.five) > 3 }}") ==
        "steps['flip-coin'].output == 'heads' && int('5') > 3");
  const std::string refused = refusal_of(workflow(
      "  - name: main\n    steps: [[{name: a, template: echo, when: '{{=sprig.trim(workflow.name) == \"\"}}'}]]\n" +
      echo));
  CHECK(refused == "w.yaml:8: spec.templates[0].steps[0][0].when: 'sprig.trim()' is not supported in expressions");
}

TEST_CASE("items of a command become those of an array") {
  const auto fan_out_of = [](const std::string& loop) {
    const packed_plan plan =
        read(workflow("  - name: main\n    steps:\n    - - {name: list, template: echo}\n    - - name: each\n"
                      "        template: echo\n        arguments: {parameters: [{name: x, value: 'a {{item}}'}]}\n" +
                          loop + echo,
                      "  arguments: {parameters: [{name: all, value: '[1, 2]'}]}\n"));
    CHECK(argv_of(plan, "each") == json{"echo", "a ${{ item }}"});
    return step_named(plan, "each").task().fan_out();
  };
  CHECK(fan_out_of("        withItems: [1, two, {three: 3}]\n").items() == R"([1,"two",{"three":3}])");
  CHECK(fan_out_of("        withParam: '[1, 2]'\n").items() == "[1,2]");
  CHECK(fan_out_of("        withParam: '{{steps.list.outputs.result}}'\n").items() == "\"${{ steps.list.json }}\"");
  CHECK(fan_out_of("        withParam: '{{workflow.parameters.all}}'\n").items() == "\"${{ params.all }}\"");
  const v1::FanOut range = fan_out_of("        withSequence: {start: 3, count: '4'}\n");
  CHECK(range.range_first() == 3);
  CHECK(range.range_last() == 6);
  CHECK(fan_out_of("        withSequence: {start: 2, end: 0}\n").items() == "[2,1,0]");
  CHECK(fan_out_of("        withSequence: {count: 0}\n").items() == "[]");
  CHECK(fan_out_of("        withSequence: {count: 2, format: 'u%02X'}\n").items() == R"(["u00","u01"])");
  CHECK(fan_out_of("        withSequence: {count: '{{steps.list.outputs.result}}'}\n").items() ==
        "\"${{ range(int(steps.list.output)) }}\"");
  CHECK(fan_out_of("        withItems: [1, 2]\n        when: '{{item}} != 1'\n").items() ==
        "\"${{ [1,2].filter(item, string(item) != '1') }}\"");
}

TEST_CASE("a parameter that a loop goes over is a list") {
  const packed_plan plan = read(workflow(
      "  - name: main\n    steps: [[{name: a, template: echo, withParam: '{{workflow.parameters.all}}'}]]\n" + echo,
      "  arguments: {parameters: [{name: all, value: '[1, 2]'}]}\n"));
  CHECK(plan.head().parameters(0).type() == v1::PlanParameter::TYPE_LIST);
  CHECK(plan.head().parameters(0).default_value() == "[1,2]");
}

TEST_CASE("a template of several steps is written out for each item") {
  const packed_plan plan = read(workflow(
      "  - name: main\n    steps:\n    - - name: a\n        template: inner\n        withItems: [{os: linux}, {os: "
      "mac}]\n"
      "        arguments: {parameters: [{name: os, value: '{{item.os}}'}]}\n    - - {name: b, template: echo}\n"
      "  - name: inner\n    inputs: {parameters: [{name: os}]}\n    steps:\n    - - name: x\n        template: echo\n"
      "        arguments: {parameters: [{name: x, value: '{{inputs.parameters.os}}'}]}\n" +
      echo));
  CHECK(outline(plan) == lines{"a.0.x:", "a.1.x:", "a: a.0.x a.1.x COMPLETED", "b: a"});
  CHECK(argv_of(plan, "a.1.x") == json{"echo", "mac"});
}

TEST_CASE("retries count without the first attempt, and pause as they say") {
  const auto retry_of = [](const std::string& strategy) {
    return read_one("    retryStrategy: " + strategy + "\n").step(0).task().retry();
  };
  CHECK(retry_of("{limit: '2'}").max_attempts() == 3);
  CHECK(retry_of("{}").max_attempts() == 1000);
  CHECK(retry_of("{limit: 5, retryPolicy: OnError}").max_attempts() == 1);
  const v1::RetryPolicy retry = retry_of("{limit: 10, backoff: {duration: 1m, factor: 2, cap: 1h}}");
  CHECK(retry.backoff_initial_ms() == 60'000);
  CHECK(retry.backoff_multiplier_permille() == 2'000);
  CHECK(retry.backoff_max_ms() == 3'600'000);
  CHECK(read_one("    retryStrategy: {backoff: {duration: '1', maxDuration: 1m}}\n").step(0).retry_time_ms() == 60'000);
  CHECK(read_one("    retryStrategy: {limit: 1, expression: 'asInt(lastRetry.exitCode) > 1'}\n")
            .step(0)
            .retry_condition() == "exit_code > 1");
}

TEST_CASE("settings for all templates hold where a template has none") {
  const packed_plan plan =
      read(workflow("  - name: main\n    steps: [[{name: a, template: a}, {name: b, template: b}]]\n"
                    "  - name: a\n    container: {command: [a]}\n"
                    "  - name: b\n    container: {command: [b]}\n    retryStrategy: {limit: 4}\n",
                    "  templateDefaults: {retryStrategy: {limit: 1}, timeout: 30s}\n"));
  CHECK(step_named(plan, "a").task().retry().max_attempts() == 2);
  CHECK(step_named(plan, "b").task().retry().max_attempts() == 5);
  CHECK(step_named(plan, "b").task().timeouts().run_ms() == 30'000);
}

TEST_CASE("limits of time and of steps, priority and node labels are kept") {
  const packed_plan plan = read_one("    activeDeadlineSeconds: 20\n    timeout: 1m\n    nodeSelector: {disk: ssd}\n",
                                    "  activeDeadlineSeconds: 600\n  parallelism: 3\n  priority: 7\n");
  CHECK(plan.head().deadline_ms() == 600'000);
  CHECK(plan.head().max_parallel() == 3);
  const v1::TaskSpec task = plan.step(0).task();
  CHECK(task.timeouts().run_ms() == 20'000);
  CHECK(task.priority() == 7);
  REQUIRE(task.worker_selector_size() == 1);
  CHECK(task.worker_selector(0).key() == "disk");
  CHECK(task.worker_selector(0).value() == "ssd");
}

TEST_CASE("a suspended step waits for its time, or for a person whose answer others can name") {
  const packed_plan plan = read(
      workflow("  - name: main\n    steps:\n    - - {name: nap, template: nap}\n    - - {name: ask, template: ask}\n"
               "    - - name: tell\n        template: echo\n"
               "        arguments: {parameters: [{name: x, value: '{{steps.ask.outputs.parameters.go}}'}]}\n"
               "  - name: nap\n    suspend: {duration: '20'}\n"
               "  - name: ask\n    suspend: {}\n    outputs: {parameters: [{name: go, valueFrom: {supplied: {}}}]}\n" +
               echo));
  CHECK(step_named(plan, "nap").wait().duration_ms() == 20'000);
  CHECK(step_named(plan, "ask").wait().is_approval());
  CHECK(argv_of(plan, "tell") == json{"echo", "${{ steps.ask.json.data.go }}"});
}

TEST_CASE("an exit handler becomes steps that run at the end and know how it went") {
  const packed_plan plan = read(workflow(
      "  - name: main\n    container: {command: [run]}\n"
      "  - name: bye\n    steps:\n    - - {name: cry, template: echo, when: '{{workflow.status}} != Succeeded'}\n" +
          echo,
      "  onExit: bye\n"));
  CHECK(outline(plan) == lines{"main:", "bye.cry: if !(plan.state == 'completed')"});
  CHECK(step_named(plan, "bye.cry").is_finally());
  CHECK_FALSE(step_named(plan, "main").is_finally());
}

TEST_CASE("an exit hook runs behind its step, however that has ended") {
  const packed_plan plan = read(
      workflow("  - name: main\n    steps:\n    - - name: a\n        template: echo\n        hooks:\n          exit:\n"
               "            template: echo\n            arguments: {parameters: [{name: x, value: "
               "'{{steps.a.outputs.result}}'}]}\n"
               "    - - {name: b, template: echo, onExit: echo}\n" +
               echo));
  CHECK(outline(plan) == lines{"a:", "a.onExit: a ENDED if steps.a.state != 'skipped'", "b: a a.onExit COMPLETED",
                               "b.onExit: b ENDED if steps.b.state != 'skipped'"});
  CHECK(argv_of(plan, "a.onExit") == json{"echo", "${{ steps.a.output }}"});
}

TEST_CASE("a step that may fail does not hold up what comes after it") {
  const packed_plan plan =
      read(workflow("  - name: main\n    steps:\n"
                    "    - - {name: a, template: echo, continueOn: {failed: true}}\n"
                    "    - - {name: b, template: echo}\n" +
                    echo));
  CHECK(step_named(plan, "a").allow_failure());
  CHECK(outline(plan) == lines{"a:", "b: a"});
}

TEST_CASE("outputs of a nested template are those of its steps") {
  const packed_plan plan = read(workflow(
      "  - name: main\n    steps:\n    - - {name: a, template: inner}\n    - - name: b\n        template: echo\n"
      "        arguments: {parameters: [{name: x, value: '{{steps.a.outputs.parameters.found}}'}]}\n"
      "  - name: inner\n    steps:\n    - - {name: x, template: echo}\n"
      "    outputs: {parameters: [{name: found, valueFrom: {parameter: '{{steps.x.outputs.result}}'}}]}\n" +
      echo));
  CHECK(argv_of(plan, "b") == json{"echo", "${{ steps['a.x'].output }}"});
}

TEST_CASE("values of secrets and config maps become parameters of the plan") {
  const packed_plan plan =
      read(workflow("  - name: main\n    container:\n      command: [run]\n      env:\n"
                    "      - {name: TOKEN, valueFrom: {secretKeyRef: {name: my-secret, key: token}}}\n"
                    "      - {name: MODE, valueFrom: {configMapKeyRef: {name: conf, key: mode, optional: true}}}\n"));
  CHECK(json::parse(plan.step(0).task().payload())["env"] ==
        json{{"TOKEN", "${{ params.my_secret_token }}"}, {"MODE", "${{ params.conf_mode }}"}});
  REQUIRE(plan.head().parameters_size() == 2);
  CHECK(plan.head().parameters(0).is_secret());
  CHECK(plan.head().parameters(0).is_required());
  CHECK_FALSE(plan.head().parameters(1).is_secret());
  CHECK_FALSE(plan.head().parameters(1).is_required());
}

TEST_CASE("the workflow of a CronWorkflow is read, its schedule told") {
  lines notices;
  const packed_plan plan = read(
      "kind: CronWorkflow\nmetadata: {name: nightly}\nspec:\n  schedules: ['0 3 * * *']\n  workflowSpec:\n"
      "    entrypoint: main\n    templates: [{name: main, container: {command: [run]}}]\n",
      {false, nullptr, &notices});
  CHECK(plan.head().name() == "nightly");
  CHECK(notices == lines{"w.yaml:4: spec.schedules[0]: the plan runs once; to repeat it, use hivectl schedule create "
                         "NAME --from argo --plan FILE"});
}
