#include "base/time_text.hpp"

#include <algorithm>
#include <charconv>
#include <chrono>
#include <optional>

#include "base/duration.hpp"

namespace hive {
namespace {

/// Takes so many digits from the front.
std::optional<int> take_number(std::string_view& text, std::size_t digits) {
  int value = 0;
  const auto [end, code] = std::from_chars(text.data(), text.data() + std::min(digits, text.size()), value);
  if (code != std::errc{} || end != text.data() + digits || text.front() == '-') return std::nullopt;
  text.remove_prefix(digits);
  return value;
}

bool take(std::string_view& text, std::string_view letters) {
  if (text.empty() || letters.find(text.front()) == std::string_view::npos) return false;
  text.remove_prefix(1);
  return true;
}

/// Digits behind the point, as milliseconds.
std::optional<int> take_fraction(std::string_view& text) {
  if (!take(text, ".")) return 0;
  int ms = 0;
  int weight = 100;
  std::size_t digits = 0;
  for (; !text.empty() && text.front() >= '0' && text.front() <= '9'; text.remove_prefix(1), ++digits, weight /= 10)
    ms += (text.front() - '0') * weight;
  return digits > 0 ? std::optional(ms) : std::nullopt;
}

/// "Z", "UTC", "+01:00", "+0100" or "+01", in minutes. A time without a zone is in UTC.
std::optional<int> take_zone(std::string_view& text) {
  if (text.size() > 1) take(text, " ");
  if (text == "UTC" || text == "utc") text = {};
  if (text.empty() || take(text, "Zz")) return 0;
  const int sign = text.starts_with('-') ? -1 : 1;
  if (!take(text, "+-")) return std::nullopt;
  const auto hours = take_number(text, 2);
  const auto minutes = take(text, ":") || !text.empty() ? take_number(text, 2) : 0;
  if (!hours || !minutes || *hours > 23 || *minutes > 59) return std::nullopt;
  return sign * (*hours * 60 + *minutes);
}

std::optional<std::int64_t> read_time(std::string_view text) {
  using namespace std::chrono;
  const auto year_number = take_number(text, 4);
  if (!take(text, "-")) return std::nullopt;
  const auto month_number = take_number(text, 2);
  if (!take(text, "-")) return std::nullopt;
  const auto day_number = take_number(text, 2);
  if (text.empty()) text = "T00:00";
  if (!take(text, "Tt ")) return std::nullopt;
  const auto hour = take_number(text, 2);
  if (!take(text, ":")) return std::nullopt;
  const auto minute = take_number(text, 2);
  const bool has_seconds = take(text, ":");
  const auto second = has_seconds ? take_number(text, 2) : 0;
  const auto fraction_ms = has_seconds ? take_fraction(text) : 0;
  const auto zone_minutes = take_zone(text);
  if (!year_number || !month_number || !day_number || !hour || !minute || !second || !fraction_ms || !zone_minutes)
    return std::nullopt;
  const year_month_day date{year{*year_number}, month{static_cast<unsigned>(*month_number)},
                            day{static_cast<unsigned>(*day_number)}};
  // 60 is a leap second.
  if (!text.empty() || !date.ok() || *hour > 23 || *minute > 59 || *second > 60) return std::nullopt;
  const auto time = sys_days{date} + hours{*hour} + minutes{*minute - *zone_minutes} + seconds{*second};
  return duration_cast<milliseconds>(time.time_since_epoch()).count() + *fraction_ms;
}

}  // namespace

result<std::int64_t> parse_time(std::string_view text) {
  const auto time = read_time(text);
  if (time && *time >= 0) return *time;
  constexpr std::size_t shown_max = 64;
  return error{errc::invalid_argument,
               "must be a time such as 2026-11-22T16:39:07Z, not '" + std::string(text.substr(0, shown_max)) + "'",
               {}};
}

result<std::int64_t> parse_time_bound(std::string_view text) {
  if (const auto time = read_time(text); time && *time >= 0) return std::max<std::int64_t>(*time, 1);
  if (const auto ago_ms = parse_duration_ms(text)) return -std::max<std::int64_t>(*ago_ms, 1);
  constexpr std::size_t shown_max = 64;
  return error{errc::invalid_argument,
               "must be a time such as 2026-11-22T16:39:07Z, or an age such as 90s, 1h or 7d, got '" +
                   std::string(text.substr(0, shown_max)) + "'",
               {}};
}

std::string format_time(std::int64_t unix_ms) {
  using namespace std::chrono;
  // The calendar of chrono ends with the year 32767.
  constexpr std::int64_t last_shown_ms = 900'000'000'000'000;
  const milliseconds since_epoch{std::clamp<std::int64_t>(unix_ms, 0, last_shown_ms)};
  const auto day = floor<days>(since_epoch);
  const year_month_day date{sys_days{day}};
  const hh_mm_ss time{since_epoch - day};
  std::string text = std::to_string(static_cast<int>(date.year())) + "-00-00T00:00:00.000Z";
  std::size_t end = text.find('-');
  // Fills the zeros behind the next separator.
  const auto fill = [&](std::int64_t number, std::size_t digits) {
    end += 1 + digits;
    for (std::size_t at = end - 1; number > 0; number /= 10) text[at--] = static_cast<char>('0' + number % 10);
  };
  fill(static_cast<unsigned>(date.month()), 2);
  fill(static_cast<unsigned>(date.day()), 2);
  fill(time.hours().count(), 2);
  fill(time.minutes().count(), 2);
  fill(time.seconds().count(), 2);
  fill(time.subseconds().count(), 3);
  return text;
}

std::string format_wait(std::int64_t due_unix_ms, std::int64_t now_unix_ms) {
  if (due_unix_ms <= now_unix_ms) return "now";
  const std::int64_t wait_ms = due_unix_ms - std::max<std::int64_t>(now_unix_ms, 0);
  const std::int64_t seconds = wait_ms / 1000;
  constexpr std::int64_t minute = 60;
  constexpr std::int64_t hour = 60 * minute;
  constexpr std::int64_t day = 24 * hour;
  if (seconds < minute) return "in " + std::to_string(seconds) + "." + std::to_string(wait_ms % 1000 / 100) + " s";
  if (seconds < hour)
    return "in " + std::to_string(seconds / minute) + " min " + std::to_string(seconds % minute) + " s";
  if (seconds < day) {
    return "in " + std::to_string(seconds / hour) + " h " + std::to_string(seconds % hour / minute) + " min";
  }
  return "in " + std::to_string(seconds / day) + " d " + std::to_string(seconds % day / hour) + " h";
}

}  // namespace hive
