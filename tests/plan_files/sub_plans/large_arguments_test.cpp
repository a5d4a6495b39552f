#include <string>

#include "core/records/argument_rows.hpp"
#include "core/records/record_reader.hpp"
#include "tests/plan_files/sub_plans/nested_plans.hpp"

using namespace hive;
using namespace hive::core;
using Catch::Contains;

namespace {

const char* const passes_large_argument = R"(
params: {text: "", n: 1}
steps:
- name: child
  params: {text: "${{ params.text }}${{ params.text }}"}
  plan:
    params: {text: ""}
    steps:
    - {name: a, type: t, payload: "${{ size(params.text) }}"}
    - {name: b, needs: a, type: t, retry: {max_attempts: 1}}
)";

std::string text_argument(std::size_t bytes) { return R"({"n":2,"text":")" + std::string(bytes, 'x') + "\"}"; }

}  // namespace

TEST_CASE_METHOD(nested_plans, "large arguments have rows of their own, last through a retry, and go with a purge") {
  submit(passes_large_argument, text_argument(100'000));
  const v1::PlanSpec spec = views::read_plan(tables.inner, plan).value();
  CHECK(spec.arguments() == R"({"n":2})");
  CHECK(whole_arguments(tables.inner, plan, spec) == text_argument(100'000));
  failing = {"child/b"};
  CHECK(run() == step_paths{"child/a", "child/b"});
  CHECK(result_of(id_of("child/a")) == "200000");
  failing.clear();
  control_other(plan, v1::ControlPlan::ACTION_RETRY);
  CHECK(run() == step_paths{"child/b"});
  const std::uint64_t child = child_of("child");
  CHECK(read_large_argument(tables.inner, child, 0).has_value());
  advance(2 * core_limits{}.retention_ms);
  CHECK_FALSE(read_large_argument(tables.inner, plan, 0).has_value());
  CHECK_FALSE(read_large_argument(tables.inner, child, 0).has_value());
}

TEST_CASE_METHOD(nested_plans, "arguments are limited to 8 MiB") {
  CHECK_THAT(refusal_of(passes_large_argument, text_argument(8U << 20U)), Contains("at most 8388608 are allowed"));
}

TEST_CASE_METHOD(nested_plans, "the records of a list must have its declared columns") {
  const std::string yaml = R"(
params: {s: {columns: {x: number, f: {type: file, optional: true}}}}
steps: [{name: a, type: t, payload: "${{ [params.s[0].x / 2.0, params.s[0].f] }}"}]
)";
  CHECK_THAT(refusal_of(yaml, R"({"s":[1]})"), Contains("must be an object"));
  CHECK_THAT(refusal_of(yaml, R"({"s":[{}]})"), Contains("is required"));
  CHECK_THAT(refusal_of(yaml, R"({"s":[{"x":"1"}]})"), Contains("must be a number"));
  CHECK_THAT(refusal_of(yaml, R"({"s":[{"x":1,"f":"a.fq"}]})"), Contains("must be a reference to an uploaded file"));
  submit(yaml, R"({"s":[{"x":3}]})");
  run();
  CHECK(result_of(id_of("a")) == "[1.5,null]");
}
