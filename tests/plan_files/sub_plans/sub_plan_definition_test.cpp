#include <string>

#include "tests/plan_files/sub_plans/nested_plans.hpp"

using namespace hive;
using namespace hive::core;
using Catch::Contains;

TEST_CASE_METHOD(nested_plans, "definitions are resolved to versions when the outermost plan is submitted") {
  define("leaf", "steps: [{name: one, type: t}]");
  define("middle", "steps: [{name: m, plan: {definition: leaf}}, {name: n, plan: {steps: [{name: own, type: t}]}}]");
  define("leaf", "steps: [{name: two, type: t}]");
  submit(R"(
steps:
- {name: first, type: t}
- {name: old, needs: first, plan: {definition: leaf, version: 1}}
- {name: new, needs: first, plan: {definition: middle}}
)");
  define("leaf", "steps: [{name: three, type: t}]");
  CHECK(run() == step_paths{"first", "new/m/two", "new/n/own", "old/one"});
}

TEST_CASE_METHOD(nested_plans, "a parameter can choose a definition, and a rerun keeps its version") {
  define("red", "steps: [{name: r, type: t}]");
  define("blue", "steps: [{name: b, type: t}]");
  submit("{params: {color: red}, steps: [{name: s, plan: {definition: '${{ params.color }}'}}]}");
  CHECK(run() == step_paths{"s/r"});
  define("red", "steps: [{name: newer, type: t}]");
  v1::RerunPlanRequest request;
  request.set_all(true);
  REQUIRE(rerun(request));
  CHECK(run() == step_paths{"s/r"});
  request.set_all(false);
  request.set_failed(true);
  request.set_arguments(R"({"color":"blue"})");
  REQUIRE(rerun(request));
  CHECK(run() == step_paths{"s/b"});
}

TEST_CASE_METHOD(nested_plans, "a missing definition, a cycle and a wrong argument are refused at submit") {
  define("ping", "steps: [{name: a, plan: {definition: pong}}]");
  define("pong", "steps: [{name: b, plan: {definition: ping}}]");
  define("sized", "{params: {size: {type: integer, required: true}}, steps: [{name: a, type: t}]}");
  const std::uint64_t before = rows();
  CHECK_THAT(refusal_of("steps: [{name: s, plan: {definition: none}}]"), Contains(R"(step "s")") && Contains("none"));
  CHECK_THAT(refusal_of("steps: [{name: s, plan: {definition: ping}}]"),
             Contains(R"(definition "ping" includes itself)"));
  CHECK_THAT(refusal_of("steps: [{name: s, plan: {definition: sized}}]"), Contains("size: is required"));
  CHECK(rows() == before);
}
