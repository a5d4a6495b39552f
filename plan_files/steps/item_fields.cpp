#include "plan_files/steps/item_fields.hpp"

#include "core/validation/fan_out_rules.hpp"
#include "core/validation/limits.hpp"
#include "plan_files/default_limits.hpp"
#include "plan_files/yaml/yaml_json.hpp"

namespace hive::plan_files {
namespace {

constexpr std::string_view template_opening = "${{";

/// A list, or one expression that gives it.
std::string read_values(const field& where) {
  const bool is_expression = where.node.is_text() && where.node.text().starts_with(template_opening);
  if (where.node.is_list() || is_expression) return json_text(to_json(where));
  refuse(where, "must be a list, or one expression such as ${{ steps.scan.json }}, not " + kind_of(where.node));
}

void read_foreach(const field& where, v1::FanOut& items) {
  if (!where.node.is_mapping()) return items.set_items(read_values(where));
  for (const auto& [name, values] : read_entries(where)) {
    v1::FanOut::Axis& axis = *items.add_axes();
    axis.set_name(name);
    axis.set_values(read_values(values));
  }
  if (items.axes().empty()) refuse(where, "must not be empty");
}

using set_text = result<void> (*)(std::string_view text, v1::FanOut& items);

void read_by(const field& where, set_text set, v1::FanOut& items) {
  if (const auto done = set(read_text(where), items); !done) refuse(where, done.failure().message);
}

/// Each list by itself, because each has its own limit of values.
void add_written_values(const field& where, json& written) {
  if (!where.node.is_mapping()) return written.push_back(to_json(where));
  for (const auto& [name, values] : read_entries(where)) written.push_back(to_json(values));
}

/// One combination, or a list of them.
std::string read_combinations(const field& where) {
  if (!where.node.is_mapping()) return read_values(where);
  return "[" + json_text(to_json(where)) + "]";
}

void read_group_columns(const field& where, google::protobuf::RepeatedPtrField<std::string>& columns) {
  for (const auto& name : read_texts(where, core::group_columns_max, limits.name_bytes_max)) *columns.Add() = name;
  if (columns.empty()) refuse(where, "must not be empty");
}

void read_names_and_groups(const map_reader& map, v1::FanOut& items) {
  if (const auto name_by = map.find("name_by")) items.set_name_by(read_name(*name_by, core::name_by_bytes_max));
  if (const auto columns = map.find("group_by")) read_group_columns(*columns, *items.mutable_group_by());
  if (const auto columns = map.find("order_by")) read_group_columns(*columns, *items.mutable_order_by());
}

}  // namespace

const std::vector<std::string> item_keys = {"foreach",      "array",   "exclude",  "include",  "max_parallel",
                                            "max_failures", "name_by", "items_of", "group_by", "order_by"};

void read_fan_out(const map_reader& map, v1::TaskSpec& task) {
  const auto foreach_key = map.find("foreach");
  const auto array = map.find("array");
  if (foreach_key && array) refuse(*array, "cannot be combined with 'foreach'");
  const auto sources = map.find("items_of");
  for (const char* other : {"foreach", "array", "include", "name_by"}) {
    if (const auto stray = sources ? map.find(other) : std::nullopt)
      refuse(*stray, "cannot be combined with 'items_of', which keeps the items and names of the earlier step");
  }
  if (!foreach_key && !array && !sources) {
    for (const std::string& key : item_keys) {
      if (const auto stray = map.find(key)) refuse(*stray, "needs 'foreach' or 'array'");
    }
    return;
  }
  v1::FanOut& items = *task.mutable_fan_out();
  if (foreach_key) read_foreach(*foreach_key, items);
  if (array) read_by(*array, core::set_range, items);
  if (sources) {
    for (const auto& name : read_texts(*sources, core::item_sources_max, limits.name_bytes_max))
      items.add_items_of(name);
    if (items.items_of().empty()) refuse(*sources, "must not be empty");
  }
  read_names_and_groups(map, items);
  if (const auto excluded = map.find("exclude")) {
    const bool has_combinations = foreach_key && !foreach_key->node.is_list();
    if (!has_combinations) refuse(*excluded, "applies only to a 'foreach' with several lists");
    items.set_exclude(read_combinations(*excluded));
  }
  if (const auto further = map.find("include")) {
    if (array) refuse(*further, "applies only to 'foreach', not to 'array'");
    items.set_include(read_combinations(*further));
  }
  json written = json::array();
  for (const auto& values : {foreach_key, map.find("include")}) {
    if (values) add_written_values(*values, written);
  }
  for (std::string& text : number_spellings(written)) items.add_number_spellings(std::move(text));
  if (const auto most = map.find("max_parallel")) {
    items.set_max_parallel(static_cast<std::uint32_t>(read_integer(*most, 1, core::items_max)));
  }
  if (const auto most = map.find("max_failures")) read_by(*most, core::set_max_failures, items);
  if (task.fan_out().ByteSizeLong() > limits.payload_bytes_max) {
    refuse(map.where(), "its items exceed " + std::to_string(limits.payload_bytes_max) +
                            " bytes: take them from a step's output, or use a range with 'array'");
  }
}

}  // namespace hive::plan_files
