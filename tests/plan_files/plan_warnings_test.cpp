#include "plan_files/plan_warnings.hpp"

#include <catch2/catch.hpp>

#include "plan_files/plan_files.hpp"

using namespace hive;

namespace {

/// Of a plan with so many steps that say this.
std::vector<std::string> warnings_of(const std::string& step, int count = 1) {
  std::string text =
      "params: {text: x, count: 1, share: 0.5, side: {enum: [a, b], default: a}}\nsteps:\n- {name: a, run: a}\n- "
      "{name: maybe, if: 'true'}\n";
  for (int i = 0; i < count; ++i) text += "- {name: s" + std::to_string(i) + ", " + step + "}\n";
  const auto plan = plan_files::read_plan(text, "plan.yaml");
  if (!plan) FAIL(plan.failure().message);
  return plan_files::find_warnings(*plan);
}

}  // namespace

TEST_CASE("a text of others that can become code, and a step behind conditions alone, are warned of") {
  const std::string step =
      GENERATE("run: 'eval x ${{ params.text }}'", "needs: a, run: 'ssh h ${{ quote(steps.a.json.state) }}'",
               "run: '${{ params.text }} x'", "argv: [python3, -c, 'x ${{ params.text }}']",
               "script: 'x ${{ params.text }}', interpreter: [python3]",
               R"(script: "#!/usr/bin/env perl\nx ${{ params.text }}")",
               "needs: a, foreach: '${{ steps.a.json }}', run: 'eval ${{ item }}'", "needs: maybe");
  CAPTURE(step);
  CHECK(warnings_of(step).size() == 1);
}

TEST_CASE("what cannot hold commands, is escaped, or is not run as code is not warned of") {
  const std::string step = GENERATE(
      "run: 'x ${{ quote(params.text) }} ${{ params.count }} ${{ size(params.text) }}'",
      "needs: a, run: 'x ${{ steps.a.state }} ${{ steps.a.exit_code }}'",
      R"(run: "x ${{ params.text == 'a' ? 'b' : 'c' }}")",
      R"(run: "x ${{ params.text.split(',').map(w, quote(w)).join(' ') }}")", "argv: [x, '${{ params.text }}']",
      "run: x, env: {A: '${{ params.text }}'}", "run: 'x ${{ params.text }}'", "run: 'eval ${{ raw(params.text) }}'",
      "foreach: [a, b], run: 'eval ${{ item }}'",
      "run: 'eval ${{ params.share }} ${{ params.side }} ${{ has(params.text) }}'",
      R"x(run: 'x "a" "$(y ${{ quote(params.text) }})"')x", "needs: [a, maybe]", "needs: maybe, when: completed");
  CAPTURE(step);
  CHECK(warnings_of(step).empty());
}

TEST_CASE("a step that waits for a failure of nothing is warned of") {
  CHECK_THAT(warnings_of("when: failed").at(0), Catch::Contains("never runs"));
  CHECK(warnings_of("when: failed, needs: a").empty());
  const auto plan = plan_files::read_plan("steps: [{name: a}]\nfinally: [{name: page, when: failed}]", "plan.yaml");
  REQUIRE(plan);
  CHECK_THAT(plan_files::find_warnings(*plan).at(0), Catch::Contains("if: plan.state == 'failed'"));
}

TEST_CASE("a step that runs although the approval before it was skipped is warned of") {
  const auto plan = plan_files::read_plan(
      "params: {x: true}\nsteps:\n- {name: build, run: a}\n- {name: ask, if: params.x, wait: {approval: true}}\n"
      "- {name: ship, needs: [build, ask], run: a}",
      "plan.yaml");
  REQUIRE(plan);
  CHECK_THAT(plan_files::find_warnings(*plan).at(0), Catch::StartsWith("step ship: it also runs if the approval ask"));
}

TEST_CASE("ten warnings are told, and that there are more") {
  const auto told = warnings_of("needs: maybe", 100);
  REQUIRE(told.size() == 11);
  CHECK(told.back() == "further warnings are not shown");
}
