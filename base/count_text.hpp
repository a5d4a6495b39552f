#pragma once

#include <cstddef>
#include <string_view>

namespace hive {

/// "10" for "10.0" or "10.00", as spreadsheets and scripts write counts. Any other text is returned unchanged.
constexpr std::string_view without_zero_fraction(std::string_view text) {
  const std::size_t point = text.find_first_not_of("-0123456789");
  if (point == 0 || point == std::string_view::npos || !text.substr(point).starts_with(".0")) return text;
  return text.find_first_not_of('0', point + 1) == std::string_view::npos ? text.substr(0, point) : text;
}

}  // namespace hive
