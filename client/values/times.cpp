// Durations in ISO 8601 and times in RFC 3339. base/time_text knows neither nanoseconds nor times before 1970.
#include <chrono>

#include "base/json_scanner.hpp"
#include "client/json_stream.hpp"

namespace hive::detail {
namespace {

/// Nanoseconds. 64 bits would hold only 292 years.
__extension__ using wide_ns = __int128;

constexpr wide_ns second_ns = 1'000'000'000;
constexpr wide_ns minute_ns = 60 * second_ns;
constexpr wide_ns hour_ns = 60 * minute_ns;
constexpr wide_ns day_ns = 24 * hour_ns;
constexpr wide_ns days_max = 999'999'999;  // as in Python

wide_ns start_of(std::chrono::year_month_day date) {
  return std::chrono::sys_days{date}.time_since_epoch().count() * day_ns;
}

std::string padded(wide_ns number, std::size_t width) {
  const std::string digits = std::to_string(static_cast<std::int64_t>(number));
  return std::string(width - std::min(width, digits.size()), '0') + digits;
}

/// "3" or "3.25".
std::string seconds_text(wide_ns span, std::size_t width) {
  const std::string fraction = "." + padded(span % second_ns, 9);
  return padded(span / second_ns, width) + fraction.substr(0, fraction.find_last_not_of(".0") + 1);
}

/// Takes the parts of a time from the front of a text, and refuses the text at the first one that is wrong.
struct time_parser {
  std::string_view rest;
  const char* problem;

  void require(bool is_valid) const {
    if (!is_valid) refuse(problem);
  }
  bool skip(std::string_view letters) {
    if (rest.empty() || letters.find(rest.front()) == std::string_view::npos) return false;
    rest.remove_prefix(1);
    return true;
  }
  [[nodiscard]] bool has_digit() const { return !rest.empty() && rest.front() >= '0' && rest.front() <= '9'; }
  int digit() {
    require(has_digit());
    const int value = rest.front() - '0';
    rest.remove_prefix(1);
    return value;
  }
  /// Two digits, and one of the `separators` if there are any.
  int field(int max, std::string_view separators = {}) {
    const int tens = digit();
    const int value = tens * 10 + digit();
    require(value <= max && (separators.empty() || skip(separators)));
    return value;
  }
  /// An optional point and its digits, in billionths.
  wide_ns fraction() {
    if (!skip(".")) return 0;
    wide_ns sum = digit() * (second_ns / 10);
    for (wide_ns weight = second_ns / 100; has_digit(); weight /= 10) {
      const int value = digit();
      if (weight == 0 && value != 0) refuse("has more than nine digits after the point");
      sum += value * weight;
    }
    return sum;
  }
  /// A number and its unit, such as "1.5H". Takes nothing if the next number has another unit.
  wide_ns amount(std::string_view unit, wide_ns unit_ns) {
    const std::size_t size = rest.find_first_not_of("0123456789.");
    if (size == std::string_view::npos || unit.find(rest[size]) == std::string_view::npos) return 0;
    wide_ns whole = digit();
    while (has_digit() && whole < days_max * day_ns / unit_ns) whole = whole * 10 + digit();
    const wide_ns sum = whole * unit_ns + fraction() * (unit_ns / second_ns);
    require(skip(unit));
    return sum;
  }
};

std::int64_t to_ticks(wide_ns span, time_scale scale) {
  if (span % scale.tick_ns != 0) {
    refuse("is more precise than its C++ type, which counts in units of " + seconds_text(scale.tick_ns, 1) + " s");
  }
  const wide_ns ticks = span / scale.tick_ns;
  if (ticks < scale.min || ticks > scale.max) refuse("is outside the range of its C++ type");
  return static_cast<std::int64_t>(ticks);
}

}  // namespace

void json_writer::time_span(std::int64_t ticks, time_scale scale) {
  const wide_ns span = wide_ns{ticks} * (ticks < 0 ? -scale.tick_ns : scale.tick_ns);
  if (span / day_ns > days_max) refuse("is longer than 999,999,999 days");
  std::string written = ticks < 0 ? "-P" : "P";
  if (span >= day_ns || span == 0) written += padded(span / day_ns, 1) + "D";
  if (span % day_ns != 0) written += "T" + seconds_text(span % day_ns, 1) + "S";
  text(written);
}

void json_writer::time(std::int64_t ticks, time_scale scale) {
  using namespace std::chrono;
  const wide_ns first = start_of(year{1} / 1 / 1);
  const wide_ns at = wide_ns{ticks} * scale.tick_ns;
  if (at < first || at >= start_of(year{10'000} / 1 / 1)) refuse("is outside the years 1 to 9999");
  const wide_ns of_day = (at - first) % day_ns;
  const year_month_day date{sys_days{days{static_cast<int>((at - of_day) / day_ns)}}};
  text(padded(int{date.year()}, 4) + "-" + padded(unsigned{date.month()}, 2) + "-" + padded(unsigned{date.day()}, 2) +
       "T" + padded(of_day / hour_ns, 2) + ":" + padded(of_day % hour_ns / minute_ns, 2) + ":" +
       seconds_text(of_day % minute_ns, 2) + "Z");
}

std::int64_t json_reader::time_span(time_scale scale) {
  const std::string written = json_string_value(take(json_token::string, "a duration such as \"PT1.5S\""));
  time_parser parser{written, "must be a duration in days, hours, minutes and seconds, such as \"P2DT1.5S\""};
  const bool is_negative = written.starts_with('-');
  parser.skip("+-");
  parser.require(parser.skip("Pp") && !parser.rest.empty());
  wide_ns span = parser.amount("Dd", day_ns);
  if (parser.skip("Tt")) {
    parser.require(parser.has_digit());
    span += parser.amount("Hh", hour_ns);
    span += parser.amount("Mm", minute_ns);
    span += parser.amount("Ss", second_ns);
  }
  parser.require(parser.rest.empty());
  return to_ticks(is_negative ? -span : span, scale);
}

std::int64_t json_reader::time(time_scale scale) {
  const std::string written = json_string_value(take(json_token::string, "a time such as \"2030-01-31T09:00:00Z\""));
  time_parser parser{written, "must be a time with a zone, such as \"2030-01-31T09:00:00Z\""};
  const int century = parser.field(99);
  const std::chrono::year year{century * 100 + parser.field(99, "-")};
  const auto month = year / parser.field(12, "-");
  const auto date = month / parser.field(31, "Tt ");
  parser.require(date.ok());
  wide_ns at = start_of(date) + parser.field(23, ":") * hour_ns;
  at += parser.field(59, ":") * minute_ns;
  at += parser.field(59) * second_ns;
  at += parser.fraction();
  if (!parser.skip("Zz")) {
    const int sign = parser.rest.starts_with('-') ? -1 : 1;
    parser.require(parser.skip("+-"));
    at -= parser.field(23, ":") * hour_ns * sign;
    at -= parser.field(59) * minute_ns * sign;
  }
  // Python adds the name of the zone, as in RFC 9557. The offset has already fixed the instant.
  parser.require(parser.rest.empty() || (parser.rest.starts_with('[') && parser.rest.ends_with(']')));
  return to_ticks(at, scale);
}

}  // namespace hive::detail
