#include <google/protobuf/util/message_differencer.h>
#include <catch2/catch.hpp>

#include "hive/v1/api.pb.h"
#include "wire/schema/json_reader.hpp"
#include "wire/schema/message_json.hpp"

using namespace hive;
using google::protobuf::util::MessageDifferencer;

namespace {

template <class Message>
Message read(const char* text) {
  Message message;
  const auto done = schema::read_json(text, message);
  INFO(text << ": " << (done ? "" : to_string(done.failure())));
  REQUIRE(done.has_value());
  return message;
}

template <class Message>
error refusal(const std::string& text) {
  Message message;
  const auto done = schema::read_json(text, message);
  return done ? error{errc::none, {}, {}} : done.failure();
}

/// Everything that JSON can say of a task.
v1::Task full_task() {
  v1::Task task;
  task.set_id(516);
  task.set_step_name("build");
  auto& spec = *task.mutable_spec();
  spec.set_title("a title, \"quoted\" \xC3\xA4");
  spec.set_type("analysis");
  spec.set_payload(R"({"a":[1,null,true]})");
  spec.set_content_type("application/json");
  spec.set_priority(-5);
  spec.add_required_capabilities("gpu");
  auto& label = *spec.add_labels();
  label.set_key("team");
  label.set_value("red");
  spec.set_not_before_unix_ms(1'700'000'000'123);
  spec.mutable_retry()->set_max_attempts(4);
  spec.mutable_timeouts()->set_run_ms(5'000);
  auto& status = *task.mutable_status();
  status.set_state(v1::TASK_STATE_RUNNING);
  status.set_reason(v1::REASON_EXECUTING);
  status.set_attempt(2);
  status.set_worker_id(7);
  status.set_ran_ms(0);
  auto& result = *task.mutable_result();
  result.set_payload("\xFF\xFE\x01");
  result.set_content_type("image/png");
  return task;
}

}  // namespace

TEST_CASE("what was written is read as it was") {
  const auto task = full_task();
  v1::Task back;
  const auto read_back = schema::read_json(schema::to_json_text(task), back);
  INFO((read_back ? "" : to_string(read_back.failure())));
  REQUIRE(read_back.has_value());
  CHECK(MessageDifferencer::Equals(task, back));
}

TEST_CASE("the words of people are read") {
  const auto update = read<v1::TaskStatusUpdate>(R"({"task_id": "task-00000000000g4", "state": "cancelled"})");
  CHECK(update.task_id() == 516);
  CHECK(update.state() == v1::TASK_STATE_CANCELED);
  CHECK(read<v1::TaskStatusUpdate>(R"({"state": "Failed"})").state() == v1::TASK_STATE_FAILED);
  CHECK(read<v1::TaskStatusUpdate>(R"({"state": "CANCELLED"})").state() == v1::TASK_STATE_CANCELED);
  CHECK(read<v1::CancelTasksRequest>(R"({"task_ids": [516, "task-00000000000g4"]})").task_ids_size() == 2);
  CHECK(read<v1::ControlPlanRequest>(R"({"action": "pause"})").action() == 1);
  CHECK(read<v1::TaskSpec>(R"({"title": null, "type": "t"})").type() == "t");
}

TEST_CASE("what is given is known to be given") {
  CHECK(read<v1::TaskStatusUpdate>(R"({"result": null})").has_result());
  CHECK(read<v1::TaskStatusUpdate>(R"({"progress_ppm": 0})").has_progress());
  CHECK_FALSE(read<v1::TaskStatusUpdate>(R"({"progress_ppm": 0, "has_progress": false})").has_progress());
  CHECK_FALSE(read<v1::TaskStatusUpdate>(R"({"message": "x"})").has_result());
}

TEST_CASE("a payload is JSON unless its content type says otherwise, wherever that stands") {
  CHECK(read<v1::TaskSpec>(R"({"payload": "text"})").payload() == "\"text\"");
  CHECK(read<v1::TaskSpec>(R"({"payload": null})").payload() == "null");
  CHECK(read<v1::TaskSpec>(R"({"payload": "text", "content_type": "text/plain"})").payload() == "text");
  CHECK(read<v1::TaskSpec>(R"({"payload": {"base64": "//4="}, "content_type": "image/png"})").payload() == "\xFF\xFE");
  CHECK(read<v1::TaskSpec>(R"({"payload": {"base64": "_-4"}, "content_type": "image/png"})").payload() == "\xFF\xEE");
  CHECK(read<v1::TaskEvent>(R"({"data": {"a": 1}})").data() == R"({"a":1})");
  CHECK(read<v1::TaskEvent>(R"({"data": "plain"})").data() == "plain");
}

TEST_CASE("what cannot be read is refused with its field") {
  struct row {
    const char* text;
    const char* field;
    const char* words;
  };
  const row rows[] = {
      {R"([])", "", "must be an object"},
      {R"("x")", "", "must be an object"},
      {R"({"titel": "x"})", "titel", "did you mean 'title'"},
      {R"({"title": 5})", "title", "must be a string, got 5"},
      {R"({"title": ["x"]})", "title", "got a list"},
      {R"({"priority": "high"})", "priority", "must be an integer"},
      {R"({"priority": 1.5})", "priority", "got 1.5"},
      {R"({"priority": 3000000000})", "priority", "from -2147483648 to 2147483647"},
      {R"({"labels": ["a"]})", "labels", "must be an object with string values"},
      {R"({"labels": {"a": 1}})", "labels.a", "must be a string"},
      {R"({"required_capabilities": "gpu"})", "required_capabilities", "must be a list"},
      {R"({"required_capabilities": ["gpu", 1]})", "required_capabilities[1]", "must be a string"},
      {R"({"retry": {"max_attempts": -1}})", "retry.max_attempts", "from 0 to 4294967295"},
      {R"({"retry": {"attempts": 1}})", "retry.attempts", "unknown field"},
      {R"({"retry": 3})", "retry", "must be an object"},
      {R"({"not_before_at": "tomorrow"})", "not_before_at", "must be a time such as"},
      {R"({"not_before_unix_ms": 5})", "not_before_unix_ms", "unknown field"},
      {R"({"plan_id": "task-xyz"})", "plan_id", "is not an id"},
      {R"({"payload": {"a": 1}, "content_type": "text/plain"})", "payload", "must be a string or"},
      {R"({"payload": {"base64": "%"}, "content_type": "image/png"})", "payload", "is not base64"},
      {R"({"payload": {"base64": "A"}, "content_type": "image/png"})", "payload", "is not base64"},
      {R"({"title": "a", "title": "b"})", "title", "is given more than once"},
      {R"({"payload": 1, "payload": 1})", "payload", "is given more than once"},
      {R"({"retry": {"max_attempts": null, "max_attempts": 1}})", "retry.max_attempts", "is given more than once"},
      {R"({"labels": {"a": "1", "a": "2"}})", "labels.a", "is given more than once"},
      {R"({"labels": {"a": {}}})", "labels.a", "must be a string, got an object"},
      {R"({"limits": [{}, []]})", "limits[1]", "must be an object, got a list"},
      {R"({"delay_ms": 1e999})", "delay_ms", "the number is out of range"},
      {R"({"delay_ms": 9007199254740993.0})", "delay_ms", "must be an integer"},
      {R"({"payload": [1,]})", "payload", "expected a value at line 1, column 16"},
      {R"({"payload" 1})", "payload", "expected ':' at line 1, column 12"},
      {"{\"payload\": [1,\n2], title}", "", "at line 2, column 5"},
      {R"({"payload": 1} 2)", "", "unexpected text after the value"},
      {"", "", "expected a value"},
      {R"({"title" "a"})", "", "expected ':'"},
      {R"({"title": "a",})", "", "expected a key"},
      {R"({, "title": "a"})", "", "expected a key"},
      {R"({"title": "a" "type": "b"})", "", "expected ',' or '}'"},
      {R"({"priority": 01})", "", "expected ',' or '}'"},
      {R"({"required_capabilities": ["a",]})", "", "expected a value"},
      {R"({"required_capabilities": ["a"}})", "", "expected ',' or ']'"},
      {R"({"title": )", "", "the body is not valid JSON"},
      {"{\"title\": \"\xFF\"}", "", "the body is not valid JSON"},
  };
  for (const auto& [text, field, words] : rows) {
    INFO(text);
    const error failure = refusal<v1::TaskSpec>(text);
    CHECK(failure.code == errc::invalid_argument);
    CHECK(failure.field == field);
    CHECK_THAT(failure.message, Catch::Contains(words));
  }
}

TEST_CASE("words of an enum are listed, and the nearest one named") {
  const error failure = refusal<v1::TaskStatusUpdate>(R"({"state": "runing"})");
  CHECK(failure.field == "state");
  CHECK_THAT(failure.message, Catch::Contains("did you mean 'running'"));
}

TEST_CASE("of parts that exclude each other one is taken") {
  const error failure = refusal<v1::TaskReport>(R"({"started": {}, "completed": {}})");
  CHECK(failure.field == "completed");
  CHECK_THAT(failure.message, Catch::Contains("cannot be combined with"));
}

TEST_CASE("JSON nested without end is refused before it is read") {
  CHECK_THAT(refusal<v1::TaskSpec>("{\"payload\": " + std::string(1'000'000, '[')).message,
             Catch::Contains("nested deeper"));
  CHECK_THAT(refusal<v1::TaskSpec>(std::string(1'000'000, '[')).message, Catch::Contains("must be an object"));
}

TEST_CASE("users' JSON keeps its numbers and keys, in whatever field it stands") {
  const std::string exact = R"({"z":18446744073709551617,"a":[1.10,1E2,-0,1e400],"z":12345678901234567.89})";
  const auto spec = read<v1::TaskSpec>(
      (R"({"payload" : )" + exact + R"( , "fan_out": {"items": [)" + exact + R"(]}, "type": "t"})").c_str());
  CHECK(spec.payload() == exact);
  CHECK(spec.fan_out().items() == "[" + exact + "]");
  CHECK(spec.type() == "t");
  CHECK(read<v1::TaskEvent>((R"({"data": )" + exact + "}").c_str()).data() == exact);
  CHECK(read<v1::TaskStatusUpdate>(R"({"result":18446744073709551617})").result() == "18446744073709551617");
  CHECK_THAT(schema::to_json_text(spec), Catch::Contains(R"("payload":)" + exact));
}

TEST_CASE("emitted values are a list of users' JSON, in which null is a value") {
  const auto emit =
      read<v1::StreamEmit>(R"({"values": [ null , "a,]" , [1.10, {}], {"base64": "AA=="} ], "try_number": 2})");
  CHECK(std::vector<std::string>(emit.values().begin(), emit.values().end()) ==
        std::vector<std::string>{"null", R"("a,]")", "[1.10,{}]", R"({"base64":"AA=="})"});
  CHECK_THAT(schema::to_json_text(emit), Catch::Contains(R"("values":[null,"a,]",[1.10,{}],{"base64":"AA=="}])"));
  CHECK(read<v1::StreamEmit>(R"({"values": [ ]})").values().empty());
  CHECK(read<v1::StreamEmit>(R"({"values": null})").values().empty());
  CHECK(refusal<v1::StreamEmit>(R"({"values": "a"})").field == "values");
  std::string many = R"({"values": [0)";
  for (std::size_t i = 0; i < schema::json_all_items_max; ++i) many += ",0";
  CHECK_THAT(refusal<v1::StreamEmit>(many + "]}").message, Catch::Contains("list items"));
}

TEST_CASE("a step's error fields are JSON, whatever the content type of its value") {
  using step = v1::JournalRecord::Step;
  const auto failed = read<step>(R"({"content_type": "text/plain", "error_fields": {"args": [1]}})");
  CHECK_THAT(schema::to_json_text(failed), Catch::Contains(R"("error_fields":{"args":[1]})"));
  CHECK(read<step>(R"({"error_fields": null})").error_fields().empty());
}

TEST_CASE("an integer field takes a whole number with a fraction or an exponent") {
  CHECK(read<v1::TaskSpec>(R"({"priority": -2.0})").priority() == -2);
  CHECK(read<v1::TaskSpec>(R"({"delay_ms": 1e3})").delay_ms() == 1'000);
}

TEST_CASE("the bounds of a parameter are read and written") {
  const auto parameter = read<v1::PlanParameter>(R"({"minimum": 0, "maximum": 2.5})");
  CHECK(parameter.has_minimum());
  CHECK(parameter.maximum() == 2.5);
  CHECK(schema::to_json(parameter)["maximum"] == 2.5);
}

TEST_CASE("a body may begin with a byte order mark") {
  CHECK(read<v1::TaskSpec>("\xEF\xBB\xBF{\"payload\": [1]}\r\n").payload() == "[1]");
}

TEST_CASE("a body may end with the null byte of a C string") {
  v1::TaskSpec spec;
  REQUIRE(schema::read_json(std::string(R"({"type": "a"})") + '\0', spec).has_value());
  CHECK(spec.type() == "a");
}
