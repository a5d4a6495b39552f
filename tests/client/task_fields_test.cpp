// The code that must know every field of a task keeps up with the schema.
#include <catch2/catch.hpp>
#include <string>

#include <google/protobuf/descriptor.h>

#include "client/calls/call_batchers.hpp"
#include "client/calls/newer_fields.hpp"
#include "client/calls/text_rules.hpp"

namespace hive {
namespace {

TEST_CASE("a text of a task that is not UTF-8 is named by its field") {
  const auto refused_field = [](void (*spoil)(v1::TaskSpec&)) {
    v1::TaskSpec spec;
    spec.set_title("Gr\xC3\xBC\xC3\x9F Gott");
    spec.set_payload("\xFF");
    REQUIRE(check_texts(spec));
    spoil(spec);
    const auto checked = check_texts(spec);
    REQUIRE_FALSE(checked);
    return checked.failure().field;
  };
  using v1::TaskSpec;
  CHECK(refused_field([](TaskSpec& spec) { spec.add_labels()->set_value("\xFF"); }) == "labels");
  CHECK(refused_field([](TaskSpec& spec) { spec.add_required_capabilities("\xFF"); }) == "required_capabilities");
  CHECK(refused_field([](TaskSpec& spec) { spec.add_limits()->set_key("\xFF"); }) == "limits[0].key");
  CHECK(refused_field([](TaskSpec& spec) { spec.mutable_fairness()->set_key("\xFF"); }) == "fairness.key");
  CHECK(refused_field([](TaskSpec& spec) { spec.set_trace_state("\xFF"); }) == "trace_state");
  CHECK(refused_field([](TaskSpec& spec) { spec.add_outputs()->set_path("\xFF"); }) == "outputs");
  CHECK(refused_field([](TaskSpec& spec) { spec.mutable_fan_out()->add_axes()->set_name("\xFF"); }) == "fan_out.axes");
}

TEST_CASE("a field of a task that some nodes lack is refused for them, and keeps its task out of a shared request") {
  const auto& type = *v1::TaskSpec::descriptor();
  const auto& reflection = *v1::TaskSpec::GetReflection();
  for (int i = 0; i < type.field_count(); ++i) {
    const auto* const field = type.field(i);
    const std::uint32_t since = field->options().GetExtension(v1::since);
    if (since <= oldest_node_level) continue;
    INFO(field->name());
    v1::TaskSpec spec;
    auto& unknown = *reflection.MutableUnknownFields(&spec);
    if (field->message_type() != nullptr) {
      unknown.AddLengthDelimited(field->number(), "");
    } else if (field->cpp_type() == google::protobuf::FieldDescriptor::CPPTYPE_STRING) {
      unknown.AddLengthDelimited(field->number(), "text");
    } else {
      unknown.AddVarint(field->number(), 1);
    }
    v1::CreateTasksRequest request;
    REQUIRE(request.add_specs()->ParseFromString(spec.SerializeAsString()));
    CHECK(check_known_at_level(request, since));
    CHECK(check_known_at_level(request, since - 1).failure().field == field->name());
    CHECK_FALSE(need_same_release(v1::TaskSpec{}, request.specs(0)));
  }
}

}  // namespace
}  // namespace hive
