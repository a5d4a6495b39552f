// An output that is stored as base64 is decoded, and one that cannot be read is an error instead of null.
#include <string>

#include <catch2/catch.hpp>

#include "base/base64.hpp"
#include "tests/plan_files/sub_plans/nested_plans.hpp"

namespace hive::core {
namespace {

struct printing_plans : nested_plans {
  /// Completes every process that is ready with this result.
  void print(const std::string& outcome) {
    for (const std::string& path : take()) complete(path, outcome);
  }

  /// The value or the error of `expression`, after the step `one` and all items of `each` have left `outcome`.
  std::string value_after(const std::string& outcome, const std::string& expression, int items = 2) {
    submit("steps:\n- {name: one, run: a}\n- {name: each, run: a, array: 1-" + std::to_string(items) +
           "}\n- {name: last, needs: [one, each], type: t, payload: \"${{ " + expression + " }}\"}");
    print(outcome);
    run();
    return at("last").state() == v1::TASK_STATE_COMPLETED ? result_of(id_of("last")) : explain(id_of("last"));
  }
};

std::string encoded_outcome(const std::string& output) {
  return R"({"exit_code":0,"stdout_base64":")" + to_base64(output) + "\"}";
}

constexpr const char* truncated_outcome = R"({"exit_code":0,"stdout":"1","stdout_truncated":true})";

}  // namespace

TEST_CASE_METHOD(printing_plans, "expressions read an output that is stored as base64") {
  CHECK(value_after(encoded_outcome("[7]\n"),
                    "[steps.one.output, steps.one.json, steps.each.results[1].output, steps.each.results[1].json]") ==
        R"(["[7]",[7],"[7]",[7]])");
}

TEST_CASE_METHOD(printing_plans, "an expression that selects a truncated output fails with the cause") {
  const std::string expression = GENERATE("steps.each.results[1].output", "steps.each.results.map(r, r['json'])",
                                          "[steps.one].map(s, s.output)", "[steps.one][0].json", "steps.one.output");
  CHECK_THAT(value_after(truncated_outcome, expression), Catch::Contains("output_bytes_max; raise that limit"));
}

TEST_CASE_METHOD(printing_plans, "an expression that selects a binary output fails with the cause") {
  CHECK_THAT(value_after(encoded_outcome("caf\xe9"), "steps.each.results[1].output"),
             Catch::Contains("the output of item 1 is not UTF-8; encode it as text"));
}

TEST_CASE_METHOD(printing_plans, "the record of an item whose output cannot be read keeps its other fields") {
  CHECK(value_after(encoded_outcome("caf\xe9"), "[steps.each.results[0], steps.each.results[0].json]") ==
        R"([{"attempt":1,"exit_code":0,"item":1,"json":null,"output":null,"output_error":"the output of item 0 is not )"
        R"(UTF-8; encode it as text, or pass the data as a file","state":"completed"},null])");
}

TEST_CASE_METHOD(printing_plans, "large decoded outputs do not fail an expression that reads only states") {
  std::string list = "[";
  for (int i = 0; i < 30'000; ++i) list += R"({"a":"b"},)";
  list.back() = ']';
  CHECK(value_after(encoded_outcome(list), "steps.each.results.all(r, r.state == 'completed')", 7) == "true");
}

TEST_CASE_METHOD(printing_plans, "the default result of a sub-plan has no null for a truncated output") {
  submit(R"(
steps:
- {name: inner, array: 1-1, plan: {steps: [{name: each, run: a, array: 1-1}]}}
- {name: last, needs: inner, type: t, payload: "${{ steps.inner.results[0].json }}"}
)");
  print(truncated_outcome);
  run();
  CHECK_THAT(explain(id_of("last")), Catch::Contains("the output of item 0 is missing: the sub-plan's outputs"));
}

}  // namespace hive::core
