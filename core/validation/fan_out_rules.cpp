#include "core/validation/fan_out_rules.hpp"

#include <algorithm>
#include <set>
#include <utility>

#include "base/count_text.hpp"
#include "base/text.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

constexpr std::uint32_t range_digits_max = 20;
constexpr int axes_max = 16;
constexpr std::uint32_t percent_max = 100;

std::optional<error> check_range(const v1::FanOut& fan_out, const std::string& path) {
  if (fan_out.range_digits() > (fan_out.has_range_first() ? range_digits_max : 0))
    return invalid(path + "range_digits", "needs a range, and must be at most " + std::to_string(range_digits_max));
  if (!fan_out.has_range_first()) return std::nullopt;
  if (fan_out.range_last() < fan_out.range_first()) return invalid(path + "range_last", "is below range_first");
  // Unsigned: the difference of two numbers may be larger than one.
  const std::uint64_t count =
      static_cast<std::uint64_t>(fan_out.range_last()) - static_cast<std::uint64_t>(fan_out.range_first());
  if (count >= items_max) return invalid(path + "range_last", "an array has at most 1000000 items");
  if (fan_out.include().empty()) return std::nullopt;
  return invalid(path + "include", "can be used with a list or with axes, but not with a range");
}

std::optional<error> check_axes(const v1::FanOut& fan_out, const std::string& path) {
  if (fan_out.axes_size() > axes_max) return invalid(path + "axes", "at most 16 lists can be combined");
  std::set<std::string> names;
  for (int i = 0; i < fan_out.axes_size(); ++i) {
    const auto& axis = fan_out.axes(i);
    const std::string at = path + "axes" + index_path(i);
    if (axis.name().empty()) return invalid(at + ".name", "must not be empty");
    if (!names.insert(axis.name()).second) return invalid(at + ".name", "duplicate name " + in_quotes(axis.name()));
    if (axis.values().empty()) return invalid(at + ".values", "must not be empty");
  }
  if (fan_out.exclude().empty() || fan_out.axes_size() != 0 || !fan_out.items().empty()) return std::nullopt;
  return invalid(path + "exclude", "can be used only with a matrix of several lists");
}

std::optional<error> check_item_sources(const v1::FanOut& fan_out, const std::string& path) {
  constexpr std::uint64_t step_name_bytes_max = 128;
  if (auto checked = check_text(fan_out.name_by(), name_by_bytes_max, path + "name_by"); !checked)
    return checked.failure();
  if (fan_out.items_of().empty()) return std::nullopt;
  if (fan_out.items_of_size() > item_sources_max) return invalid(path + "items_of", "can name at most 16 steps");
  for (const std::string& name : fan_out.items_of()) {
    if (auto checked = check_name(name, step_name_bytes_max, path + "items_of"); !checked) return checked.failure();
  }
  if (!fan_out.name_by().empty())
    return invalid(path + "name_by", "cannot be combined with items_of, whose items keep their names");
  if (!fan_out.items().empty() || fan_out.axes_size() != 0 || fan_out.has_range_first() || !fan_out.include().empty())
    return invalid(path + "items_of", "cannot be combined with other items");
  return std::nullopt;
}

std::optional<error> check_group_columns(const google::protobuf::RepeatedPtrField<std::string>& columns,
                                         const std::string& field) {
  constexpr std::uint64_t column_bytes_max = 128;
  if (columns.size() > group_columns_max) return out_of_range(field, columns.size(), 0, group_columns_max);
  for (const std::string& column : columns) {
    if (auto checked = check_name(column, column_bytes_max, field); !checked) return checked.failure();
    if (column.find("${{") != std::string::npos) return invalid(field, "takes the names of columns, not expressions");
  }
  return std::nullopt;
}

std::optional<error> check_grouping(const v1::FanOut& fan_out, const std::string& path) {
  if (auto wrong = check_group_columns(fan_out.order_by(), path + "order_by")) return wrong;
  if (fan_out.group_by().empty()) {
    if (fan_out.order_by().empty()) return std::nullopt;
    return invalid(path + "order_by", "sorts the rows of each group, so it needs group_by");
  }
  if (auto wrong = check_group_columns(fan_out.group_by(), path + "group_by")) return wrong;
  if (fan_out.has_range_first() || !fan_out.items_of().empty())
    return invalid(path + "group_by", "needs a list of records, not a range or items_of");
  if (std::ranges::count(fan_out.group_by(), "rows") != 0)
    return invalid(path + "group_by", "'rows' is the name of each group's list; rename that column");
  return std::nullopt;
}

error wrong(std::string message) { return {errc::invalid_argument, std::move(message), {}}; }

}  // namespace

result<void> set_range(std::string_view text, v1::FanOut& fan_out) {
  const auto dash = text.find('-', 1);
  const auto first = parse_number<std::int64_t>(text.substr(0, dash));
  const auto last = dash == std::string_view::npos ? std::nullopt : parse_number<std::int64_t>(text.substr(dash + 1));
  if (!first || !last) return wrong("must be a range of numbers such as 1-1000, got " + in_quotes(text));
  if (*last < *first) return wrong("the range ends before it begins");
  if (static_cast<std::uint64_t>(*last) - static_cast<std::uint64_t>(*first) >= items_max) {
    return wrong("has more than 1000000 numbers");
  }
  fan_out.set_range_first(*first);
  fan_out.set_range_last(*last);
  const bool is_padded = dash > 1 && text.front() == '0';
  if (is_padded && dash > range_digits_max)
    return wrong("has more than " + std::to_string(range_digits_max) + " digits");
  if (is_padded) fan_out.set_range_digits(static_cast<std::uint32_t>(dash));
  return {};
}

result<void> set_max_failures(std::string_view text, v1::FanOut& fan_out) {
  const bool is_percentage = text.ends_with('%');
  const auto number =
      parse_number<std::int64_t>(without_zero_fraction(text.substr(0, text.size() - (is_percentage ? 1 : 0))));
  const std::int64_t most = is_percentage ? percent_max : items_max;
  if (!number || *number < 0 || *number > most) {
    return wrong("must be a number of items from 0 to 1000000, or 0% to 100%, got " + in_quotes(text));
  }
  if (is_percentage) {
    fan_out.set_max_failures_percent(static_cast<std::uint32_t>(*number));
  } else {
    fan_out.set_max_failures(static_cast<std::uint32_t>(*number));
  }
  return {};
}

std::optional<error> check_fan_out(const v1::FanOut& fan_out, std::uint64_t bytes_max, const std::string& path) {
  const int kinds =
      (fan_out.items().empty() ? 0 : 1) + (fan_out.axes_size() != 0 ? 1 : 0) + (fan_out.has_range_first() ? 1 : 0);
  if (auto wrong = check_item_sources(fan_out, path)) return wrong;
  if (kinds != 1 && fan_out.items_of().empty())
    return invalid(path + "items", "an array needs exactly one of items, axes or a range");
  if (fan_out.ByteSizeLong() > bytes_max) {
    return invalid(path + "items", "the items are larger than " + std::to_string(bytes_max) + " bytes");
  }
  if (auto wrong = check_range(fan_out, path)) return wrong;
  if (auto wrong = check_grouping(fan_out, path)) return wrong;
  if (auto wrong = check_axes(fan_out, path)) return wrong;
  if (fan_out.has_max_failures() && fan_out.has_max_failures_percent()) {
    return invalid(path + "max_failures", "give a number or a percentage, not both");
  }
  if (fan_out.max_failures_percent() > percent_max) return invalid(path + "max_failures_percent", "is more than 100");
  return std::nullopt;
}

}  // namespace hive::core
