// Plan files as people write and save them.
#include <string>

#include <catch2/catch.hpp>

#include "plan_files/argo.hpp"
#include "plan_files/plan_files.hpp"

namespace {

using namespace hive;

/// The first step's title and payload, or why the file is refused.
std::string first_step_of(const std::string& text) {
  const auto plan = plan_files::read_plan(text, "p.yaml");
  return plan ? plan->step(0).task().title() + plan->step(0).task().payload() : plan.failure().message;
}

}  // namespace

TEST_CASE("a value that begins with an exclamation mark is refused, because YAML would drop the mark") {
  const std::string line = GENERATE("if: ! params.dry_run", "if: !params.dry_run", "if: !(params.dry_run)",
                                    "if: !params['dry_run']", "run: ! grep -q TODO a", "run: ! [ -f a ]",
                                    "run: ! \"$x\"", "argv: [! a]", "if: ! 1 == 2", "if: ! 'params.dry_run'");
  CHECK_THAT(first_step_of("params: {dry_run: true}\nsteps:\n- name: a\n  " + line),
             Catch::StartsWith("p.yaml:4: ") && Catch::Contains("quote it"));
}

TEST_CASE("an exclamation mark before a number is YAML's tag for text, as in release 1.0.0") {
  CHECK(first_step_of("steps:\n- name: a\n  title: ! '3.10'") == "3.10");
  CHECK(first_step_of("steps:\n- name: a\n  type: t\n  payload: [! 12, 12]") == R"(["12",12])");
}

TEST_CASE("a tab may stand on an empty line, before a comment, and at the start of a script") {
  CHECK(first_step_of("steps:\n  - name: a\n\t\n \t# note\n    title: t\n") == "t");
  CHECK(first_step_of("steps:\r\n  - name: a\r\n\t\r\n    title: t\r\n") == "t");
  CHECK(first_step_of("steps:\n  - name: a\n    script: |\n      \ta\n      \t\n\t\n      \t# b\n") ==
        R"({"script":"\ta\n\t\n\n\t# b\n"})");
  CHECK(first_step_of("steps:\n  - name: a\n\t\n\ttitle: t\n") ==
        "p.yaml:4: is indented with a tab; YAML needs spaces");
}

TEST_CASE("a syntax error in pasted text names its cause") {
  CHECK_THAT(first_step_of("```yaml\nsteps: []\n```\n"), Catch::Contains("line 1 is a Markdown code fence"));
  CHECK_THAT(first_step_of("name:\xC2\xA0x\nsteps: []\n"), Catch::Contains("line 1 has a no-break space"));
  CHECK_THAT(first_step_of("// note\n{\"steps\": []}\n"), Catch::Contains("line 1 is a // comment"));
}

TEST_CASE("an empty description, title or section counts as absent") {
  CHECK(first_step_of("description:\nlabels:\ndefaults:\nfinally:\nparams:\n  p: {description: '', default: 1}\n"
                      "steps:\n- {name: a, title: , description: , env: , script: x}") == R"({"script":"x"})");
}

TEST_CASE("JSON with a byte order mark and a surrogate pair is read, as a plan and as an Argo workflow") {
  const std::string mark = "\xEF\xBB\xBF";
  CHECK(first_step_of(mark + R"({"steps": [{"name": "a", "title": "\ud83d\ude00"}]})") == "\xF0\x9F\x98\x80");
  const auto plan = plan_files::read_argo(mark + R"({"kind": "Workflow", "spec": {"entrypoint": "a", "templates": [
      {"name": "a", "container": {"command": ["\ud83d\ude00"]}}]}})",
                                          "w.json", {});
  REQUIRE(plan);
  CHECK(plan->step(0).task().payload() == "{\"argv\":[\"\xF0\x9F\x98\x80\"]}");
}

TEST_CASE("the numbers of a payload keep their digits") {
  CHECK(first_step_of(
            R"({"steps": [{"name": "a", "type": "t", "payload": [12345678901234567890123, 1.10, 1E400, -0]}]})") ==
        "[12345678901234567890123,1.10,1E400,-0]");
  CHECK(first_step_of("steps: [{name: a, type: t, payload: [+5, .50, -.5, 5., 007]}]") == R"([5,0.50,-0.5,5.0,"007"])");
}

TEST_CASE("a written-out matrix that is too large to expand is refused with its line") {
  const std::string lists =
      "x-n: &n [1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20]\nsteps:\n- name: m\n  type: t\n";
  CHECK(first_step_of(lists + "  foreach: {a: *n, b: *n, c: *n}").empty());
  CHECK_THAT(
      first_step_of(lists + "  foreach: {a: *n, b: *n, c: *n, d: *n}"),
      Catch::StartsWith("p.yaml:5: steps[0].foreach: the matrix of 20 x 20 x 20 x 20 combinations is too large"));
}

TEST_CASE("a step can set the remaining fields of its task") {
  const auto plan = plan_files::read_plan(
      "steps: [{name: a, type: t, title: '${{ plan.name }}', description: d, stage: s, annotations: {k: v}, delay: "
      "1m30s,"
      " start_at: 2027-01-01, content_type: text/csv, payload: 'a,b'}]",
      "p.yaml");
  REQUIRE(plan);
  const v1::TaskSpec task = plan->step(0).task();
  CHECK(task.description() + task.stage() + task.annotations(0).value() + task.content_type() + task.payload() ==
        "dsvtext/csva,b");
  CHECK(task.delay_ms() == 90'000);
  CHECK(task.not_before_unix_ms() == 1'798'761'600'000);
}
