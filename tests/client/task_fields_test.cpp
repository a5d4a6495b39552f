// The code that must know every field of a task keeps up with the schema.
#include <catch2/catch.hpp>
#include <string>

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

}  // namespace
}  // namespace hive
