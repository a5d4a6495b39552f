#include "core/cron/time_zone.hpp"

#include <algorithm>
#include <array>
#include <cstdio>
#include <cstdlib>
#include <exception>
#include <limits>

#include <date/tz.h>

#include "base/nearest_name.hpp"

namespace hive::cron {
namespace {

constexpr std::size_t zone_bytes_max = 64;

std::vector<std::string> zone_names(const date::tzdb& data) {
  std::vector<std::string> names;
  names.reserve(data.zones.size());
  for (const auto& zone : data.zones) names.push_back(zone.name());
  return names;
}

}  // namespace

result<time_zone> time_zone::find(std::string_view name) {
  time_zone found;
  if (name.empty() || name == "UTC") return found;
  const date::tzdb* data = nullptr;
  try {
    data = &date::get_tzdb();
  } catch (const std::exception&) {
    return error{errc::failed_precondition, "this machine has no time zone data: install the tzdata package", {}};
  }
  const std::string asked{name.substr(0, zone_bytes_max)};
  try {
    found.data_ = date::locate_zone(asked);
    (void)found.at(0);  // its file is read now
    return found;
  } catch (const std::exception&) {
    return error{errc::invalid_argument,
                 "there is no time zone '" + asked + "': use a name such as Europe/Berlin, or leave it empty for UTC" +
                     did_you_mean(asked, zone_names(*data)),
                 {}};
  }
}

time_zone time_zone::of(std::vector<zone_span> spans) {
  spans.front().begin = std::numeric_limits<std::int64_t>::min();
  for (std::size_t i = 0; i < spans.size(); ++i)
    spans[i].end = i + 1 < spans.size() ? spans[i + 1].begin : std::numeric_limits<std::int64_t>::max();
  time_zone made;
  made.spans_ = std::make_shared<const std::vector<zone_span>>(std::move(spans));
  return made;
}

zone_span time_zone::at(std::int64_t unix_s) const {
  if (spans_)
    return *std::find_if(spans_->rbegin(), spans_->rend(), [&](const zone_span& one) { return one.begin <= unix_s; });
  if (data_ == nullptr) return {std::numeric_limits<std::int64_t>::min(), std::numeric_limits<std::int64_t>::max(), 0};
  const auto found = data_->get_info(date::sys_seconds{std::chrono::seconds{unix_s}});
  return {found.begin.time_since_epoch().count(), found.end.time_since_epoch().count(), found.offset.count()};
}

std::int64_t time_zone::first_moment(std::int64_t local_s) const {
  constexpr std::int64_t offset_s_max = 86'400;
  zone_span span = at(local_s - offset_s_max);
  while (local_s - span.offset >= span.end) span = at(span.end);
  return std::max(local_s - span.offset, span.begin);
}

std::string time_zone::text_of(std::int64_t unix_ms) const {
  const auto whole =
      date::floor<std::chrono::seconds>(date::sys_time<std::chrono::milliseconds>{std::chrono::milliseconds{unix_ms}});
  const std::int64_t unix_s = whole.time_since_epoch().count();
  const std::int64_t offset = at(unix_s).offset;
  const date::sys_seconds local{std::chrono::seconds{unix_s + offset}};
  const auto day = date::floor<date::days>(local);
  const date::year_month_day on{day};
  const date::hh_mm_ss<std::chrono::seconds> time{local - day};
  std::array<char, 64> text{};
  int size = std::snprintf(text.data(), text.size(), "%04d-%02u-%02uT%02d:%02d:%02d", static_cast<int>(on.year()),
                           static_cast<unsigned>(on.month()), static_cast<unsigned>(on.day()),
                           static_cast<int>(time.hours().count()), static_cast<int>(time.minutes().count()),
                           static_cast<int>(time.seconds().count()));
  std::string written(text.data(), static_cast<std::size_t>(size));
  const std::int64_t ms = unix_ms - unix_s * 1000;
  if (ms != 0) {
    size = std::snprintf(text.data(), text.size(), ".%03d", static_cast<int>(ms));
    written.append(text.data(), static_cast<std::size_t>(size));
  }
  if (data_ == nullptr && !spans_) return written + "Z";
  const auto minutes = static_cast<int>(std::abs(offset) / 60);
  size = std::snprintf(text.data(), text.size(), "%c%02d:%02d", offset < 0 ? '-' : '+', minutes / 60, minutes % 60);
  return written.append(text.data(), static_cast<std::size_t>(size));
}

}  // namespace hive::cron
