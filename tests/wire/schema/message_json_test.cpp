#include "wire/schema/message_json.hpp"

#include <memory>
#include <set>
#include <string>

#include <catch2/catch.hpp>

#include "hive/v1/api.pb.h"
#include "wire/schema/operations.hpp"

using namespace hive;
using google::protobuf::FieldDescriptor;
using google::protobuf::Message;
using google::protobuf::MessageFactory;
using nlohmann::ordered_json;

namespace {

void fill(Message& message, const std::string& text, int depth);

/// Sets a field, or adds an item to it.
void add_value(Message& message, const FieldDescriptor* field, const std::string& text, int depth) {
  using reflection = google::protobuf::Reflection;
  const reflection& how = *message.GetReflection();
  const auto put = [&](auto set, auto add, auto value) {
    (how.*(field->is_repeated() ? add : set))(&message, field, value);
  };
  switch (field->cpp_type()) {
    case FieldDescriptor::CPPTYPE_MESSAGE:
      return fill(field->is_repeated() ? *how.AddMessage(&message, field) : *how.MutableMessage(&message, field), text,
                  depth - 1);
    case FieldDescriptor::CPPTYPE_STRING:
      return field->is_repeated() ? how.AddString(&message, field, text) : how.SetString(&message, field, text);
    case FieldDescriptor::CPPTYPE_ENUM:
      return put(&reflection::SetEnumValue, &reflection::AddEnumValue, 1);
    case FieldDescriptor::CPPTYPE_BOOL:
      return put(&reflection::SetBool, &reflection::AddBool, true);
    case FieldDescriptor::CPPTYPE_UINT64:
      return put(&reflection::SetUInt64, &reflection::AddUInt64, UINT64_MAX);
    case FieldDescriptor::CPPTYPE_UINT32:
      return put(&reflection::SetUInt32, &reflection::AddUInt32, 1U);
    case FieldDescriptor::CPPTYPE_INT64:
      return put(&reflection::SetInt64, &reflection::AddInt64, INT64_MIN);
    case FieldDescriptor::CPPTYPE_INT32:
      return put(&reflection::SetInt32, &reflection::AddInt32, INT32_MIN);
    default:
      return put(&reflection::SetDouble, &reflection::AddDouble, 0.1);
  }
}

/// Sets every field down to `depth`. Lists get two items.
void fill(Message& message, const std::string& text, int depth) {
  for (int i = 0; depth > 0 && i < message.GetDescriptor()->field_count(); ++i) {
    const FieldDescriptor* const field = message.GetDescriptor()->field(i);
    add_value(message, field, text, depth);
    if (field->is_repeated()) add_value(message, field, text, depth);
  }
}

void add_with_imports(const google::protobuf::FileDescriptor& file,
                      std::set<const google::protobuf::FileDescriptor*>& files) {
  if (file.package() != "hive.v1" || !files.insert(&file).second) return;
  for (int i = 0; i < file.dependency_count(); ++i) add_with_imports(*file.dependency(i), files);
}

}  // namespace

TEST_CASE("a task in JSON has text ids, ISO times, words for states and nested payloads") {
  v1::Task task;
  task.set_id(516);
  task.mutable_spec()->set_type("t");
  task.mutable_spec()->set_payload(R"({"a":[1]})");
  task.mutable_spec()->set_content_type("application/json");
  auto* label = task.mutable_spec()->add_labels();
  label->set_key("k");
  label->set_value("v");
  task.mutable_status()->set_state(v1::TASK_STATE_RUNNING);
  task.mutable_status()->set_worker_id(1);
  task.mutable_status()->set_created_unix_ms(1'700'000'000'123);
  const ordered_json root = schema::to_json(task);
  CHECK(root["id"] == "task-00000000000g4");
  CHECK(schema::json_text(root["spec"]["payload"]) == R"({"a":[1]})");
  CHECK(root["spec"]["labels"] == ordered_json::parse(R"({"k":"v"})"));
  CHECK(root["status"]["state"] == "running");
  CHECK(root["status"]["worker_id"] == "worker-0000000000001");
  CHECK(root["status"]["created_at"] == "2023-11-14T22:13:20.123Z");
  CHECK_FALSE(root["status"].contains("started_at"));
  CHECK_FALSE(root["spec"].contains("plan_id"));
}

TEST_CASE("bytes that are neither JSON nor text are base64") {
  v1::TaskResult result;
  result.set_payload("\xFF\xFE");
  CHECK(schema::to_json(result)["payload"]["base64"] == "//4=");
  result.set_payload("no json");
  CHECK(schema::to_json(result)["payload"] == "no json");
}

TEST_CASE("counts by state become an object of words") {
  v1::TypeCounts counts;
  for (std::uint64_t i = 0; i < 4; ++i) counts.add_by_state(i);
  CHECK(schema::to_json(counts)["by_state"] == ordered_json::parse(R"({"scheduled":1,"blocked":2,"queued":3})"));
}

TEST_CASE("the text of a message is that of its JSON, lists of numbers included") {
  v1::GetPlanStatusResponse plan;
  plan.mutable_plan()->set_id(0x800000000001);
  plan.mutable_plan()->mutable_spec()->set_name("\"nightly\"\n");
  for (const std::uint64_t time : {std::uint64_t{0}, std::uint64_t{17}, UINT64_MAX})
    plan.mutable_columns()->add_started(time);
  for (const std::uint32_t need : {0U, UINT32_MAX}) plan.mutable_columns()->add_needs(need);
  plan.mutable_columns()->add_worker_ids(0x800000000002);
  v1::TypeCounts status;
  for (const std::uint64_t count : {1U, 2U, 3U}) status.add_by_state(count);
  for (const google::protobuf::Message* message :
       {static_cast<google::protobuf::Message*>(&plan), static_cast<google::protobuf::Message*>(&status)}) {
    CHECK(schema::to_json_text(*message) == schema::json_text(schema::to_json(*message)));
  }
  CHECK(schema::to_json_text(plan).find(R"("started":[0,17,18446744073709551615])") != std::string::npos);
  CHECK(schema::to_json_text(v1::Label{}) == schema::json_text(schema::to_json(v1::Label{})));
}

TEST_CASE("JSON that is nested too deep for its writers stays text") {
  v1::TaskResult result;
  result.set_payload(std::string(100'000, '[') + std::string(100'000, ']'));
  CHECK(schema::to_json(result)["payload"].is_string());
  CHECK(schema::to_json(result).dump().size() > 200'000);
}

TEST_CASE("what people publish with an event is nested if it is an object, and a log is text whatever it holds") {
  v1::TaskEvent event;
  event.set_data(R"({"a":1})");
  CHECK(schema::json_text(schema::to_json(event)["data"]) == R"({"a":1})");
  event.set_data("42");
  CHECK(schema::to_json(event)["data"] == "42");
  v1::TaskLogChunk chunk;
  chunk.set_data(R"({"a":1})");
  CHECK(schema::to_json(chunk)["data"] == R"({"a":1})");
}

TEST_CASE("stored JSON is printed on one line, or indented, with its numbers as they were written") {
  v1::TaskResult result;
  result.set_payload("\xEF\xBB\xBF{\r\n \"n\": 18446744073709551617, \"e\": [], \"l\": [1.10, {}]\n}\n");
  const ordered_json tree{{"result", schema::to_json(result)["payload"]}, {"text", "a\n\xFF"}, {"n", -1}};
  CHECK(schema::json_text(tree) == R"({"result":{"n":18446744073709551617,"e":[],"l":[1.10,{}]},"text":"a\n)"
                                   "\xEF\xBF\xBD"
                                   R"(","n":-1})");
  CHECK(schema::indented_json_text(tree["result"]) == R"({
  "n": 18446744073709551617,
  "e": [],
  "l": [
    1.10,
    {}
  ]
})");
}

TEST_CASE("a tree without raw leaves is printed as nlohmann prints it") {
  const auto tree = ordered_json::parse(R"({"a":[1,-2,2.5,null,true,{"b":{},"c":[[]]}],"\"\u0001":"\u00e4\t"})");
  CHECK(schema::json_text(tree) == tree.dump());
  CHECK(schema::indented_json_text(tree) == tree.dump(2));
}

TEST_CASE("the text and the tree agree for every message type, empty and filled") {
  std::size_t types = 0;
  const auto compare = [&](const google::protobuf::Descriptor& type) {
    INFO(type.full_name());
    const std::unique_ptr<Message> message(MessageFactory::generated_factory()->GetPrototype(&type)->New());
    CHECK(schema::to_json_text(*message) == schema::json_text(schema::to_json(*message)));
    for (const std::string text : {R"({"a": [1.10]})", "a\"\n\xFF"}) {
      message->Clear();
      fill(*message, text, 2);
      CHECK(schema::to_json_text(*message) == schema::json_text(schema::to_json(*message)));
    }
    ++types;
  };
  std::set<const google::protobuf::FileDescriptor*> files;
  for (const auto& operation : schema::operations()) add_with_imports(*operation.request->file(), files);
  for (const auto* file : files) {
    for (int i = 0; i < file->message_type_count(); ++i) compare(*file->message_type(i));
  }
  CHECK(types > 200);
}
