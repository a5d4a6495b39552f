#include "core/plan_validation/parameter_columns.hpp"

#include <set>
#include <string_view>
#include <utility>
#include <vector>

#include "base/argument_limits.hpp"
#include "base/external_inputs.hpp"
#include "base/file_tree.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

/// What the column needs instead of `value`; empty if the value fits.
std::string_view wanted_in_column(const v1::ParameterColumn& column, const expr::value& value) {
  switch (column.type()) {
    case v1::ParameterColumn::TYPE_INTEGER:
      return value.is_int() ? "" : "an integer";
    case v1::ParameterColumn::TYPE_NUMBER:
      return value.is_int() || value.is_double() ? "" : "a number";
    case v1::ParameterColumn::TYPE_BOOLEAN:
      return value.is_bool() ? "" : "true or false";
    case v1::ParameterColumn::TYPE_FILE: {
      const expr::value tree = value.member("$file");
      return tree.is_string() && is_sha256_hex(tree.as_string()) ? "" : "a reference to an uploaded file";
    }
    default:
      return value.is_string() ? "" : "a string";
  }
}

}  // namespace

result<void> check_external_kind(v1::Fingerprint kind, bool is_string, const std::string& path) {
  if (!v1::Fingerprint_IsValid(kind)) return invalid(path + ".external", "unknown value");
  if (kind == v1::FINGERPRINT_UNSPECIFIED || is_string) return {};
  return invalid(path + ".external", "applies only to strings that are not secret");
}

result<void> check_external_value(v1::Fingerprint kind, const expr::value& value, const std::string& path) {
  if (kind == v1::FINGERPRINT_UNSPECIFIED || !value.is_string()) return {};
  const std::string fault = location_fault(value.as_string());
  return fault.empty() ? result<void>{} : invalid(path, fault + ", got " + in_quotes(value.as_string()));
}

result<void> check_columns(const v1::PlanParameter& parameter, const std::string& path) {
  constexpr int columns_max = 1'000;
  constexpr std::uint64_t name_bytes_max = 128;
  if (parameter.columns_size() > columns_max) return out_of_range(path, parameter.columns_size(), 0, columns_max);
  std::set<std::string_view> names;
  for (int i = 0; const v1::ParameterColumn& column : parameter.columns()) {
    const std::string at = path + index_path(i++);
    if (auto named = check_name(column.name(), name_bytes_max, at + ".name"); !named) return named;
    if (!names.insert(column.name()).second) return invalid(at + ".name", "duplicate " + in_quotes(column.name()));
    if (!v1::ParameterColumn::Type_IsValid(column.type())) return invalid(at + ".type", "unknown value");
    if (auto checked = check_external_kind(column.external(), column.type() <= v1::ParameterColumn::TYPE_STRING, at);
        !checked)
      return checked;
  }
  return {};
}

result<void> check_records(const v1::PlanParameter& parameter, const expr::list& records, const std::string& path) {
  // Absent columns are filled in, so a short text could stand for a very large value.
  std::size_t record_bytes_min = 0;
  for (const v1::ParameterColumn& column : parameter.columns())
    record_bytes_min += column.name().size() + std::string_view{R"("":0,)"}.size();
  if (record_bytes_min * records.size() > plan_arguments_bytes_max)
    return invalid(path, "is larger than 8 MiB with all its columns; split the list between several plans");
  for (int i = 0; const expr::value& record : records) {
    const std::string at = path + index_path(i++);
    if (!record.is_map()) return invalid(at, "must be an object, got " + std::string{record.type_name()});
    for (const v1::ParameterColumn& column : parameter.columns()) {
      const expr::value value = record.member(column.name());
      if (value.is_null() && column.is_optional()) continue;
      if (value.is_null()) return invalid(at + "." + column.name(), "is required");
      if (auto checked = check_external_value(column.external(), value, at + "." + column.name()); !checked)
        return checked;
      if (const std::string_view wanted = wanted_in_column(column, value); !wanted.empty())
        return invalid(at + "." + column.name(),
                       "must be " + std::string{wanted} + ", got " + std::string{value.type_name()});
    }
  }
  return {};
}

expr::list complete_records(const v1::PlanParameter& parameter, const expr::list& records) {
  expr::list completed;
  completed.reserve(records.size());
  for (const expr::value& record : records) {
    expr::map fields = record.as_map();
    std::vector<std::string> key_order = record.key_order();
    for (const v1::ParameterColumn& column : parameter.columns()) {
      if (!key_order.empty() && !fields.contains(column.name())) key_order.push_back(column.name());
      expr::value& value = fields[column.name()];
      if (column.type() == v1::ParameterColumn::TYPE_NUMBER && value.is_int())
        value = expr::value::spelled(static_cast<double>(value.as_int()), std::to_string(value.as_int()) + ".0");
    }
    completed.emplace_back(std::move(fields), std::move(key_order));
  }
  return completed;
}

}  // namespace hive::core
