#include "apps/hivectl/arguments/earlier_form.hpp"

#include <filesystem>
#include <fstream>
#include <string>
#include <system_error>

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

/// A pipe cannot be read again, so its items stay as they are.
void read_lines_again(const std::string& path, v1::FanOut& items) {
  std::error_code ignored;
  if (path == "-" || !std::filesystem::is_regular_file(path, ignored)) return;
  nlohmann::json lines = nlohmann::json::array();
  std::ifstream file{path, std::ios::binary};
  for (std::string line; std::getline(file, line);) {
    if (line.ends_with('\r')) line.pop_back();
    lines.push_back(line);
  }
  items.set_items(lines.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace));
}

}  // namespace

bool to_earlier_form(v1::TaskSpec& spec, const std::string& lines_path) {
  if (!spec.has_fan_out()) return false;
  const std::string before = spec.fan_out().SerializeAsString();
  dump_items_again<nlohmann::json>(*spec.mutable_fan_out());
  read_lines_again(lines_path, *spec.mutable_fan_out());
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
