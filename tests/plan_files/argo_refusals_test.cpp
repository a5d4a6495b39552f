#include <algorithm>
#include <string>

#include "tests/plan_files/argo_fixture.hpp"

using namespace hive;
using namespace hive::test::argo;

TEST_CASE("all that a plan cannot say is told at once, in the order of lines") {
  const std::string text = workflow(
      "  - name: main\n    steps:\n    - - {name: a, template: a}\n    - - {name: b, template: b}\n"
      "  - name: a\n    container:\n      command: [a]\n      volumeMounts: [{name: v, mountPath: /v}]\n"
      "    outputs:\n      artifacts:\n      - {name: report, path: /r}\n"
      "  - name: b\n    resource: {action: create}\n",
      "  podSpecPatch: x\n  tolerations: [{key: a}]\n");
  const lines expected{"w.yaml:6: spec.podSpecPatch: is not supported: steps do not run in pods",
                       "w.yaml:16: spec.templates[1].container.volumeMounts: volumes are not supported: the command "
                       "uses the worker's file system",
                       "w.yaml:19: spec.templates[1].outputs.artifacts[0]: the artifact 'report': the command must "
                       "name /r, because the file is moved into the step's folder",
                       "w.yaml:21: spec.templates[2].resource: resource templates are not supported: call kubectl in a "
                       "container template"};
  CHECK(refusal_of(text) == expected[0] + "\n" + expected[1] + "\n" + expected[2] + "\n" + expected[3]);

  lines left_out;
  const packed_plan plan = read(text, {true, &left_out});
  CHECK(left_out == expected);
  CHECK(outline(plan) == lines{"a:", "b: a"});
  CHECK(step_named(plan, "b").task().type().empty());
}

TEST_CASE("a step whose condition cannot be said does not run") {
  lines left_out;
  const packed_plan plan =
      read(workflow("  - name: main\n    steps: [[{name: a, template: echo, when: '{{workflow.namespace}} == x'}]]\n" +
                    echo),
           {true, &left_out});
  CHECK(step_named(plan, "a").condition() == "false");
  CHECK(left_out == lines{"w.yaml:8: spec.templates[0].steps[0][0].when: {{workflow.namespace}}: this variable is not "
                          "supported; the step is skipped"});
}

TEST_CASE("at most 50 findings are shown") {
  std::string arguments;
  for (int i = 0; i < 60; ++i) arguments += "      - '{{pod.name}}'\n";
  const std::string message =
      refusal_of(workflow("  - name: main\n    container:\n      command: [echo]\n      args:\n" + arguments));
  CHECK(std::count(message.begin(), message.end(), '\n') == 50);
  CHECK(message.ends_with("\nand 10 more"));
}

TEST_CASE("templates that use themselves, and loops that only a running plan knows, are told") {
  CHECK(refusal_of(workflow("  - name: main\n    steps: [[{name: a, template: main}]]\n")) ==
        "w.yaml:7: spec.templates[0]: recursive templates are not supported; use 'repeat' to repeat a single step");
  CHECK(refusal_of(workflow("  - name: main\n    steps:\n    - - {name: a, template: echo}\n"
                            "    - - {name: b, template: inner, withParam: '{{steps.a.outputs.result}}'}\n"
                            "  - name: inner\n    suspend: {}\n" +
                            echo)) ==
        "w.yaml:10: spec.templates[0].steps[1][0].withParam: items that are computed at run time are not supported for "
        "this kind of template");
}

TEST_CASE("mistakes are refused with their lines, also when parts may be left out") {
  const auto refused = [](const std::string& text) { return refusal_of(text, {true}); };
  CHECK(refused("kind: Job\nspec: {}\n") ==
        "w.yaml:1: kind: must be Workflow, WorkflowTemplate, ClusterWorkflowTemplate or CronWorkflow, not 'Job'");
  CHECK(refused("steps: []\n") == "w.yaml:1: kind: is missing");
  CHECK(refused("kind: Workflow\n") == "w.yaml:1: spec: is missing");
  CHECK(refused("kind: Workflow\nspec: {templates: []}\n") == "w.yaml:2: spec.entrypoint: is missing");
  CHECK(refused("a: [\n") != "accepted");
  CHECK(refused(workflow("  - {name: other, container: {command: [a]}}\n")) ==
        "w.yaml:5: spec.entrypoint: there is no template 'main'");
  CHECK(refused(workflow("  - name: main\n")) ==
        "w.yaml:7: spec.templates[0]: must have one of container, script, steps, dag and suspend");
  CHECK(refused(workflow("  - name: main\n    steps: [[{name: a, template: ecko}]]\n" + echo)) ==
        "w.yaml:8: spec.templates[0].steps[0][0].template: there is no template 'ecko'; did you mean 'echo'?");
  CHECK(refused(workflow("  - name: main\n    steps: 5\n")) ==
        "w.yaml:8: spec.templates[0].steps: must be a list, not '5'");
  CHECK(
      refused(workflow("  - {name: main, container: {command: [a]}}\n  - {name: main, container: {command: [a]}}\n")) ==
      "w.yaml:8: spec.templates[1].name: there is another template 'main'");
  CHECK(refused(workflow("  - {name: main, suspend: {duration: soon}}\n")) ==
        "w.yaml:7: spec.templates[0].suspend.duration: must be a duration such as 30, 30s or 1h30m, not 'soon'");
}

TEST_CASE("tasks that wait for each other, or for none that there is, are refused") {
  const auto refused = [](const std::string& tasks) {
    return refusal_of(workflow("  - name: main\n    dag:\n      tasks:\n" + tasks + echo));
  };
  CHECK(refused("      - {name: a, template: echo, depends: b}\n      - {name: b, template: echo, depends: a}\n") ==
        "w.yaml:10: spec.templates[0].dag.tasks[0]: the task 'a' can never start: its dependencies form a cycle");
  CHECK(refused("      - {name: fetch, template: echo}\n      - {name: b, template: echo, depends: fetsh}\n") ==
        "w.yaml:11: spec.templates[0].dag.tasks[1].depends: there is no task 'fetsh'; did you mean 'fetch'?");
  CHECK(refused("      - {name: a, template: echo}\n      - {name: b, template: echo, depends: a.Fine}\n") ==
        "w.yaml:11: spec.templates[0].dag.tasks[1].depends: 'Fine' is not a task result; the results are Succeeded, "
        "Failed, Errored, Skipped, Omitted, Daemoned, AnySucceeded and AllFailed");
  CHECK(refused("      - {name: a, template: echo}\n      - {name: b, template: echo, depends: a &&}\n") ==
        "w.yaml:11: spec.templates[0].dag.tasks[1].depends: must be task names such as A or A.Failed, combined with && "
        "|| ! ( ); cannot parse ''");
}

TEST_CASE("what the rules of plans refuse has the line of the template") {
  CHECK(refusal_of(workflow("  - name: main\n    dag:\n      tasks:\n      - {name: a, template: echo}\n"
                            "      - {name: b, template: echo, when: '{{tasks.a.outputs.result}} == x'}\n" +
                            echo)) ==
        "w.yaml:12: spec.templates[1]: as the step 'b': condition: column 1: the step refers to 'a' but does not "
        "depend on it: add it to needs");
}
