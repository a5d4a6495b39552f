// An imported workflow runs under the rules of every plan, so the importer states what Argo does by default.
#include <string>

#include <catch2/catch.hpp>

#include "core/plan_validation/plan_validator.hpp"
#include "tests/plan_files/argo_fixture.hpp"

namespace hive::test::argo {
namespace {

bool has_all_plan_flags(const v1::PlanDocument& one) {
  return one.is_strict() && one.has_guarded_steps() && one.has_hermetic_cache() && one.has_guarded_inputs();
}

/// Also checks that a node would accept the plan.
packed_plan read_valid(const std::string& text) {
  packed_plan plan = read(text);
  if (const auto checked = core::validate_plan(plan.document(), {}); !checked) FAIL(to_string(checked.failure()));
  return plan;
}

}  // namespace

TEST_CASE("Argo's code takes values as pasted text, and its shell goes on after an error") {
  // `@` stands for the parameter.
  const auto [command, expected] = GENERATE(table<std::string, std::string>({
      {"[sh, -c, 'echo @']", "set +eu +o pipefail; echo ${{ raw(params.word) }}"},
      {"[sh, -ec, 'echo @']", "set +u +o pipefail; echo ${{ raw(params.word) }}"},
      {"[bash, -euo, pipefail, -c, 'echo @']", "echo ${{ raw(params.word) }}"},
      {"[python3, -c, 'print(@)']", "print(${{ raw(params.word) }})"},
      {"[echo, 'a @']", "a ${{ params.word }}"},
  }));
  CAPTURE(command);
  const std::string filled = std::string{command}.replace(command.find('@'), 1, "{{workflow.parameters.word}}");
  const packed_plan plan = read_valid(workflow("  - name: main\n    container: {command: " + filled + "}\n",
                                               "  arguments: {parameters: [{name: word, value: hi}]}\n"));
  CHECK(has_all_plan_flags(plan.head()));
  CHECK(argv_of(plan, "main").back() == expected);
}

TEST_CASE("an Argo join says that it runs after a skipped need") {
  const packed_plan plan = read_valid(workflow(
      "  - name: main\n    dag:\n      tasks:\n      - {name: first, template: echo}\n"
      "      - {name: surely, template: echo, dependencies: [first]}\n"
      "      - {name: maybe, template: echo, dependencies: [first], when: '{{tasks.first.outputs.result}} == a'}\n"
      "      - {name: sure-join, template: echo, dependencies: [first, surely]}\n"
      "      - {name: join, template: echo, dependencies: [maybe, surely]}\n" +
      echo));
  CHECK(trigger_of(step_named(plan, "surely")).empty());
  CHECK(trigger_of(step_named(plan, "sure-join")) == " COMPLETED");
  CHECK(trigger_of(step_named(plan, "join")) == " NONE_FAILED");
}

TEST_CASE("a step behind an Argo approval that may fail says that it runs anyway") {
  const packed_plan plan =
      read_valid(workflow("  - name: main\n    steps:\n    - - {name: ask, template: ask, continueOn: {failed: true}}\n"
                          "    - - {name: then, template: echo}\n  - name: ask\n    suspend: {}\n" +
                          echo));
  CHECK(trigger_of(step_named(plan, "then")) == " COMPLETED");
}

TEST_CASE("the sub-plans of an Argo loop have the plan flags, and a failed one stops the others") {
  const packed_plan plan = read_valid(
      workflow("  - name: main\n    steps:\n    - - {name: list, template: echo}\n"
               "    - - {name: each, template: two, withParam: '{{steps.list.outputs.result}}'}\n"
               "  - name: two\n    steps:\n    - - {name: a, template: echo}\n    - - {name: b, template: echo}\n" +
               echo));
  CHECK(has_all_plan_flags(step_named(plan, "each").sub_plan().document()));
  CHECK(plan.head().failure_policy() == v1::FAILURE_POLICY_FAIL_FAST);
}

}  // namespace hive::test::argo
