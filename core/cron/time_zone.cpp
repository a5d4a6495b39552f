#include "core/cron/time_zone.hpp"

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <limits>
#include <map>
#include <mutex>

#include <absl/time/time.h>

#include "base/nearest_name.hpp"
#include "base/utf8.hpp"
#include "core/cron/zone_files.hpp"

namespace hive::cron {

/// Abseil follows the rule at the end of a zone file. Slim files leave all current daylight saving time to that rule.
struct zone_rules {
  absl::TimeZone zone;
};

namespace {

constexpr std::size_t zone_bytes_max = 64;

error no_such_zone(std::string_view name) {
  const std::vector<std::string> names = zone_names();
  if (names.empty()) {
    return {
        errc::failed_precondition, "this machine has no time zone data: install the tzdata package, or set TZDIR", {}};
  }
  const std::string asked{cut_utf8(name, zone_bytes_max)};
  return {errc::invalid_argument,
          "there is no time zone '" + asked + "': use a name such as Europe/Berlin, or leave it empty for UTC" +
              did_you_mean(asked, names),
          {}};
}

/// Null if there is no such zone. Each file is read once.
std::shared_ptr<const zone_rules> load_zone(std::string_view name) {
  static std::mutex guard;
  static std::map<std::string, std::shared_ptr<const zone_rules>, std::less<>> loaded;
  const std::scoped_lock lock{guard};
  if (const auto known = loaded.find(name); known != loaded.end()) return known->second;
  const auto path = name.size() <= zone_bytes_max ? find_zone_file(name) : std::nullopt;
  zone_rules rules;
  if (!path || !absl::LoadTimeZone(*path, &rules.zone)) return nullptr;
  return loaded[std::string{name}] = std::make_shared<const zone_rules>(rules);
}

zone_span span_at(const absl::TimeZone& zone, std::int64_t unix_s) {
  const absl::Time time = absl::FromUnixSeconds(unix_s);
  zone_span span{std::numeric_limits<std::int64_t>::min(), std::numeric_limits<std::int64_t>::max(),
                 zone.At(time).offset};
  const absl::CivilSecond epoch{1970};
  absl::TimeZone::CivilTransition change;
  if (zone.PrevTransition(time + absl::Seconds(1), &change)) span.begin = change.to - epoch - span.offset;
  if (zone.NextTransition(time, &change)) span.end = change.from - epoch - span.offset;
  return span;
}

}  // namespace

result<time_zone> time_zone::find(std::string_view name) {
  time_zone found;
  if (name.empty() || name == "UTC" || name == "utc" || name == "Utc") return found;
  found.data_ = load_zone(name);
  return found.data_ ? result<time_zone>{found} : no_such_zone(name);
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
  return span_at(data_->zone, unix_s);
}

std::int64_t time_zone::first_moment(std::int64_t local_s) const {
  constexpr std::int64_t offset_s_max = 86'400;
  zone_span span = at(local_s - offset_s_max);
  while (local_s - span.offset >= span.end) span = at(span.end);
  return std::max(local_s - span.offset, span.begin);
}

std::string time_zone::text_of(std::int64_t unix_ms) const {
  const auto whole = std::chrono::floor<std::chrono::seconds>(
      std::chrono::sys_time<std::chrono::milliseconds>{std::chrono::milliseconds{unix_ms}});
  const std::int64_t unix_s = whole.time_since_epoch().count();
  const std::int64_t offset = at(unix_s).offset;
  const std::chrono::sys_seconds local{std::chrono::seconds{unix_s + offset}};
  const auto day = std::chrono::floor<std::chrono::days>(local);
  const std::chrono::year_month_day on{day};
  const std::chrono::hh_mm_ss<std::chrono::seconds> time{local - day};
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
