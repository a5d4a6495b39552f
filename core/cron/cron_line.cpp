#include "core/cron/cron_line.hpp"

#include <algorithm>
#include <array>
#include <bit>
#include <chrono>
#include <string>
#include <vector>

#include "base/nearest_name.hpp"
#include "base/text.hpp"

namespace hive::cron {
namespace {

constexpr int minutes_a_day = 24 * 60;
constexpr std::int64_t days_searched = 50LL * 366;
constexpr std::size_t line_bytes_max = 256;

/// What a field of a line may hold.
struct field_kind {
  const char* name;
  int least;
  int most;
  std::array<std::string_view, 12> words;  // for `least` and what follows it
  const char* allowed;
};

constexpr std::array<field_kind, 5> kinds{
    {{"minute", 0, 59, {}, "0 to 59"},
     {"hour", 0, 23, {}, "0 to 23"},
     {"day of the month", 1, 31, {}, "1 to 31, or L for the last day"},
     {"month",
      1,
      12,
      {"JAN", "FEB", "MAR", "APR", "MAY", "JUN", "JUL", "AUG", "SEP", "OCT", "NOV", "DEC"},
      "1 to 12, or JAN to DEC"},
     {"day of the week",
      0,
      7,
      {"SUN", "MON", "TUE", "WED", "THU", "FRI", "SAT"},
      "0 to 7 (0 and 7 are Sunday), or SUN to SAT"}}};

constexpr std::size_t day_field = 2;
constexpr std::size_t weekday_field = 4;
constexpr int sunday_again = 7;

struct named_line {
  const char* name;
  const char* line;
};
constexpr std::array<named_line, 7> named_lines{{{"@hourly", "0 * * * *"},
                                                 {"@daily", "0 0 * * *"},
                                                 {"@midnight", "0 0 * * *"},
                                                 {"@weekly", "0 0 * * 0"},
                                                 {"@monthly", "0 0 1 * *"},
                                                 {"@yearly", "0 0 1 1 *"},
                                                 {"@annually", "0 0 1 1 *"}}};

error wrong(const std::string& message) { return {errc::invalid_argument, message, {}}; }

error wrong_value(const field_kind& kind, std::string_view text) {
  std::string message = std::string{"the "} + kind.name + " cannot be '" + std::string{text} + "'";
  return wrong(message + ": use " + kind.allowed);
}

std::optional<int> read_number(std::string_view text) {
  return text.starts_with('-') ? std::nullopt : parse_number<int>(text);
}

result<int> read_value(const field_kind& kind, std::string_view text) {
  if (const auto number = read_number(text)) {
    if (*number >= kind.least && *number <= kind.most) return *number;
    return wrong_value(kind, text);
  }
  const auto word = std::find(kind.words.begin(), kind.words.end(), to_upper(text));
  if (text.empty() || word == kind.words.end()) return wrong_value(kind, text);
  return kind.least + static_cast<int>(word - kind.words.begin());
}

/// One part of a list: "*", "5" or "8-17", with an optional step: "/2". "5/2" runs from 5 to the highest value.
result<std::uint64_t> read_part(const field_kind& kind, std::string_view text) {
  const std::size_t slash = text.find('/');
  const std::string_view range = text.substr(0, slash);
  int step = 1;
  if (slash != std::string_view::npos) {
    const auto number = read_number(text.substr(slash + 1));
    // */60 and */24 name the whole cycle. A longer step would not mean what it seems to: */90 is not every 90 minutes.
    const int step_max = kind.most == sunday_again || kind.least > 0 ? kind.most : kind.most + 1;
    if (!number || *number < 1 || *number > step_max) {
      return wrong(std::string{"the "} + kind.name + " has a step that is not 1 to " + std::to_string(step_max) +
                   ": '" + std::string{text} + "'");
    }
    step = *number;
  }
  int first = kind.least;
  int last = kind.most;
  if (range != "*") {
    const std::size_t dash = range.find('-');
    const auto from = read_value(kind, range.substr(0, dash));
    if (!from) return from.failure();
    const auto to = dash == std::string_view::npos ? from : read_value(kind, range.substr(dash + 1));
    if (!to) return to.failure();
    first = *from;
    last = *to == 0 && first > 0 && kind.most == sunday_again ? sunday_again : *to;  // FRI-SUN
    if (slash != std::string_view::npos && dash == std::string_view::npos) {
      last = kind.most == sunday_again ? std::max(first, sunday_again - 1) : kind.most;
    }
    if (first > last) {
      return wrong(std::string{"the "} + kind.name + " has a range that ends before it begins, '" + std::string{text} +
                   "': write two ranges, separated by a comma");
    }
  }
  std::uint64_t bits = 0;
  for (int value = first; value <= last; value += step) bits |= std::uint64_t{1} << static_cast<unsigned>(value);
  return bits;
}

bool has_bit(std::uint64_t bits, unsigned number) { return ((bits >> number) & 1U) != 0; }

}  // namespace

result<cron_line> cron_line::parse(std::string_view text) {
  if (text.size() > line_bytes_max)
    return wrong("a cron line has at most " + std::to_string(line_bytes_max) + " characters");
  std::vector<std::string_view> fields = split_words(text, " \t");
  cron_line line;
  if (!fields.empty() && (fields[0].starts_with("CRON_TZ=") || fields[0].starts_with("TZ="))) {
    line.zone_name_ = fields[0].substr(fields[0].find('=') + 1);
    if (line.zone_name_.empty()) return wrong("'" + std::string{fields[0]} + "' names no time zone");
    fields.erase(fields.begin());
  }
  if (fields.size() == 1 && fields[0].starts_with('@')) {
    const auto named = std::find_if(named_lines.begin(), named_lines.end(),
                                    [&](const named_line& known) { return fields[0] == known.name; });
    if (named == named_lines.end()) {
      const std::vector<std::string> names{"@hourly", "@daily", "@weekly", "@monthly", "@yearly"};
      return wrong("there is no '" + std::string{fields[0]} + "': use @hourly, @daily, @weekly, @monthly or @yearly" +
                   did_you_mean(std::string{fields[0]}, names));
    }
    fields = split_words(named->line, " \t");
  }
  if (fields.size() != kinds.size()) {
    const std::string hint = fields.size() == kinds.size() + 1 ? "; seconds and years are not supported" : "";
    return wrong("a cron line has 5 fields: minute, hour, day of the month, month, day of the week; this one has " +
                 std::to_string(fields.size()) + hint);
  }
  std::array<std::uint64_t, kinds.size()> bits{};
  for (std::size_t i = 0; i < kinds.size(); ++i) {
    if (fields[i] == "?") fields[i] = "*";
    for (const std::string_view part : split(fields[i], ',')) {
      if (i == day_field && (part == "L" || part == "l")) {
        line.has_last_day_ = true;
        continue;
      }
      const auto read = read_part(kinds[i], part);
      if (!read) return read.failure();
      bits[i] |= *read;
    }
  }
  line.minutes_ = bits[0];
  line.hours_ = bits[1];
  line.days_ = bits[day_field];
  line.months_ = bits[3];
  line.weekdays_ = bits[weekday_field] | (has_bit(bits[weekday_field], sunday_again) ? 1U : 0U);
  line.is_hourly_ = fields[1].starts_with('*');
  line.is_either_day_enough_ = !fields[day_field].starts_with('*') && !fields[weekday_field].starts_with('*');
  if (!line.next(0)) return wrong("'" + std::string{text} + "' never fires: check its day and month");
  return line;
}

bool cron_line::fits_day(std::int64_t day) const {
  const std::chrono::sys_days at{std::chrono::days{day}};
  const std::chrono::year_month_day on{at};
  if (!has_bit(months_, static_cast<unsigned>(on.month()))) return false;
  const bool is_last = has_last_day_ && on == std::chrono::year_month_day{on.year() / on.month() / std::chrono::last};
  const bool fits_month = is_last || has_bit(days_, static_cast<unsigned>(on.day()));
  const bool fits_week = has_bit(weekdays_, std::chrono::weekday{at}.c_encoding());
  return is_either_day_enough_ ? fits_month || fits_week : fits_month && fits_week;
}

std::optional<int> cron_line::next_of_day(int minute_of_day) const {
  for (int hour = minute_of_day / 60, from = minute_of_day % 60; hour < 24; ++hour, from = 0) {
    if (!has_bit(hours_, static_cast<unsigned>(hour))) continue;
    const std::uint64_t left = minutes_ >> static_cast<unsigned>(from);
    if (left != 0) return hour * 60 + from + std::countr_zero(left);
  }
  return std::nullopt;
}

std::optional<local_minute> cron_line::next(local_minute from) const {
  std::int64_t day = from / minutes_a_day;
  int minute = static_cast<int>(from % minutes_a_day);
  const std::int64_t end = day + days_searched;
  for (; day < end; ++day, minute = 0) {
    const std::chrono::year_month_day on{std::chrono::sys_days{std::chrono::days{day}}};
    if (!has_bit(months_, static_cast<unsigned>(on.month()))) {
      const std::chrono::sys_days last{on.year() / on.month() / std::chrono::last};
      day = last.time_since_epoch().count();
      continue;
    }
    if (!fits_day(day)) continue;
    if (const auto found = next_of_day(minute)) return day * minutes_a_day + *found;
  }
  return std::nullopt;
}

std::uint64_t cron_line::count(local_minute from, local_minute to) const {
  const auto a_day =
      static_cast<std::uint64_t>(std::popcount(minutes_)) * static_cast<std::uint64_t>(std::popcount(hours_));
  std::uint64_t found = 0;
  while (from < to) {
    const std::int64_t day = from / minutes_a_day;
    const local_minute next_day = (day + 1) * minutes_a_day;
    if (fits_day(day)) {
      if (from % minutes_a_day == 0 && next_day <= to) {
        found += a_day;
      } else {
        for (auto at = next_of_day(static_cast<int>(from % minutes_a_day)); at && day * minutes_a_day + *at < to;
             at = next_of_day(*at + 1)) {
          ++found;
        }
      }
    }
    from = next_day;
  }
  return found;
}

}  // namespace hive::cron
