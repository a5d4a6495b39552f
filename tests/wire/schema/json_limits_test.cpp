// The limits that the JSON reader checks while it reads.
#include <catch2/catch.hpp>
#include <string>
#include <vector>

#include "hive/v1/api.pb.h"
#include "wire/schema/json_reader.hpp"

using namespace hive;

namespace {

std::string list_of(std::size_t count, const std::string& item) {
  std::string list = "[" + item;
  for (std::size_t i = 1; i < count; ++i) list += "," + item;
  return list + "]";
}

std::string outcome(const result<void>& read) {
  return read ? "accepted" : read.failure().field + ": " + read.failure().message;
}

const google::protobuf::FieldDescriptor& specs() {
  return *v1::CreateTasksRequest::descriptor()->FindFieldByName("specs");
}

}  // namespace

TEST_CASE("a list is refused at its first item too many") {
  v1::TaskSpec spec;
  CHECK(outcome(schema::read_json(R"({"limits": )" + list_of(schema::json_objects_max, "{}") + "}", spec)) ==
        "accepted");
  CHECK(spec.limits_size() == 10'000);
  CHECK(outcome(schema::read_json(R"({"limits": )" + list_of(10'001, "{}") + " never read", spec)) ==
        "limits: can have at most 10000 items");
}

TEST_CASE("a large request is validated before it is kept") {
  v1::CreateTasksRequest request;
  const std::string spec = R"({"required_capabilities": )" + list_of(400, R"("")") + "}";
  CHECK_THAT(outcome(schema::read_json_list(list_of(600, spec), request, specs(), 1'000)),
             Catch::Contains("more than 200000 list items"));
  CHECK(request.specs_size() < 20);
}

TEST_CASE("the size limit holds for each item of a batch, after white space is dropped") {
  schema::read_options options;
  options.bytes_max = 20;
  v1::CreateTasksRequest request;
  const auto read = [&](const std::string& text) {
    return outcome(schema::read_json_list(text, request, specs(), 1'000, options));
  };
  CHECK(read(list_of(5, R"({"type": "t", "payload": [1,                                  2]})")) == "accepted");
  CHECK(read(R"([{}, {"type": "0123456789", "payload": "012345678"}])") ==
        "[1].payload: is too large: a message holds at most 20 bytes");
  CHECK(read(R"([{"title": ")" + std::string(100, 'x') + R"("}])") ==
        "[0].title: has a string, number or white space longer than 20 bytes");
}

TEST_CASE("the items of a streamed list are handed over once, and are not kept") {
  std::vector<int> needs;
  schema::read_options options;
  options.streamed = {v1::PlanDocument::descriptor()->FindFieldByName("steps"), 3,
                      [&](const google::protobuf::Message& step) {
                        needs.push_back(dynamic_cast<const v1::PlanStepSpec&>(step).needs_size());
                        return result<void>{};
                      }};
  options.bytes_max = 100;  // the needs of a step may span several messages
  v1::PlanDocument plan;
  const std::string steps = R"([{"needs": ["a"]}, {"needs": )" + list_of(6'000, R"("a")") + "}, {}]";
  CHECK(outcome(schema::read_json(R"({"steps": )" + steps + R"(, "name": "p"})", plan, options)) == "accepted");
  CHECK(needs == std::vector<int>{1, 6'000, 0});
  CHECK(plan.steps().empty());
  CHECK(plan.name() == "p");
  CHECK(outcome(schema::read_json(R"({"steps": [{}, {}, {}, {}]})", plan, options)) ==
        "steps: can have at most 3 items");
}

TEST_CASE("extra members are returned as text") {
  std::string_view given;
  std::string_view unset;
  schema::read_options options;
  options.extras = {{"given", &given}, {"unset", &unset}};
  v1::TaskSpec spec;
  CHECK(outcome(schema::read_json(R"({"given": [1, 2] , "unset": null, "type": "t"})", spec, options)) == "accepted");
  CHECK(given == "[1, 2]");
  CHECK(unset.empty());
  CHECK(spec.type() == "t");
  CHECK(outcome(schema::read_json(R"({"given": 1, "given": 2})", spec, options)) == "given: is given more than once");
  CHECK(outcome(schema::read_json(R"({"retry": {"given": 1}})", spec, options)) == "retry.given: unknown field");
}
