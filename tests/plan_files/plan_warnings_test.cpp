#include "plan_files/plan_warnings.hpp"

#include <catch2/catch.hpp>

#include "plan_files/plan_files.hpp"

using namespace hive;

namespace {

/// A plan with so many steps that say this.
std::string plan_with(const std::string& step, int count = 1) {
  std::string text =
      "params: {text: x, count: 1, share: 0.5, side: {enum: [a, b], default: a}}\nsteps:\n- {name: a, run: a}\n- "
      "{name: maybe, if: 'true'}\n";
  for (int i = 0; i < count; ++i) text += "- {name: s" + std::to_string(i) + ", " + step + "}\n";
  return text;
}

std::vector<std::string> warnings_of(const std::string& step, int count = 1) {
  const auto plan = plan_files::read_plan(plan_with(step, count), "plan.yaml");
  if (!plan) FAIL(plan.failure().message);
  return plan_files::find_warnings(*plan);
}

std::string refusal_of(const std::string& text) {
  const auto plan = plan_files::read_plan(text, "plan.yaml");
  return plan ? "accepted" : plan.failure().message;
}

}  // namespace

TEST_CASE("a text of others that chooses the program, and a step behind conditions alone, are warned of") {
  const std::string step = GENERATE("run: '${{ params.text }} x'", "needs: maybe");
  CAPTURE(step);
  CHECK(warnings_of(step).size() == 1);
}

TEST_CASE("a value that cannot stay literal is refused, unless it is marked as code") {
  const std::string step = GENERATE(
      "run: 'eval x ${{ params.text }}'", "needs: a, run: 'ssh h ${{ quote(steps.a.json.state) }}'",
      "argv: [python3, -c, 'x ${{ params.text }}']", "script: 'x ${{ params.text }}', interpreter: [python3]",
      R"(script: "#!/usr/bin/env perl\nx ${{ params.text }}")",
      "needs: a, foreach: '${{ steps.a.json }}', run: 'eval ${{ item }}'", "foreach: [a, b], run: 'eval ${{ item }}'",
      "run: 'eval ${{ params.share }}'", R"(run: "x ${{ params.text.split(',').map(w, quote(w)).join(' ') }}")");
  CAPTURE(step);
  CHECK_THAT(refusal_of(plan_with(step)), Catch::StartsWith("plan.yaml:5: ") && Catch::Contains("raw()"));
}

TEST_CASE("what cannot hold commands, is escaped, or is not run as code is not warned of") {
  const std::string step =
      GENERATE("run: 'x ${{ quote(params.text) }} ${{ params.count }} ${{ size(params.text) }}'",
               "needs: a, run: 'x ${{ steps.a.state }} ${{ steps.a.exit_code }}'",
               R"(run: "x ${{ params.text == 'a' ? 'b' : 'c' }}")", "argv: [x, '${{ params.text }}']",
               "run: x, env: {A: '${{ params.text }}'}", "run: 'x ${{ params.text }}'",
               "run: 'eval ${{ raw(params.text) }}'", "foreach: [a, b], argv: [python3, -c, 'x ${{ item }}']",
               "argv: [python3, -c, '${{ params.share }} ${{ params.side }} ${{ has(params.text) }}']",
               R"x(run: 'x "a" "$(y ${{ quote(params.text) }})"')x", "needs: [a, maybe], when: completed",
               "needs: maybe, when: completed");
  CAPTURE(step);
  CHECK(warnings_of(step).empty());
}

TEST_CASE("a step that waits for a failure of nothing is refused") {
  CHECK_THAT(refusal_of(plan_with("when: failed")), Catch::Contains("never runs"));
  CHECK(warnings_of("when: failed, needs: a").empty());
  CHECK_THAT(refusal_of("steps: [{name: a}]\nfinally: [{name: page, when: failed}]"),
             Catch::Contains("if: plan.state == 'failed'"));
}

TEST_CASE("a step that would run although the approval before it was skipped is refused") {
  CHECK_THAT(refusal_of("params: {x: true}\nsteps:\n- {name: build, run: a}\n"
                        "- {name: ask, if: params.x, wait: {approval: true}}\n"
                        "- {name: ship, needs: [build, ask], run: a}"),
             Catch::Contains(R"(step "ship" would also run if "ask" is skipped)"));
}

TEST_CASE("ten warnings are told, and that there are more") {
  const auto told = warnings_of("needs: maybe", 100);
  REQUIRE(told.size() == 11);
  CHECK(told.back() == "further warnings are not shown");
}
