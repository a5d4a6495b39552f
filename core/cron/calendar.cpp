#include "core/cron/calendar.hpp"

#include <algorithm>
#include <limits>

#include "base/duration.hpp"

namespace hive::cron {
namespace {

constexpr std::int64_t second_ms = 1'000;
constexpr std::int64_t minute_s = 60;
constexpr std::int64_t year_s = 366LL * 24 * 3600;
constexpr std::int64_t every_ms_max = 366LL * 24 * 3600 * second_ms;

std::int64_t floor_to(std::int64_t value, std::int64_t unit) {
  const std::int64_t whole = value / unit;
  return whole * unit > value ? whole - 1 : whole;
}
std::int64_t ceil_to(std::int64_t value, std::int64_t unit) { return -floor_to(-value, unit); }

result<void> check_every(const v1::ScheduleSpec& spec) {
  if (spec.every_ms() == 0 && spec.cron().empty()) {
    return error{errc::invalid_argument, "the schedule needs either cron or every_ms", "cron"};
  }
  if (spec.every_ms() != 0 && !spec.cron().empty()) {
    return error{errc::invalid_argument, "every_ms cannot be combined with cron", "every_ms"};
  }
  if (spec.every_ms() != 0 && (spec.every_ms() < every_ms_min || spec.every_ms() > every_ms_max)) {
    return error{
        errc::invalid_argument,
        "must be " + format_duration_ms(every_ms_min) + " to 366 days, got " + std::to_string(spec.every_ms()) + " ms",
        "every_ms"};
  }
  if (spec.offset_ms() < 0 || spec.offset_ms() >= std::max<std::int64_t>(spec.every_ms(), 1)) {
    return error{errc::invalid_argument, "must be 0, or less than every_ms", "offset_ms"};
  }
  if (spec.every_ms() != 0 && !spec.time_zone().empty()) {
    return error{errc::invalid_argument, "time_zone applies only to cron, not to every_ms", "time_zone"};
  }
  return {};
}

}  // namespace

result<calendar> calendar::make(const v1::ScheduleSpec& spec) {
  if (auto checked = check_every(spec); !checked) return checked.failure();
  if (spec.cron_size() > lines_max)
    return error{errc::invalid_argument, "has more than " + std::to_string(lines_max) + " cron lines", "cron"};
  if (spec.end_unix_ms() < 0) return error{errc::invalid_argument, "is before 1970", "end_unix_ms"};
  calendar made;
  std::string zone_name = spec.time_zone();
  for (int i = 0; i < spec.cron_size(); ++i) {
    auto line = cron_line::parse(spec.cron(i));
    if (!line) return error{line.failure().code, line.failure().message, "cron[" + std::to_string(i) + "]"};
    const std::string& own = line->zone_name().empty() ? spec.time_zone() : line->zone_name();
    if (i == 0 && zone_name.empty()) zone_name = own;
    if (own != zone_name)
      return error{errc::invalid_argument, "all cron lines of a schedule must have the same time zone",
                   "cron[" + std::to_string(i) + "]"};
    made.lines_.push_back(*line);
  }
  auto zone = time_zone::find(zone_name);
  if (!zone)
    return error{zone.failure().code, zone.failure().message, spec.time_zone().empty() ? "cron[0]" : "time_zone"};
  made.zone_ = *zone;
  made.every_ms_ = spec.every_ms();
  made.offset_ms_ = spec.offset_ms();
  made.end_unix_ms_ = spec.end_unix_ms();
  return made;
}

std::optional<std::int64_t> calendar::next_of_line(const cron_line& line, std::int64_t after_s) const {
  if (!line.is_hourly()) {
    // What the clock has shown by now has fired, also where it shows it again.
    local_minute from = floor_to(after_s + zone_.at(after_s).offset, minute_s) + 1;
    while (const auto minute = line.next(from)) {
      const std::int64_t moment = zone_.first_moment(*minute * minute_s);
      if (moment > after_s) return moment;
      from = *minute + 1;
    }
    return std::nullopt;
  }
  for (std::int64_t from = after_s + 1;;) {
    const zone_span span = zone_.at(from);
    const auto minute = line.next(ceil_to(from + span.offset, minute_s));
    if (!minute) return std::nullopt;
    const std::int64_t moment = *minute * minute_s - span.offset;
    if (moment < span.end) return moment;
    from = span.end;
  }
}

std::optional<std::int64_t> calendar::next(std::int64_t after_unix_ms) const {
  std::int64_t first = std::numeric_limits<std::int64_t>::max();
  if (every_ms_ != 0) first = (floor_to(after_unix_ms - offset_ms_, every_ms_) + 1) * every_ms_ + offset_ms_;
  for (const cron_line& line : lines_) {
    const auto moment = next_of_line(line, floor_to(after_unix_ms, second_ms));
    if (moment) first = std::min(first, *moment * second_ms);
  }
  const bool is_over = end_unix_ms_ != 0 && first > end_unix_ms_;
  if (is_over || first == std::numeric_limits<std::int64_t>::max()) return std::nullopt;
  return first;
}

std::uint64_t calendar::count(std::int64_t after_unix_ms, std::int64_t until_unix_ms, std::uint64_t count_max) const {
  if (end_unix_ms_ != 0) until_unix_ms = std::min(until_unix_ms, end_unix_ms_);
  if (until_unix_ms <= after_unix_ms) return 0;
  if (every_ms_ != 0) {
    return static_cast<std::uint64_t>(floor_to(until_unix_ms - offset_ms_, every_ms_) -
                                      floor_to(after_unix_ms - offset_ms_, every_ms_));
  }
  std::uint64_t found = 0;
  if (lines_.size() == 1 && lines_.front().is_hourly()) {  // the dense ones, day by day
    const std::int64_t end = floor_to(until_unix_ms, second_ms) + 1;
    for (std::int64_t from = floor_to(after_unix_ms, second_ms) + 1; from < end;) {
      const zone_span span = zone_.at(from);
      const std::int64_t to = std::min(end, span.end);
      found += lines_.front().count(ceil_to(from + span.offset, minute_s), ceil_to(to + span.offset, minute_s));
      from = to;
    }
    return found;
  }
  for (auto at = next(after_unix_ms); at && *at <= until_unix_ms && found < count_max; at = next(*at)) ++found;
  return found;
}

std::vector<std::string> calendar::surprises(std::int64_t now_unix_ms) const {
  std::vector<std::string> sentences;
  const std::int64_t now = floor_to(now_unix_ms, second_ms);
  for (zone_span span = zone_.at(now); span.end < now + year_s; span = zone_.at(span.end)) {
    const zone_span after = zone_.at(span.end);
    const std::int64_t from = span.end + std::min(span.offset, after.offset);
    const std::int64_t to = span.end + std::max(span.offset, after.offset);
    for (const cron_line& line : lines_) {
      if (line.is_hourly()) continue;
      const auto minute = line.next(ceil_to(from, minute_s));
      if (!minute || *minute * minute_s >= to) continue;
      const std::string local = time_zone{}.text_of(*minute * minute_s * second_ms).substr(0, 16);
      const std::string moment = zone_.text_of(zone_.first_moment(*minute * minute_s) * second_ms);
      sentences.push_back(after.offset > span.offset
                              ? local + " does not exist in this time zone; the schedule fires at " + moment
                              : local + " occurs twice in this time zone; the schedule fires at " + moment + " only");
    }
  }
  return sentences;
}

}  // namespace hive::cron
