#include "core/expr/notation/number_text.hpp"

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <cstdlib>

namespace hive::expr {
namespace {

/// Shortest digits without leading or trailing zeros, and the power of ten that they are the fraction of: 0.digits *
/// 10^n.
struct shortest {
  std::string digits;
  int point = 0;
};

shortest shortest_digits(double number) {
  std::array<char, 32> buffer{};
  // The plain format writes large integers exactly, which is not the shortest.
  const auto written =
      std::to_chars(buffer.data(), buffer.data() + buffer.size(), number, std::chars_format::scientific);
  const std::string_view text{buffer.data(), static_cast<std::size_t>(written.ptr - buffer.data())};
  const std::size_t exponent_at = text.find('e');
  shortest found;
  for (const char letter : text.substr(0, exponent_at)) {
    if (letter != '.') found.digits += letter;
  }
  const std::size_t digits_at = exponent_at + (text[exponent_at + 1] == '+' ? 2 : 1);
  std::from_chars(text.data() + digits_at, text.data() + text.size(), found.point);
  ++found.point;
  return found;
}

std::string positive_text(double number) {
  auto [digits, point] = shortest_digits(number);
  const int count = static_cast<int>(digits.size());
  if (point > 21 || point <= -6) {
    const int exponent = point - 1;
    if (count > 1) digits.insert(1, ".");
    return digits + (exponent < 0 ? "e-" : "e+") + std::to_string(std::abs(exponent));
  }
  if (point <= 0) return "0." + std::string(static_cast<std::size_t>(-point), '0') + digits;
  if (count <= point) return digits + std::string(static_cast<std::size_t>(point - count), '0');
  return digits.insert(static_cast<std::size_t>(point), ".");
}

bool is_decimal(std::string_view text) {
  return !text.empty() && std::all_of(text.begin(), text.end(), [](char letter) {
    return (letter >= '0' && letter <= '9') || letter == '.' || letter == 'e' || letter == 'E' || letter == '+' ||
           letter == '-';
  });
}

/// Of a number that no double is near: whether it is too small, not too large.
bool is_tiny(std::string_view text) {
  const std::size_t exponent_at = std::min(text.find_first_of("eE"), text.size());
  const std::string_view digits = text.substr(0, exponent_at);
  const std::size_t point = std::min(digits.find('.'), digits.size());
  const auto power = static_cast<std::int64_t>(point) - static_cast<std::int64_t>(digits.find_first_of("123456789"));
  std::string_view written = text.substr(std::min(exponent_at + 1, text.size()));
  const bool is_negative = written.starts_with('-');
  if (written.starts_with('+')) written.remove_prefix(1);
  std::int64_t exponent = 0;
  const auto read = std::from_chars(written.data(), written.data() + written.size(), exponent);
  if (read.ec == std::errc::result_out_of_range) return is_negative;
  return exponent < -power;
}

}  // namespace

std::string double_text(double number) {
  if (number == 0) return "0";
  return number < 0 ? "-" + positive_text(-number) : positive_text(number);
}

std::optional<double> read_double(std::string_view text) {
  // from_chars also reads "inf" and "nan".
  if (!is_decimal(text)) return {};
  double number = 0;
  const auto read = std::from_chars(text.data(), text.data() + text.size(), number);
  if (read.ptr != text.data() + text.size()) return {};
  if (read.ec == std::errc::result_out_of_range && is_tiny(text)) return text.front() == '-' ? -0.0 : 0.0;
  if (read.ec != std::errc{} || !std::isfinite(number)) return {};
  return number;
}

std::optional<std::int64_t> read_integer(std::string_view text) {
  std::int64_t number = 0;
  const auto read = std::from_chars(text.data(), text.data() + text.size(), number);
  if (text.empty() || read.ec != std::errc{} || read.ptr != text.data() + text.size()) return {};
  return number;
}

}  // namespace hive::expr
