#include "client/markers/marker_resolver.hpp"

#include <string>

#include <catch2/catch.hpp>

#include "tests/client/worker_script.hpp"

using namespace hive;

namespace {

v1::TaskAssignment marked(const std::string& payload) {
  v1::TaskAssignment assignment = test::worker_script::assignment_of(1, 1);
  assignment.mutable_spec()->set_payload(payload);
  list_markers(payload, assignment);
  return assignment;
}

v1::StepInput step_result(const std::string& step, const std::string& payload, const char* type = "application/json") {
  v1::StepInput input;
  input.set_step_name(step);
  input.mutable_result()->set_payload(payload);
  input.mutable_result()->set_content_type(type);
  return input;
}

v1::StepInput item_lines(const std::string& step, const std::string& lines) {
  v1::StepInput input = step_result(step, lines, "text/plain");
  input.set_is_array(true);
  return input;
}

/// The resolved payload, or the error's message.
std::string resolved_with(const std::string& payload, const v1::StepInput& input, std::size_t bytes_max = 1'000) {
  v1::TaskAssignment assignment = marked(payload);
  *assignment.add_inputs() = input;
  const auto next = marker_resolver{assignment, bytes_max}.start();
  if (!next) return next.failure().message;
  REQUIRE_FALSE(next->has_value());
  return assignment.spec().payload();
}

std::string part_of(const std::string& value, const std::string& path) {
  return resolved_with(R"({"hive_result_of":"a","path":)" + path + "}", step_result("a", value));
}

}  // namespace

TEST_CASE("a marker's value keeps its text, and is not searched for markers") {
  const std::string value = R"({"z":1.10,"a":123456789012345678901234567890,"m":{"hive_result_of":"a"}})";
  CHECK(resolved_with(R"([{"hive_result_of":"a"}, 1])", step_result("a", value)) == "[" + value + ", 1]");
}

TEST_CASE("a marker stays if the task has no such need or item") {
  const std::string payload = R"([{"hive_result_of":"other"},{"hive_item":true}])";
  CHECK(resolved_with(payload, step_result("a", "1")) == payload);
}

TEST_CASE("a marker's path selects a part, or names what is missing") {
  const std::string value = R"({"a\u00e9": [1, {"b": []}, "x"], "7": null})";
  CHECK(part_of(value, R"(["aé", 1, "b"])") == "[]");
  CHECK(part_of(value, R"(["aé", -1])") == R"("x")");
  CHECK(part_of(value, "[7]") == "null");
  CHECK(part_of(value, R"(["aé", 3])") == R"(the result of the step 'a' has no ["aé"][3])");
  CHECK(part_of(value, R"(["aé", -4])") == R"(the result of the step 'a' has no ["aé"][-4])");
  CHECK(part_of(value, R"(["aé", "0"])") == R"(the result of the step 'a' has no ["aé"]["0"])");
  CHECK(part_of("", "[0]") == "the result of the step 'a' has no [0]");
}

TEST_CASE("a result that is not JSON is a string, base64, or the whole payload") {
  const std::string inside = R"([{"hive_result_of":"a"}])";
  CHECK(resolved_with(inside, step_result("a", "12\n", "text/plain")) == R"(["12\n"])");
  CHECK(resolved_with(inside, step_result("a", "\xff", "image/png")) == R"([{"base64":"/w=="}])");
  CHECK(resolved_with(inside, step_result("a", "", "")) == "[null]");
  CHECK(resolved_with(R"({"hive_result_of":"a"})", step_result("a", "\xff", "image/png")) == "\xff");
}

TEST_CASE("an array's values are those of its completed items") {
  const std::string lines = R"({"exit_code":null,"json":{"a":2,"b":1},"output":"{\"b\":1,\"a\":2}","state":"completed"}
{"exit_code":null,"json":1,"output":"1","state":"failed"}
null
{"exit_code":null,"json":null,"output":"123456789012345678901234567890","state":"completed"}
{"exit_code":0,"json":null,"output":"123e456","state":"completed"}
{"exit_code":null,"json":null,"output":null,"state":"completed"}
)";
  CHECK(resolved_with(R"({"hive_values_of":"a"})", item_lines("a", lines)) ==
        R"([{"b":1,"a":2},null,null,123456789012345678901234567890,"123e456",null])");
  CHECK(resolved_with(R"({"hive_values_of":"a"})", item_lines("a", "")) == "[]");
  CHECK(resolved_with(R"({"hive_result_of":"a","path":[1,"state"]})", item_lines("a", lines)) == R"("failed")");
}

TEST_CASE("an item whose output cannot be read fails only the markers that select it") {
  const v1::StepInput lines = item_lines("a", R"({"exit_code":0,"json":1,"output":"1","state":"completed"}
{"exit_code":0,"json":null,"output":null,"output_error":"the reason","state":"completed"}
{"exit_code":0,"json":null,"output":null,"state":"completed"}
{"exit_code":1,"json":null,"output":null,"state":"failed"}
)");
  const auto selected = [&](const std::string& path) {
    return resolved_with(R"({"hive_values_of":"a","path":)" + path + "}", lines);
  };
  CHECK(selected("[]") == "the step 'a' cannot pass its results: the reason");
  CHECK(selected("[-3]") == "the step 'a' cannot pass its results: the reason");
  CHECK_THAT(selected("[2]"), Catch::Contains("item 2 was truncated or stored as base64"));
  CHECK(selected("[0]") == "1");
  CHECK(selected("[3]") == "null");
  CHECK(selected("[-5]") == "the result of the step 'a' has no [-5]");
  CHECK(resolved_with(R"({"hive_result_of":"a","path":[1,"state"]})", lines) == R"("completed")");
}

TEST_CASE("a resolved payload has limits on its size and depth") {
  const std::string twice = R"([{"hive_result_of":"a"},{"hive_result_of":"a"}])";
  const v1::StepInput hundred = step_result("a", std::string(100, '1'));
  CHECK(resolved_with(twice, hundred, 203).size() == 203);
  CHECK_THAT(resolved_with(twice, hundred, 202), Catch::Contains("exceeds 202 bytes"));
  const std::string deep = std::string(200, '[') + std::string(200, ']');
  CHECK_THAT(resolved_with(twice, step_result("a", deep)), Catch::Contains("nested more than 200 levels"));
}

TEST_CASE("only inputs that markers name are fetched, also omitted ones and arrays in pieces") {
  v1::TaskAssignment assignment = marked(R"([{"hive_values_of":"array"},{"hive_result_of":"last"}])");
  for (const char* name : {"unused", "array", "unused too"}) {
    v1::StepInput& input = *assignment.add_inputs();
    input.set_step_name(name);
    input.set_is_truncated(true);
  }
  assignment.set_inputs_omitted(3);
  marker_resolver resolver{assignment};
  const auto describe = [](const marker_resolver::progress& next) -> std::string {
    if (!next || !*next) return next ? "done" : next.failure().message;
    return std::to_string((*next)->first()) + "." + std::to_string((*next)->first_item()) + "+" +
           std::to_string((*next)->limit());
  };
  const auto answer = [&](const v1::StepInput& input, std::uint32_t next_item) {
    v1::GetStepInputsResponse page;
    *page.add_inputs() = input;
    page.set_next_item(next_item);
    return describe(resolver.take_page(page));
  };
  CHECK(describe(resolver.start()) == "1.0+1");
  CHECK(answer(item_lines("array", R"({"json":1,"output":"1","state":"completed"})"), 1) == "1.1+1");
  CHECK(answer(item_lines("array", "null\n"), 0) == "3.0+3");
  CHECK(answer(item_lines("another array", "null\n"), 1) == "4.0+2");
  CHECK(answer(step_result("last", "2"), 0) == "done");
  CHECK(assignment.spec().payload() == "[[1,null],2]");
}

TEST_CASE("a worker's handler gets a marker's value, unless the worker keeps markers") {
  using namespace test::worker_script;
  const bool keeps_markers = GENERATE(false, true);
  test::fake_node node;
  worker_options options = options_for(node);
  options.keeps_markers = keeps_markers;
  worker subject{options};
  subject.on("echo", [](task_context& task) { return task.payload(); });
  REQUIRE(subject.start());
  REQUIRE(subject.wait_active(std::chrono::seconds{20}));
  const std::string payload = R"([{"hive_result_of":"a"}])";
  v1::TaskAssignment assignment = marked(payload);
  *assignment.add_inputs() = step_result("a", "7");
  node.assign(assignment);
  REQUIRE(wait_report(node, 1, v1::TaskReport::kCompleted));
  const std::lock_guard lock(node.script().mutex);
  CHECK(find_report(node.script(), 1, v1::TaskReport::kCompleted)->completed().result() ==
        (keeps_markers ? payload : "[7]"));
}

TEST_CASE("a task of a C++ handler fails if it takes the omitted result of a sub-plan") {
  using namespace test::worker_script;
  test::fake_node node;
  worker subject{options_for(node)};
  subject.on("echo", [](task_context& task) { return task.payload(); });
  REQUIRE(subject.start());
  REQUIRE(subject.wait_active(std::chrono::seconds{20}));
  v1::TaskAssignment assignment = marked(R"([{"hive_result_of":"a"}])");
  *assignment.add_inputs() = step_result("a", "null", "application/vnd.hive.omitted+json");
  node.assign(assignment);
  REQUIRE(wait_report(node, 1, v1::TaskReport::kFailed));
  const std::lock_guard lock(node.script().mutex);
  CHECK_THAT(find_report(node.script(), 1, v1::TaskReport::kFailed)->failed().message(),
             Catch::StartsWith("the result of the step 'a' is missing"));
}
