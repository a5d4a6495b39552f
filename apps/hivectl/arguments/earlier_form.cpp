#include "apps/hivectl/arguments/earlier_form.hpp"

#include <string>

#include <nlohmann/json.hpp>

namespace hive::hivectl {
namespace {

template <class Json>
void dump_again(std::string& text) {
  const Json parsed = Json::parse(text, nullptr, false);
  if (!parsed.is_discarded()) text = parsed.dump();
}

template <class Json>
void dump_items_again(v1::FanOut& items) {
  items.clear_range_digits();
  items.clear_number_spellings();
  for (std::string* text : {items.mutable_items(), items.mutable_exclude(), items.mutable_include()})
    dump_again<Json>(*text);
  for (v1::FanOut::Axis& axis : *items.mutable_axes()) dump_again<Json>(*axis.mutable_values());
}

}  // namespace

bool to_earlier_form(v1::TaskSpec& spec) {
  if (!spec.has_fan_out()) return false;
  const std::string before = spec.fan_out().SerializeAsString();
  dump_items_again<nlohmann::json>(*spec.mutable_fan_out());
  return spec.fan_out().SerializeAsString() != before;
}

packed_plan in_earlier_form(const packed_plan& plan) {
  packed_plan earlier;
  v1::PlanDocument& head = earlier.head();
  head = plan.head();
  head.clear_number_spellings();
  dump_again<nlohmann::json>(*head.mutable_arguments());
  for (v1::PlanParameter& parameter : *head.mutable_parameters()) {
    dump_again<nlohmann::ordered_json>(*parameter.mutable_default_value());
    dump_again<nlohmann::ordered_json>(*parameter.mutable_allowed_values());
  }
  for (std::size_t i = 0; i < plan.size(); ++i) {
    v1::PlanStepSpec step = plan.step(i);
    if (!step.task().payload().empty()) dump_again<nlohmann::ordered_json>(*step.mutable_task()->mutable_payload());
    if (step.task().has_fan_out()) dump_items_again<nlohmann::ordered_json>(*step.mutable_task()->mutable_fan_out());
    earlier.add(step);
  }
  return earlier;
}

}  // namespace hive::hivectl
